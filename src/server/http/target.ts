import type { IncomingMessage } from 'node:http'

/** A request target in absolute form, as sent to proxies. */
const ABSOLUTE = /^https?:\/\/([^/?#@]+)(\/?.*)$/i

/** Converts a request target to origin form. The host of an absolute target replaces `Host` (RFC 9112, 3.2.2). */
export function originForm(request: IncomingMessage): string {
  const target = request.url!
  if (target.startsWith('/')) return target
  const [, host, path = ''] = ABSOLUTE.exec(target) ?? []
  if (host === undefined) return target
  request.headers.host = host
  return path.startsWith('/') ? path : `/${path}`
}

/** True if an `Accept` header names JSON and not HTML, as that of ooo-client does. */
export function asksForJson(accept = ''): boolean {
  return accept.includes('application/json') && !accept.includes('text/html')
}
