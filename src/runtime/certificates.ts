import { existsSync, readFileSync } from 'node:fs'
import { rootCertificates } from 'node:tls'

/** Returns Node's default CAs, including NODE_EXTRA_CA_CERTS. Setting `ca` would replace them. */
export function trustedByNode(): string[] {
  const extra = process.env['NODE_EXTRA_CA_CERTS']
  // Skip a missing file: Node has already warned about it.
  const isThere = extra !== undefined && existsSync(extra)
  return [...rootCertificates, ...(isThere ? [readFileSync(extra, 'utf8')] : [])]
}
