import type { PeerHeaders } from '../../server/trust/credentials.ts'
import { isLoopback } from '../../server/access/host.ts'
import type { Logger } from '../../server/log.ts'

/** Limit on the peer URLs remembered as already warned about. Beyond it, warnings may repeat. */
const MAX_WARNED = 1_024

/**
 * Wraps `headers` so that the peer token is sent only over TLS or loopback, safe from eavesdroppers. Other requests go
 * without the token, and a warning is logged once per destination.
 */
export function tokenOverTls(headers: PeerHeaders, logger: Logger): PeerHeaders {
  const warned = new Set<string>()
  return (request) => {
    const { protocol, hostname, origin } = new URL(request.url)
    if (protocol === 'https:' || isLoopback(hostname.replace(/^\[(.*)\]$/, '$1'))) {
      return headers(request)
    }
    if (!warned.has(origin)) {
      if (warned.size >= MAX_WARNED) warned.clear()
      warned.add(origin)
      logger.warn({ member: origin }, WITHHELD)
    }
    return {}
  }
}

const WITHHELD =
  'the peer token is not shown to this member, which is called over plain HTTP: give the nodes a secret or ' +
  "certificates, or set 'allowPlainPeerToken'"
