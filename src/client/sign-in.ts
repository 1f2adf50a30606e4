import type { Tokens } from './dial.ts'
import { ClientError, clientError, type Refusal } from './error.ts'
import { type HttpRequest, isReactNative, type Platform } from './platform.ts'
import { system } from './system.ts'
import { httpUrlOf, liveUrl } from './url.ts'
import { reasonOf } from '../core/reason.ts'

/** The time for an answer. A node checks few passwords at once, so a crowd has to wait. */
const SIGN_IN_TIMEOUT_MS = 30_000

export interface Credentials {
  readonly name: string
  readonly password: string
}

export interface SignedIn {
  /** A token that is valid only at the node that issued it. */
  readonly token: string
  /** The end of the token, as an ISO time. */
  readonly expires: string
  /** The user's name as the node spells it, however it was typed. */
  readonly name: string
}

/**
 * Signs a user in at a node. That node checks the password by itself, also while it is disconnected from its leader.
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
  const post = (body: object) =>
    requestToken(platform, node, 'sign-in', {
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  // React Native follows every redirect, so first make sure that the node itself answers. It refuses an empty sign-in.
  if (isReactNative(platform.globals)) {
    await post({}).catch((error: ClientError) => {
      if (error.code !== 'SKERRY_REQUEST_INVALID') throw error
    })
  }
  return post({ name, password })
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
  const url = `${node}/_skerry/${route}`
  const answer = await platform
    .fetch(url, {
      ...request,
      method: 'POST',
      // A redirect would send the password elsewhere.
      redirect: 'error',
      signal: platform.timeout(SIGN_IN_TIMEOUT_MS),
    })
    .catch((error) =>
      Promise.reject(clientError('CLIENT_UNREACHED', `${node} (${reasonOf(error)})`)),
    )
  if (isReactNative(platform.globals) && answer.url && originOf(answer.url) !== originOf(url))
    throw clientError('ANSWER_INVALID', `it comes from ${originOf(answer.url)}, after a redirect`)
  const { status } = answer
  const body = (await answer.json().catch(() => null)) as Partial<SignedIn & Refusal> | null
  if (body?.token) return body as SignedIn
  if (body?.code) throw new ClientError({ ...(body as Refusal), status })
  throw clientError('ANSWER_INVALID', `it has the status ${status}`)
}

/** The URL class of React Native normalises neither case nor default ports. */
function originOf(url: string): string {
  const origin = url.toLowerCase().split('/', 3).join('/')
  return origin.replace(origin.startsWith('https') ? /:443$/ : /:80$/, '')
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
  // Another node's token is refused, but still identifies the user to the offline storage.
  return [first, (url) => tokens.get(url) ?? first.token, tries]
}
