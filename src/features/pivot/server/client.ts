import { Agents, bodyOf, send, textWithin } from '../../../runtime/http.ts'
import { proxyRemark } from '../../../runtime/proxy.ts'
import type { HttpAnswer, HttpClient, HttpRequest } from '../protocol/http.ts'
import { reachOf } from '../../../server/access/addresses.ts'
import type { PeerHeaders } from '../../../server/trust/credentials.ts'
import type { PeerTls } from '../../../server/access/tls.ts'
import type { Env } from '../../../core/env.ts'
import { machineEnv } from '../../../server/machine/env.ts'
import { Deadline } from './deadline.ts'
import { ProcessNames } from './processes.ts'
import { reasonOf } from '../../../core/reason.ts'

/** Connect timeout, the same as in the Go library pivot. */
const CONNECT_LIMIT_MS = 500

const KEEP_ALIVE_MS = 90_000

const MAX_CONNECTIONS = 10

export interface PeerClientOptions {
  /** Addresses that may be called, as CIDR blocks; empty: all. */
  readonly networks?: readonly string[]
  /** True to use the proxy of the environment, if that is turned on. Default false. */
  readonly mayProxy?: boolean
  readonly headersFor?: PeerHeaders | undefined
  /** TLS settings for https. Default: no client certificate, and Node's authorities. */
  readonly tls?: PeerTls | undefined
  /** The clock of time limits. Default: the machine's. */
  readonly env?: Env
}

/** Makes the HTTP client for peers: no redirects, no cookies, and responses of limited size. */
export function peerClient({
  networks = [],
  mayProxy = false,
  headersFor,
  tls,
  env = machineEnv,
}: PeerClientOptions = {}): HttpClient {
  const reach = reachOf(networks)
  const agents = new Agents({ maxSockets: MAX_CONNECTIONS, timeout: KEEP_ALIVE_MS })
  const closing = new AbortController()
  const processes = new ProcessNames({ headersFor, tls, mayProxy })
  return {
    async request(asked: HttpRequest): Promise<HttpAnswer> {
      const { url, method, body, timeoutMs, maxBytes } = asked
      const target = new URL(url)
      const deadline = new Deadline(env, timeoutMs, Buffer.byteLength(body ?? ''))
      const signal = AbortSignal.any([closing.signal, deadline.signal])
      try {
        const answer = await send({
          ...{ url: target, method, body, agents, reach, mayProxy, signal },
          tls: tls?.(),
          connectMs: CONNECT_LIMIT_MS,
          headers: {
            'accept-encoding': 'gzip',
            ...asked.headers,
            ...headersFor?.({ url, method, path: target.pathname + target.search, body }),
          },
        })
        const text = await textWithin(deadline.follow(bodyOf(answer)), maxBytes)
        if (text === undefined) throw new Error(`the answer is longer than ${maxBytes} bytes`)
        return { status: answer.statusCode ?? 0, body: text }
      } catch (error) {
        // Node's own error says only that the request was aborted, and not why.
        const cause: unknown = signal.aborted ? signal.reason : error
        const remark = mayProxy ? proxyRemark(target) : ''
        throw remark === '' ? cause : new Error(reasonOf(cause) + remark, { cause })
      } finally {
        deadline.cancel()
      }
    },
    processAt: (url) => processes.nameOf(url),
    async close() {
      processes.close()
      closing.abort(new Error('the node is stopping'))
      agents.destroy()
    },
  }
}
