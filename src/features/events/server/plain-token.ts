import type { PeerHeaders } from '../../../server/trust/credentials.ts'
import { isLoopback } from '../../../server/access/host.ts'
import type { Logger } from '../../../server/log.ts'

/** Limit on the origins remembered as warned about; beyond it, warnings repeat. */
const MAX_WARNED = 1_024

/**
 * Sends the peer token only over TLS or loopback, since an eavesdropper could read it elsewhere. Other members are
 * called without it, with one warning for each.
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
