import { existsSync, readFileSync } from 'node:fs'
import { rootCertificates } from 'node:tls'

/** Lists the CAs that Node trusts, with NODE_EXTRA_CA_CERTS. The TLS option `ca` replaces them, so add them to it. */
export function trustedByNode(): string[] {
  const extra = process.env['NODE_EXTRA_CA_CERTS']
  // Skip a missing file: Node has already warned about it.
  const isThere = extra !== undefined && existsSync(extra)
  return [...rootCertificates, ...(isThere ? [readFileSync(extra, 'utf8')] : [])]
}
