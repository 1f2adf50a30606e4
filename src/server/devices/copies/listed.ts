import type { CopyChange } from '../../../core/device-recovery.ts'
import type { Hash } from '../../../core/entry.ts'
import { MAX_RECOVERY_PATHS } from '../../../core/fleet/recovery.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'

const MAX_LISTED = 10 * MAX_RECOVERY_PATHS

interface Listing {
  /** True if a write filter would change the copy. Filters run only at an operator's request. */
  readonly isFilterConflict: boolean
  /** False until a response with the copy is complete. */
  isShown: boolean
}

/** Remembers in memory the copies that a response has listed with a reason. Only these can be dismissed. */
export class ListedCopies {
  readonly #hash: Hash
  readonly #listed = new Map<string, Listing>()
  #unsent: Listing[] = []

  constructor(hash: Hash) {
    this.#hash = hash
  }

  get(copy: Copy): Listing | undefined {
    return this.#listed.size > 0 ? this.#listed.get(this.#keyOf(copy)) : undefined
  }

  beginResponse(): void {
    this.#unsent = []
    if (this.#listed.size > MAX_LISTED) this.#listed.clear()
  }

  add(copy: Copy, { why, values }: CopyChange): void {
    if (!why) return
    const key = this.#keyOf(copy)
    const isShown = this.#listed.get(key)?.isShown === true
    const listing = { isFilterConflict: !!values?.filtered, isShown }
    this.#listed.set(key, listing)
    this.#unsent.push(listing)
  }

  endResponse(): void {
    for (const listing of this.#unsent.splice(0)) listing.isShown = true
  }

  #keyOf({ path, stamp, data }: Copy): string {
    return this.#hash(`${path} ${stamp} ${data}`)
  }
}
