import type { Tokens } from './dial.ts'
import { ClientError, clientError, type Refusal } from './error.ts'
import type { HttpRequest, Platform } from './platform.ts'
import { system } from './system.ts'
import { httpUrlOf, liveUrl } from './url.ts'

/** The time for an answer. A node checks few passwords at once, so a crowd has to wait. */
const SIGN_IN_TIMEOUT_MS = 30_000

export interface Credentials {
  readonly name: string
  readonly password: string
}

export interface SignedIn {
  /** A token that is valid at the node that gave it, and at no other. */
  readonly token: string
  /** The end of the token, as an ISO time. */
  readonly expires: string
  /** The user's name as the node spells it, however it was typed. Nodes of release 0.3.0 omit it. */
  readonly name?: string
}

/**
 * Signs a person in at a node. That node checks the password by itself, also while it is cut off from its leader.
 * @throws ClientError: SKERRY_SIGN_IN_REFUSED, SKERRY_SIGN_IN_DELAYED, SKERRY_SIGN_IN_LOCKED,
 * SKERRY_SIGN_IN_UNAVAILABLE, SKERRY_CLIENT_UNREACHED
 * @example
 * const { token } = await signIn(url, { name: 'ada', password })
 * const client = connect(url, { token, offline: true })
 */
export function signIn(url: string, credentials: Credentials): Promise<SignedIn> {
  return signInAt(system, url, credentials)
}

async function signInAt(
  platform: Platform,
  url: string,
  { name, password }: Credentials,
): Promise<SignedIn> {
  const node = httpUrlOf(liveUrl(url, platform.globals))
  return requestToken(platform, node, 'sign-in', {
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name, password }),
  })
}

/** Exchanges a valid token for a new one, at the node with this live socket. */
export function refreshAt(platform: Platform, url: string, token: string): Promise<SignedIn> {
  const headers = { authorization: `Bearer ${token}` }
  return requestToken(platform, httpUrlOf(url), 'refresh', { headers })
}

async function requestToken(
  platform: Platform,
  node: string,
  route: 'sign-in' | 'refresh',
  request: Pick<HttpRequest, 'headers' | 'body'>,
): Promise<SignedIn> {
  const answer = await platform
    .fetch(`${node}/_skerry/${route}`, {
      ...request,
      method: 'POST',
      // A redirect would take the password elsewhere.
      redirect: 'error',
      signal: platform.timeout(SIGN_IN_TIMEOUT_MS),
    })
    .catch(() => Promise.reject(clientError('CLIENT_UNREACHED', node)))
  const { status } = answer
  const body = (await answer.json().catch(() => null)) as Partial<SignedIn & Refusal> | null
  if (body?.token) return body as SignedIn
  if (body?.code) throw new ClientError({ ...(body as Refusal), status })
  throw clientError('ANSWER_INVALID', `it has the status ${status}`)
}

/** Signs in at several nodes. Resolves with the first that gives a token; those of slower ones are added later. */
export async function signInAtAll(
  platform: Platform,
  urls: readonly string[],
  credentials: Credentials,
): Promise<[first: SignedIn, tokens: Tokens, answers: Promise<SignedIn>[]]> {
  const tokens = new Map<string, string>()
  const tries = urls.map(async (url) => {
    const signedIn = await signInAt(platform, httpUrlOf(url), credentials)
    tokens.set(url, signedIn.token)
    return signedIn
  })
  const first = await Promise.any(tries).catch(({ errors }: { errors: ClientError[] }) => {
    // A node's refusal says more than another's silence.
    throw errors.find(({ status }) => status < 500) ?? errors[0]!
  })
  // A token of another node is refused, but tells the offline storage who is there.
  return [first, (url) => tokens.get(url) ?? first.token, tries]
}
