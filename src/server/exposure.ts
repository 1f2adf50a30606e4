import type { IncomingMessage } from 'node:http'
import { httpUrl } from '../core/address.ts'
import { warnOperator } from './log.ts'
import type { ResolvedOptions } from './options/resolve.ts'
import { isLocalHost } from './access/host.ts'

const PROXY_HEADERS = [
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
]

/**
 * Warns once if a node without authentication is behind a proxy, where listening on loopback protects nothing. It does
 * not refuse requests, since the proxy may authenticate them.
 */
export class ProxyWarning {
  readonly #logger: ResolvedOptions['logger']
  #isPending: boolean

  constructor(options: ResolvedOptions) {
    this.#logger = options.logger
    this.#isPending = !options.authenticates && !options.insecure && !options.static
    const name = options.allowedHosts.find((host) => !isLocalHost(host))
    if (this.#isPending && name !== undefined) this.#warn(`accepts the host name '${name}'`)
  }

  /** Detects a proxy that rewrites `Host`, and so needs no allowed host name. */
  check({ headers, httpVersion }: IncomingMessage): void {
    if (!this.#isPending) return
    if (PROXY_HEADERS.some((name) => name in headers)) this.#warn('gets requests through a proxy')
    // A bare `proxy_pass` of nginx adds none of those. Simple health checks use HTTP/1.0 too, but name no host.
    else if (httpVersion === '1.0' && 'host' in headers)
      this.#warn('gets HTTP/1.0 requests, probably through a proxy such as nginx')
  }

  #warn(evidence: string): void {
    this.#isPending = false
    const message = `this node ${evidence}, but has no authentication: whoever reaches the proxy can read, change and delete everything; set --token-file or --jwks, or --insecure if that is intended`
    warnOperator(this.#logger, {}, message)
  }
}

/** Warns of each leader or peer on another machine that gets this node's token without TLS. */
export function warnOfPlainToken(options: ResolvedOptions): void {
  const { peerTokenFile, allowPlainPeerToken, allKeys, otherLeaders, peers, logger } = options
  if (peerTokenFile === undefined || allowPlainPeerToken) return
  const leaders = [options, ...allKeys].flatMap(({ leader }) => leader ?? [])
  for (const url of new Set([...leaders, ...otherLeaders, ...peers].map(httpUrl))) {
    const host = url?.match(/^http:\/\/([^/]+)/)?.[1]
    if (host === undefined || isLocalHost(host)) continue
    const message = `this node's token goes to ${url} unencrypted, so anybody on the way can use it; use https://, or --allow-plain-peer-token in a network that you trust`
    warnOperator(logger, { url }, message)
  }
}
