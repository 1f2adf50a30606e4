import { isLocalHost } from '../../../server/access/host.ts'
import { warnProcess } from '../../../server/log.ts'
import { type Address, parseAddress, POSTGRES_URL, warningOf } from '../address.ts'

type Use = 'store' | 'registry'

/** Warns of what is unsafe or has no effect in an address of PostgreSQL. Ignores the addresses of other servers. */
export function warnOfAddress(url: string, use: Use, warn = warnProcess): void {
  if (!POSTGRES_URL.test(url)) return
  const address = parseAddress(url, use)
  for (const warning of [warningOf(address), tlsWarningOf(address, use)]) if (warning) warn(warning)
}

/** Whether the server offers TLS does not matter: without verification, anybody on the way can pose as that server. */
function tlsWarningOf({ hosts, sslmode, sslrootcert }: Address, use: Use): string | undefined {
  const mayBePlain = sslmode === 'prefer' || sslmode === 'allow'
  if (!mayBePlain && (sslmode !== 'require' || sslrootcert !== undefined)) return undefined
  const remote = hosts.find(({ host }) => !host.startsWith('/') && !isLocalHost(host))
  if (remote === undefined) return undefined
  return (
    `the ${use} connects to PostgreSQL at ${remote.host} with sslmode=${sslmode}, which ` +
    `${mayBePlain ? 'may run without TLS, and ' : ''}verifies no certificate, so anybody on the way can get its password and data; ` +
    'set sslmode=verify-full, with sslrootcert for a private authority, or sslmode=disable in a network that you trust'
  )
}
