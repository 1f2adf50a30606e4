import { LONGEST_METERED_SILENCE_MS } from './link/wire.ts'
import { DEFAULT_TOMBSTONE_TTL_MS, type SyncOptions } from './options.ts'
import type { LinkWishes } from './protocol/terms.ts'

/** The settings of links that follow from the options for thin lines. */
export function thinLinks(options: SyncOptions) {
  const { zlib, compress = 'auto', metered = false, first = [], leader } = options
  const { tombstoneTtlMs = DEFAULT_TOMBSTONE_TTL_MS } = options
  return {
    zlib,
    mayPingRarely: tombstoneTtlMs >= 2 * LONGEST_METERED_SILENCE_MS,
    wishes: (leads: boolean): LinkWishes => ({
      compress: zlib === undefined ? 'never' : compress,
      metered: metered && (leads || leader === undefined),
      first,
    }),
  }
}
