import * as http from 'node:http'
import * as https from 'node:https'
import type { LookupFunction } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import { skerryError } from '../core/errors.ts'

/** An allowlist for the network addresses of outgoing requests. */
export interface Reach {
  /** @throws if `hostname` is a forbidden IP address. DNS names are checked later, by `lookup`. */
  assertAllowed(hostname: string): void
  readonly lookup: LookupFunction
}

export interface Exchange {
  readonly url: URL
  readonly method: string
  readonly body?: string | Buffer | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Connection pools; default Node's global agents. */
  readonly agents?: Agents | undefined
  readonly tls?: SecureContextOptions | undefined
  readonly reach?: Reach | undefined
  readonly timeoutMs: number
  /** Size limit of the response body. */
  readonly maxBytes: number
}

/** Keep-alive connection pools. */
export class Agents {
  readonly http = new http.Agent({ keepAlive: true })
  readonly https = new https.Agent({ keepAlive: true })

  destroy(): void {
    this.http.destroy()
    this.https.destroy()
  }
}

export interface SignedRequest {
  readonly url: string
  readonly method: string
  readonly path: string
  readonly body: string
}

export interface Reply {
  readonly status: number
  readonly body: string
}

/** Sends one HTTP request. Rejects if the complete response does not arrive within the timeout. */
export function exchange(spec: Exchange): Promise<Reply> {
  const { url, method, body, agents, reach, timeoutMs, maxBytes } = spec
  const isSecure = url.protocol === 'https:'
  const agent = isSecure ? agents?.https : agents?.http
  const { request } = isSecure ? https : http
  const headers = {
    ...spec.headers,
    ...(body === undefined
      ? {}
      : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }),
  }
  return new Promise((resolve, reject) => {
    reach?.assertAllowed(url.hostname)
    const signal = AbortSignal.timeout(timeoutMs)
    const kept = { ...(agent && { agent }), ...(reach && { lookup: reach.lookup }) }
    const options = { ...spec.tls, method, headers, signal, ...kept }
    const sent = request(url, options, (response) => {
      const chunks: Buffer[] = []
      let bytes = 0
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length
        if (bytes > maxBytes) response.destroy(skerryError('BODY_TOO_LARGE', maxBytes))
        else chunks.push(chunk)
      })
      response.on('error', reject)
      response.on('end', () => {
        resolve({ status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString('utf8') })
      })
    })
    sent.on('error', (error) => {
      reject(signal.aborted ? skerryError('EVENTS_SILENT', timeoutMs) : error)
    })
    sent.end(body)
  })
}
