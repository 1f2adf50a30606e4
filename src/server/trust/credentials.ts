import { type Env, wallMs } from '../../core/env.ts'
import { httpUrl } from '../../core/address.ts'
import { skerryError } from '../../core/errors.ts'
import { warningOnce } from '../../core/warning-once.ts'
import { warnProcess } from '../log.ts'
import { isLocalHost } from '../access/host.ts'
import type { ClusterSecrets } from './secrets.ts'
import { readSecretFile } from '../access/secret-file.ts'
import { calledAddress } from './names.ts'
import { CALLED_HEADER, calledSignature, signature } from './signature.ts'

/** The signed parts of a request to another node. */
export interface PeerRequest {
  /** A URL of the destination node; only its host and port are signed. */
  readonly url: string
  readonly method: string
  /** The path and query string of the request's URL. */
  readonly path: string
  readonly body?: string | undefined
}

/**
 * Makes the credential headers of a request to another node.
 * @throws SKERRY_PEER_TOKEN_PLAIN
 */
export type PeerHeaders = (request: PeerRequest) => Readonly<Record<string, string>>

export interface CredentialOptions {
  readonly tokenFile: string | undefined
  readonly secrets: ClusterSecrets | undefined
  /** True if the token may go to another machine without TLS. */
  readonly allowPlain?: boolean
  /** Gets each refusal to send it once, since a request for an event fails without naming its cause. */
  readonly warn?: (message: string) => void
}

/** The cache lifetime of the token for requests to other nodes. After it, the token file is read again. */
const KEPT_MS = 5_000

/** Signs requests to other nodes with the cluster secret, or else sends the token, if there is one. */
export function peerHeaders(env: Env, options: CredentialOptions): PeerHeaders {
  const { tokenFile, secrets, allowPlain, warn = warnProcess } = options
  if (secrets !== undefined) return signatures(env, secrets)
  if (tokenFile === undefined) return () => ({})
  const headersFor = tokens(env, tokenFile)
  if (allowPlain) return headersFor
  const warnOnce = warningOnce(warn)
  return (request) => {
    const refusal = findPlainRefusal(request.url)
    if (refusal === undefined) return headersFor(request)
    warnOnce(refusal.message)
    throw refusal
  }
}

/** Returns the error for sending the token to this address, unless nobody can listen on the way. */
export function findPlainRefusal(address: string): Error | undefined {
  const { protocol, host } = new URL(httpUrl(address) ?? address)
  return protocol === 'https:' || isLocalHost(host)
    ? undefined
    : skerryError('PEER_TOKEN_PLAIN', host)
}

function signatures(env: Env, secrets: ClusterSecrets): PeerHeaders {
  return ({ url, method, path, body }) => {
    const [preferred] = secrets.current()
    const signed = { method, target: path, body }
    const authorization = signature(preferred!, signed, wallMs(env))
    const called = calledSignature(preferred!, authorization, calledAddress(url))
    return { authorization, [CALLED_HEADER]: called }
  }
}

function tokens(env: Env, file: string): PeerHeaders {
  let headers: Readonly<Record<string, string>> = {}
  let readAtMs = -Infinity
  return () => {
    const nowMs = env.monotonicMs()
    if (nowMs - readAtMs >= KEPT_MS) {
      headers = { authorization: `Bearer ${tokenIn(file)}` }
      readAtMs = nowMs
    }
    return headers
  }
}

/**
 * Reads the token for requests to peers from a file.
 * @throws Error naming the option `peerTokenFile`, since a link failure may involve several files
 */
function tokenIn(file: string): string {
  try {
    return readSecretFile(file).trim()
  } catch (error) {
    throw new Error(`'peerTokenFile' can't be read: ${(error as Error).message}`, { cause: error })
  }
}
