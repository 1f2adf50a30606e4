import { isGlob } from '../../../core/path.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { LiveTally } from '../../../core/query/live-tally.ts'
import type { Count } from '../../../core/query/options.ts'
import type { Overlay } from './overlay.ts'
import { candidates } from './search.ts'
import { refuse, type Selector } from './selector.ts'
import type { Version } from './version.ts'

/** A watched count that a device answers from a complete list, with its pending writes. */
export class DeviceTotals {
  readonly #selector: Selector
  readonly #overlay: Overlay
  readonly #tally: LiveTally
  /** The counted paths whose entries exist only on this device. */
  readonly #refused = new Set<string>()
  #result: Count | undefined

  /** @throws SKERRY_CLIENT_OPTION_INVALID, as do the methods, for too many groups or too large a sum */
  constructor(selector: Selector, overlay: Overlay) {
    this.#selector = selector
    this.#overlay = overlay
    this.#tally = new LiveTally(selector.options, refuse)
    const all = overlay.search((set, isShown) => candidates(set, selector).filter(isShown))
    for (const version of all) this.#take(version.path, version)
  }

  /** Follows the changes at `paths`. Returns the same object as before if the result is the same. */
  update(paths: Iterable<string>): Count {
    for (const path of paths)
      if (!isGlob(path) && this.#selector.matches(path)) this.#take(path, this.#overlay.get(path))
    const refused = this.#refused.size
    return (this.#result ??= { ...this.#tally.result('device'), ...(refused > 0 && { refused }) })
  }

  #take(path: string, version: Version | undefined): void {
    const counted = version && this.#selector.accepts(version) ? version : undefined
    const refused = this.#refused.size
    if (counted?.refused) this.#refused.add(path)
    else this.#refused.delete(path)
    const hasChanged = this.#tally.set(path, counted && fieldsOf(counted))
    if (hasChanged || refused !== this.#refused.size) this.#result = undefined
  }
}
