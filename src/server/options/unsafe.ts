// Refuses options that are each valid, but together expose or delete data.

import { skerryError } from '../../core/errors.ts'
import { intersect } from '../../core/path.ts'
import { isLocalHost, isLoopback } from '../access/host.ts'
import type { ResolvedKey } from './keys.ts'
import type { AllOptions } from './resolve.ts'

/** True if every caller may do everything, and the operator has not said that this is meant for other machines. */
export function isForThisMachine(
  options: Pick<AllOptions, 'authenticates' | 'insecure' | 'static'>,
): boolean {
  return !options.authenticates && !options.insecure && !options.static
}

/** @throws SKERRY_HOST_INSECURE if others could reach a node without authentication */
export function assertNotExposed(options: AllOptions, host: string): void {
  if (!options.insecure && !options.authenticates && !isLoopback(host))
    throw skerryError('HOST_INSECURE', 'listening on', host)
  if (!isForThisMachine(options)) return
  const name = options.allowedHosts.find((allowed) => !isLocalHost(allowed))
  if (name !== undefined) throw skerryError('HOST_INSECURE', 'allowing the host name', name)
  if (options.allowedOrigins.includes('*'))
    throw skerryError('HOST_INSECURE', 'allowing the origin', '*')
}

/** @throws SKERRY_OPTION_INVALID for a protection that would have no effect */
export function assertProtectionsApply(options: AllOptions): void {
  const [readOnly] = options.openRead
  if (readOnly !== undefined && !options.static) {
    const why = "without 'static' (--static), anybody may still write there; set that too"
    throw skerryError('OPTION_INVALID', 'openRead', readOnly, why)
  }
  if (options.quota && !options.authenticates) {
    const why = "it is per user, so it needs 'tokenFile' (--token-file) or 'jwt' (--jwks)"
    throw skerryError('OPTION_INVALID', 'quota', JSON.stringify(options.quota), why)
  }
}

/** @throws SKERRY_OPTION_INVALID if a follower's retention would delete entries at its leader */
export function assertRetentionStaysHere(
  filters: AllOptions['filters'],
  keys: readonly ResolvedKey[],
): void {
  const sent = keys.filter(({ leader, direction }) => leader && direction !== 'pull')
  for (const [pattern, filter] of Object.entries(filters)) {
    if ((filter?.limit ?? filter?.ttlMs) === undefined) continue
    if (!sent.some(({ path }) => intersect(path, pattern))) continue
    const why =
      "at a follower, its 'limit' or 'ttlMs' would delete the leader's entries too; set it at the leader, " +
      "whose deletes reach its followers, or free only this node's disk by 'evict' (--evict) on a pushed pattern"
    throw skerryError('OPTION_INVALID', 'filters', pattern, why)
  }
}
