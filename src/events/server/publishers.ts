import type { FastifyRequest } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { EVERYTHING } from '../../core/path.ts'
import type { Principal } from '../../server/access/access.ts'
import { type Access, OPERATORS, UNNAMED } from '../../server/access/policy.ts'
import { idempotencyKeyOf } from '../../server/rest/conditions.ts'
import type { KeyGenerator } from '../log/key.ts'
import { PutError, type PutResult } from '../put/write.ts'

// The rules that both routes for posting events apply to their callers.

/** Demands the permission `publish`, or `admin` on everything. */
export const PUBLISHERS: Access = ({ principal }) => {
  if (principal.mayPublish === true) return []
  // The refusal of a token names the narrower permission.
  if (principal.authenticated && !principal.may('admin', EVERYTHING))
    throw skerryError('FORBIDDEN', principal.name, 'publish', EVERYTHING)
  return [...OPERATORS]
}

const KEY_MISSING =
  "the header 'Idempotency-Key' can't keep a retry from storing an event twice; give each event its own 'key'"

/** Returns the generator for a request's events without a key. It throws if the caller relies on `Idempotency-Key`. */
export function keyGeneratorFor(
  { headers }: FastifyRequest,
  generateKey: KeyGenerator,
): KeyGenerator {
  if (idempotencyKeyOf(headers) === undefined) return generateKey
  return () => {
    throw skerryError('REQUEST_INVALID', KEY_MISSING)
  }
}

/** Hides the ids of nodes from a publisher without a token that has the permission `monitor`. */
export function redactedResult({ principal }: FastifyRequest, result: PutResult): PutResult {
  if (seesNodes(principal)) return result
  const { replicas, hinted } = result
  return { ...result, replicas: replicas.map(() => UNNAMED), hinted: hinted.map(() => UNNAMED) }
}

/** Like {@link redactedResult}, for the error of a put. */
export function redactedError({ principal }: FastifyRequest, key: string, error: unknown): unknown {
  if (!(error instanceof PutError) || seesNodes(principal)) return error
  const outcomes = [...error.outcomes.values()].map((outcome) => `${UNNAMED} ${outcome}`)
  const name = error.code === 'SKERRY_EVENTS_TIMEOUT' ? 'EVENTS_TIMEOUT' : 'EVENTS_FAILED'
  return skerryError(name, key, outcomes.join(', '))
}

/** @param principal undefined if a program serves these routes with its own Fastify */
function seesNodes(principal: Principal | undefined): boolean {
  if (principal?.mayPublish !== true) return true
  return principal.authenticated && principal.may('monitor', EVERYTHING)
}
