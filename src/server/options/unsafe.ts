import { skerryError } from '../../core/errors.ts'
import { intersect } from '../../core/path.ts'
import { isLocalHost, isLoopback } from '../access/host.ts'
import type { ResolvedOptions } from './resolve.ts'

/**
 * Refuses options that are each valid, but together expose or delete data.
 * @throws SKERRY_HOST_INSECURE, SKERRY_OPTION_INVALID
 */
export function assertSafe(options: ResolvedOptions): void {
  assertNotExposed(options)
  assertProtectionsApply(options)
  assertRetentionStaysHere(options)
}

/** True if every caller may do everything, and the operator has not said that this is meant for other machines. */
export function isForThisMachine(options: ResolvedOptions): boolean {
  return !options.authenticates && !options.insecure && !options.static
}

function assertNotExposed(options: ResolvedOptions): void {
  const { host } = options
  if (!options.insecure && !options.authenticates && !isLoopback(host))
    throw skerryError('HOST_INSECURE', 'listening on', host)
  if (!isForThisMachine(options)) return
  const name = options.allowedHosts.find((allowed) => !isLocalHost(allowed))
  if (name !== undefined) throw skerryError('HOST_INSECURE', 'allowing the host name', name)
  if (options.allowedOrigins.includes('*'))
    throw skerryError('HOST_INSECURE', 'allowing the origin', '*')
}

function assertProtectionsApply(options: ResolvedOptions): void {
  const [readOnly] = options.openRead
  if (readOnly !== undefined && !options.static) {
    const why = "without 'static' (--static), anybody may still write there; set that too"
    throw skerryError('OPTION_INVALID', 'openRead', readOnly, why)
  }
  if (options.quota && !options.authenticates) {
    const why = "it limits users, so it needs 'tokenFile' (--token-file) or 'jwt' (--jwks)"
    throw skerryError('OPTION_INVALID', 'quota', JSON.stringify(options.quota), why)
  }
}

function assertRetentionStaysHere({ filters, allKeys }: ResolvedOptions): void {
  const sent = allKeys.filter(({ leader, direction }) => leader && direction !== 'pull')
  for (const [pattern, filter] of Object.entries(filters)) {
    if ((filter?.limit ?? filter?.ttlMs) === undefined) continue
    if (!sent.some(({ path }) => intersect(path, pattern))) continue
    const why =
      "at a follower, its 'limit' or 'ttlMs' would delete the leader's entries too; set it at the leader, " +
      "whose deletes reach its followers, or free only this node's disk by 'evict' (--evict) on a pushed pattern"
    throw skerryError('OPTION_INVALID', 'filters', pattern, why)
  }
}
