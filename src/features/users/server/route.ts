import type { FastifyInstance, FastifyReply } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { addressOf } from '../../../server/access/client.ts'
import type { BuiltInFeature } from '../../../server/feature.ts'
import { JSON_BODY } from '../../../server/operation.ts'
import { bodyText, readBodiesAsJson } from '../../../server/rest/body.ts'

/** Anybody may call this route, so it reads little. The longest name and password fit, also in escapes. */
const MAX_BODY_BYTES = 8192

export interface IssuedToken {
  readonly token: string
  readonly expires: string
  readonly name: string
}

const ISSUED_TOKEN = {
  type: 'object',
  required: ['token', 'expires', 'name'],
  properties: { token: { type: 'string' }, expires: { type: 'string' }, name: { type: 'string' } },
}

export const operations: NonNullable<BuiltInFeature['operations']> = {
  'POST /_skerry/sign-in': {
    summary: 'Gives a token for this node to the user with this `name` and `password`.',
    body: JSON_BODY,
    answers: { 200: ISSUED_TOKEN },
    errors: [401, 404, 408, 413, 415, 423, 429, 503],
  },
  'POST /_skerry/refresh': {
    summary:
      'Exchanges the valid token of a sign-in for a new one, until `sessionMaxMs` after that sign-in. A body of up to 8 KiB is ignored.',
    answers: { 200: ISSUED_TOKEN },
    errors: [404, 408, 413, 415],
  },
}

export interface SignInRequest {
  readonly name: string
  readonly password: string
  readonly address: string
  isAbandoned(): boolean
  /** Tells the caller when to try again. */
  retryAfter(seconds: number): void
}

export function sessionRoutes(
  app: FastifyInstance,
  signIn: (request: SignInRequest) => Promise<IssuedToken>,
  refresh: (token: string | undefined) => Promise<IssuedToken>,
): void {
  readBodiesAsJson(app, MAX_BODY_BYTES)
  const options = { config: { access: 'nothing' as const }, bodyLimit: MAX_BODY_BYTES }
  app.post('/_skerry/sign-in', options, async ({ body }, reply) => {
    void reply.header('cache-control', 'no-store')
    return signIn(signInRequest(credentialsIn(bodyText(body as Buffer | undefined)), reply))
  })
  const identified = { ...options, config: { access: 'identity' as const } }
  app.post('/_skerry/refresh', identified, async ({ headers }, reply) => {
    void reply.header('cache-control', 'no-store')
    return refresh(headers.authorization?.replace(/^bearer +/i, ''))
  })
}

export function signInRequest(
  credentials: { name: string; password: string },
  reply: FastifyReply,
): SignInRequest {
  return {
    ...credentials,
    address: addressOf(reply.request.ip),
    isAbandoned: () => reply.raw.destroyed,
    retryAfter: (seconds) => void reply.header('retry-after', seconds),
  }
}

function credentialsIn(text: string): { name: string; password: string } {
  const invalid = () =>
    skerryError('REQUEST_INVALID', "send a JSON object with the strings 'name' and 'password'")
  let given: { name?: unknown; password?: unknown } | null
  try {
    given = JSON.parse(text) as typeof given
  } catch {
    // The message of JSON.parse would quote the password.
    throw invalid()
  }
  const { name, password } = given ?? {}
  if (typeof name !== 'string' || typeof password !== 'string') throw invalid()
  return { name, password }
}
