import { entryFault } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import { membersFault } from '../../core/members/entries.ts'

/** An invalid entry from a peer. */
export interface RefusedEntry {
  readonly path: string
  readonly why: string
}

/** Limit on the refused entries listed in the status; all are counted. */
const REFUSED_NAMED = 10

/** Filters out and counts a peer's invalid entries. */
export class Refused {
  readonly named: RefusedEntry[] = []
  count = 0

  /**
   * Returns the valid entries, and records the others for the status.
   * @throws SKERRY_LINK_PROTOCOL if an entry is not under the keys
   */
  acceptable(entries: readonly Entry[], keys: readonly string[]): readonly Entry[] {
    return entries.filter((entry) => {
      const { path } = entry
      if (!keys.some((key) => matches(key, path))) {
        throw skerryError('LINK_PROTOCOL', `'${path}' is not shared`)
      }
      const why = entryFault(entry) ?? membersFault(entry)
      if (why === undefined) return true
      this.count++
      if (this.named.length < REFUSED_NAMED) this.named.push({ path, why })
      return false
    })
  }
}
