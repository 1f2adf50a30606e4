import { isIPv6 } from 'node:net'
import { hostname } from 'node:os'
import { messageOf, skerryError } from '../../core/errors.ts'
import { CLIENT_PROTOCOL } from '../../core/protocol/greeting.ts'
import type { IncomingMessage } from 'node:http'

/** The URL path at which other nodes open WebSockets for replication. */
export const LINK_PATH = '_skerry/link'

/** The URL path at which the library `skerry/client` opens its WebSocket. */
export const LIVE_PATH = '_skerry/live'

const PROTOCOLS: Record<string, string> = {
  'http:': 'ws:',
  'https:': 'wss:',
  'ws:': 'ws:',
  'wss:': 'wss:',
}

/** Converts `http://host:port` or `host:port` to a node's WebSocket URL for links; undefined if it is invalid. */
export function linkUrl(address: string): string | undefined {
  const text = address.includes('://') ? address : `ws://${address}`
  if (!URL.canParse(text)) return undefined
  const url = new URL(text)
  const protocol = PROTOCOLS[url.protocol]
  if (protocol === undefined || url.hostname === '') return undefined
  if (url.username !== '' || url.password !== '' || url.search !== '' || url.hash !== '') {
    return undefined
  }
  return `${protocol}//${url.host}${url.pathname.replace(/\/$/, '')}/${LINK_PATH}`
}

/** The URL of a node, as seen from its own machine. */
export function serverUrl(host: string, port: number, secure: boolean): string {
  const scheme = secure ? 'https' : 'http'
  if (host === '0.0.0.0') return `${scheme}://127.0.0.1:${port}`
  if (host === '::') return `${scheme}://[::1]:${port}`
  return isIPv6(host) ? `${scheme}://[${host}]:${port}` : `${scheme}://${host}:${port}`
}

/** The address at which a browser on another machine most likely finds the node at `url`. */
export function outsideUrl(
  url: string,
  { host, advertise }: { host: string; advertise?: string | undefined },
): string {
  const { protocol, port } = URL.parse(url) ?? { protocol: 'http:', port: '' }
  if (advertise !== undefined)
    return advertise.includes('://') ? advertise : `${protocol}//${advertise}`
  return isWildcard(host) ? `${protocol}//${hostname()}${port && `:${port}`}` : url
}

/**
 * Decodes the path or glob of a request target, without the leading slash and the query.
 * @throws SKERRY_REQUEST_INVALID if it is not properly percent-encoded
 */
export function targetPath(target: string): string {
  const query = target.indexOf('?')
  const path = target.slice(1, query === -1 ? undefined : query)
  if (!path.includes('%')) return path
  try {
    return decodeURIComponent(path)
  } catch (error) {
    throw skerryError('REQUEST_INVALID', messageOf(error))
  }
}

export function targetQuery(target: string): URLSearchParams {
  const query = target.indexOf('?')
  return new URLSearchParams(query === -1 ? '' : target.slice(query + 1))
}

/** True if a request target is the socket of clients, and names no protocol that this node speaks. */
export function isOutdatedClient(target: string): boolean {
  if (!target.startsWith(LIVE_PATH, 1) || targetPath(target) !== LIVE_PATH) return false
  return !(Number(targetQuery(target).get('protocol')) >= CLIENT_PROTOCOL)
}

/** True for an address that binds all interfaces. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Formats `host:port`, the form in which nodes name each other. */
export function hostAndPort(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`
}

/** A request target in absolute form, as sent to proxies. */
const ABSOLUTE = /^https?:\/\/([^/?#@]+)(\/?.*)$/i

/** Reduces a request's URL to path and query. If the URL names a host, that replaces `Host` (RFC 9112, 3.2.2). */
export function originForm(request: IncomingMessage): string {
  const target = request.url!
  if (target.startsWith('/')) return target
  const [, host, path = ''] = ABSOLUTE.exec(target) ?? []
  if (host === undefined) return target
  request.headers.host = host
  return path.startsWith('/') ? path : `/${path}`
}

/** True if an `Accept` header asks for JSON and not for HTML, so the caller is a program and not a browser. */
export function asksForJson(accept = ''): boolean {
  return accept.includes('application/json') && !accept.includes('text/html')
}
