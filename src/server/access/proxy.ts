import type { IncomingMessage } from 'node:http'
import { skerryError } from '../../core/errors.ts'

const PROXY_HEADERS = [
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
]

/**
 * Guards a node without authentication, for which listening on loopback is no protection behind a proxy. A proxy that
 * rewrites `Host` passes the check of host names.
 * @throws SKERRY_PROXY_REFUSED
 */
export function assertNotProxied({ headers, httpVersion }: IncomingMessage): void {
  const name = PROXY_HEADERS.find((header) => header in headers)
  if (name !== undefined) throw skerryError('PROXY_REFUSED', `has the header '${name}'`)
  // A bare `proxy_pass` of nginx adds none of those. Simple health checks use HTTP/1.0 too, but name no host.
  if (httpVersion === '1.0' && 'host' in headers)
    throw skerryError('PROXY_REFUSED', 'uses HTTP/1.0, as nginx does')
}
