import type { PeerHeaders } from '../trust/credentials.ts'
import { isLoopback } from '../access/host.ts'
import type { Logger } from '../log.ts'

/** Addresses that are remembered as told of; beyond that they are told of again. */
const MAX_TOLD = 1_024

/**
 * Shows the peer token to members that are reached over TLS or on this machine only: on the way to others anybody who
 * listens could read it. They are asked without, and the log says so once for each.
 */
export function tokenOverTls(headers: PeerHeaders, logger: Logger): PeerHeaders {
  const told = new Set<string>()
  return (request) => {
    const { protocol, hostname, origin } = new URL(request.url)
    if (protocol === 'https:' || isLoopback(hostname.replace(/^\[(.*)\]$/, '$1'))) {
      return headers(request)
    }
    if (!told.has(origin)) {
      if (told.size >= MAX_TOLD) told.clear()
      told.add(origin)
      logger.warn({ member: origin }, WITHHELD)
    }
    return {}
  }
}

const WITHHELD =
  'the peer token is not shown to this member, which is called over plain HTTP: give the nodes a secret or ' +
  "certificates, or set 'allowPlainPeerToken'"
