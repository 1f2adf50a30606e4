// The HTTP client of all code that runs on Node. It follows no redirect and keeps no cookie. It avoids `fetch`, which
// is slow to load, and can't be kept to allowed networks.
import * as http from 'node:http'
import * as https from 'node:https'
import type { LookupFunction, Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { SecureContextOptions } from 'node:tls'
import { createGunzip } from 'node:zlib'
import { skerryError } from '../core/errors.ts'
import { NODE_HEADER } from '../core/headers.ts'
import { isProxyEnabled, proxyAgent } from './proxy.ts'
import { reasonOf } from '../core/reason.ts'

/** An allowlist for the network addresses of outgoing requests. */
export interface Reach {
  /** @throws if `hostname` is a forbidden IP address. DNS names are checked later, by `lookup`. */
  assertAllowed(hostname: string): void
  readonly lookup: LookupFunction
}

export interface HttpCall {
  readonly url: URL
  readonly method: string
  readonly body?: string | Uint8Array | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /**
   * Connection pools, or `false` for a connection of its own. Default: Node's global agents, unless those may use a
   * proxy.
   */
  readonly agents?: Agents | false | undefined
  readonly tls?: SecureContextOptions | undefined
  readonly reach?: Reach | undefined
  /**
   * True to use the proxy of the environment, if that is turned on. With `reach`, no proxy is used: it would resolve
   * the name.
   */
  readonly mayProxy?: boolean
  /** Ends the request, and the reading of its answer. */
  readonly signal?: AbortSignal | undefined
  /** The time without a byte in either direction after which the request fails. Default: no limit. */
  readonly silenceMs?: number | undefined
  /** The time in which a new connection must be accepted. Default: no limit. */
  readonly connectMs?: number | undefined
  /** Called with the request once it is sent. */
  readonly onRequest?: (request: http.ClientRequest) => void
}

/** Keep-alive connection pools. */
export class Agents {
  readonly http: http.Agent
  readonly https: https.Agent

  constructor(options: Pick<http.AgentOptions, 'maxSockets' | 'timeout'> = {}) {
    this.http = new http.Agent({ keepAlive: true, ...options })
    this.https = new https.Agent({ keepAlive: true, ...options })
  }

  destroy(): void {
    this.http.destroy()
    this.https.destroy()
  }
}

/** Like Node's global agents, but never through a proxy. */
const direct = new Agents({ timeout: 5000 })

export interface SignedRequest {
  readonly url: string
  readonly method: string
  readonly path: string
  readonly body: string
}

export interface Reply {
  readonly status: number
  readonly body: string
  /** The id of the Skerry node that answered, if it named one. */
  readonly node?: string | undefined
}

/** Sends one request. Resolves once the headers of its answer are there; the caller must read or destroy that. */
export function send(call: HttpCall): Promise<http.IncomingMessage> {
  const { url, agents = isProxyEnabled() ? direct : undefined, mayProxy, reach } = call
  const proxy = mayProxy && !reach ? proxyAgent(url) : undefined
  if (proxy) return proxy.then((agent) => sendBy(agent, { ...call, connectMs: undefined }))
  return sendBy(agents && (url.protocol === 'https:' ? agents.https : agents.http), call)
}

function sendBy(
  agent: http.Agent | false | undefined,
  call: HttpCall,
): Promise<http.IncomingMessage> {
  const { url, method, body, reach, signal, silenceMs, connectMs } = call
  const isSecure = url.protocol === 'https:'
  return new Promise((resolve, reject) => {
    reach?.assertAllowed(url.hostname)
    const request = (isSecure ? https : http).request(url, {
      ...call.tls,
      method,
      headers: {
        ...(body !== undefined && { 'content-length': Buffer.byteLength(body) }),
        ...call.headers,
      },
      agent,
      ...(reach && { lookup: reach.lookup }),
      ...(signal && { signal }),
      ...(silenceMs && { timeout: silenceMs }),
    })
    if (silenceMs) request.setTimeout(silenceMs, () => giveUp(request, 'the node is silent'))
    if (connectMs) request.once('socket', (socket) => limitConnect(request, socket, connectMs))
    request.on('error', (error) => {
      // The error for a host with several addresses has no message.
      error.message ||= reasonOf(error)
      reject(error)
    })
    request.once('response', resolve).end(body)
    call.onRequest?.(request)
  })
}

function limitConnect(request: http.ClientRequest, socket: Socket, limitMs: number): void {
  if (!socket.connecting) return
  const check = () => socket.connecting && giveUp(request, `no connection within ${limitMs} ms`)
  // On a busy event loop, timers run before the `connect` event of a socket that connected in time.
  const timer = setTimeout(() => setImmediate(check), limitMs)
  for (const event of ['connect', 'close']) socket.once(event, () => clearTimeout(timer))
}

function giveUp(request: http.ClientRequest, why: string): void {
  request.destroy(new DOMException(why, 'TimeoutError'))
}

/** Returns the node id that an answer names. Skerry 0.1 and other servers name none. */
export function nodeOf({ headers }: http.IncomingMessage): string | undefined {
  const id = headers[NODE_HEADER]
  return typeof id === 'string' ? id : undefined
}

/** The body of an answer, unpacked if it is compressed. */
export function bodyOf(answer: http.IncomingMessage): AsyncIterable<Buffer> {
  if (answer.headers['content-encoding'] !== 'gzip') return answer
  // Errors of either stream reach the reader, so the callback has nothing to do.
  return pipeline(answer, createGunzip(), () => undefined)
}

/** Reads a body as UTF-8. Resolves to undefined, and stops reading, once it is longer than `maxBytes`. */
export async function textWithin(
  body: AsyncIterable<Buffer>,
  maxBytes: number,
): Promise<string | undefined> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body) {
    bytes += chunk.length
    if (bytes > maxBytes) return undefined
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString('utf8')
}

/** Sends JSON, if any. Rejects unless the whole answer arrives within `timeoutMs`, and has at most `maxBytes`. */
export async function exchange(
  call: HttpCall & { readonly timeoutMs: number; readonly maxBytes: number },
): Promise<Reply> {
  const { timeoutMs, maxBytes } = call
  // A plain timer costs much less than `AbortSignal.timeout`, which creates its error even after a success.
  let timer: NodeJS.Timeout | undefined
  let isLate = false
  const onRequest = (request: http.ClientRequest) => {
    timer = setTimeout(() => {
      isLate = true
      giveUp(request, 'the node is silent')
    }, timeoutMs)
  }
  const type = call.body !== undefined && { 'content-type': 'application/json' }
  try {
    const answer = await send({ ...call, onRequest, headers: { ...call.headers, ...type } })
    const body = await textWithin(answer, maxBytes)
    if (body === undefined) throw skerryError('BODY_TOO_LARGE', maxBytes)
    return { status: answer.statusCode ?? 0, body, node: nodeOf(answer) }
  } catch (error) {
    throw isLate ? skerryError('EVENTS_SILENT', timeoutMs) : error
  } finally {
    clearTimeout(timer)
  }
}
