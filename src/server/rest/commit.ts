import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Commitment } from '../../core/commitment.ts'
import { skerryError } from '../../core/errors.ts'
import type { CommitOptions, Performed } from '../../state/writes/commitment.ts'
import { isTypoOf } from '../../core/mistakes/spelling.ts'
import { connectionOf } from '../access/client.ts'
import { redactedCommitment } from '../access/policy.ts'
import { targetQuery } from '../http/address.ts'
import { idempotencyKeyOf } from './conditions.ts'

export const REPLAYED_HEADER = 'idempotent-replayed'

const WHOLE = /^\d{1,9}$/

const PARAMETERS = ['commit', 'timeoutMs']

/**
 * Reads from a request's URL how many nodes must confirm its write, and how long to wait for them. Adds its
 * `Idempotency-Key` and the connection.
 * @throws SKERRY_COMMIT_INVALID
 */
export function commitAskedBy(request: FastifyRequest): CommitOptions {
  const [url, from] = [request.raw.url!, connectionOf(request)]
  const idempotencyKey = idempotencyKeyOf(request.headers)
  return url.includes('?')
    ? { ...commitOf(targetQuery(url)), idempotencyKey, from }
    : { idempotencyKey, from }
}

/**
 * Reads a write's `commit` and `timeoutMs` from a URL query, and ignores other parameters. Their values are validated
 * later, when the write runs.
 * @throws SKERRY_COMMIT_INVALID if either parameter is given twice or misspelt
 */
export function commitOf(query: URLSearchParams): CommitOptions {
  for (const name of query.keys()) {
    const meant = PARAMETERS.find((known) => name !== known && isTypoOf(name, known))
    if (meant !== undefined) {
      throw skerryError(
        'COMMIT_INVALID',
        `'${name}' is not a parameter of a write; did you mean '${meant}'?`,
      )
    }
  }
  const level = single(query, 'commit')
  const timeout = single(query, 'timeoutMs')
  return {
    ...(level !== undefined && { commit: level as NonNullable<CommitOptions['commit']> }),
    ...(timeout !== undefined && { commitTimeoutMs: WHOLE.test(timeout) ? Number(timeout) : NaN }),
  }
}

function single(query: URLSearchParams, name: string): string | undefined {
  const values = query.getAll(name)
  if (values.length > 1) throw skerryError('COMMIT_INVALID', `give ${name} once`)
  return values[0]
}

/**
 * Waits for a write to reach its commit level, such as QUORUM, and returns undefined on success. Otherwise sets HTTP
 * status 202, and returns which nodes have the write and which lack it. Node names are anonymised unless the caller may
 * see them. Also marks the answer to a repeat.
 */
export async function commitShortfall(
  reply: FastifyReply,
  { commitment, isRepeat }: Performed<unknown>,
): Promise<Pick<Commitment, 'committed' | 'missing'> | undefined> {
  if (isRepeat) void reply.header(REPLAYED_HEADER, 'true')
  const found = await commitment
  if (found === undefined || found.reached) return undefined
  void reply.code(202)
  const { committed, missing } = redactedCommitment(reply.request.principal, found)
  return { committed, missing }
}
