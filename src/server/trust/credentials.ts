import { type Env, NS_PER_MS } from '../../core/env.ts'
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

/** Makes the credential headers of a request to another node. */
export type PeerHeaders = (request: PeerRequest) => Readonly<Record<string, string>>

export interface CredentialOptions {
  readonly tokenFile: string | undefined
  readonly secrets: ClusterSecrets | undefined
}

/** The cache lifetime of the token for requests to other nodes. After it, the token file is read again. */
const KEPT_MS = 5_000

/** Signs requests to other nodes with the cluster secret, or else sends the token, if there is one. */
export function peerHeaders(env: Env, { tokenFile, secrets }: CredentialOptions): PeerHeaders {
  if (secrets !== undefined) return signatures(env, secrets)
  return tokenFile === undefined ? () => ({}) : tokens(env, tokenFile)
}

function signatures(env: Env, secrets: ClusterSecrets): PeerHeaders {
  return ({ url, method, path, body }) => {
    const [preferred] = secrets.current()
    const signed = { method, target: path, body }
    const authorization = signature(preferred!, signed, Number(env.now() / NS_PER_MS))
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
