import { serial } from '../../core/serial.ts'
import { feedPages } from '../../store/reading.ts'
import type { SequencedEntry, Store } from '../../store/store.ts'

/** Counting stops at this many entries. */
const MAX_COUNTED = 1000

const PAGE_CHANGES = 256

/** A number of entries, and the path of one of them. */
export interface CountedEntries {
  readonly count: number
  readonly path: string
}

/** Counts the entries that a link leaves behind on this node. It reads the feed once, and then only what is new. */
export class Stranded {
  readonly #store: Store
  readonly #isLeftBehind: (change: SequencedEntry) => boolean
  readonly #paths = new Set<string>()
  readonly #inTurn = serial()
  #cursor = 0
  #hasSkipped = false

  constructor(store: Store, isLeftBehind: (change: SequencedEntry) => boolean) {
    this.#store = store
    this.#isLeftBehind = isLeftBehind
  }

  /** The result of the last count; undefined if there were none. */
  get found(): CountedEntries | undefined {
    const [path] = this.#paths
    return path === undefined ? undefined : { count: this.#paths.size, path }
  }

  count(): Promise<void> {
    return this.#inTurn(async () => {
      await this.#readFeed()
      // The feed does not show a delete whose tombstone was collected between two counts.
      for (const path of this.#paths) {
        if (this.#counts(await this.#store.placed(path))) return
        this.#paths.delete(path)
      }
      if (!this.#hasSkipped) return
      this.#hasSkipped = false
      this.#cursor = 0
      await this.#readFeed()
    })
  }

  async #readFeed(): Promise<void> {
    for await (const { changes, upTo } of feedPages(this.#store, this.#cursor, PAGE_CHANGES)) {
      for (const change of changes) {
        if (!this.#counts(change)) this.#paths.delete(change.entry.path)
        else if (this.#paths.size < MAX_COUNTED) this.#paths.add(change.entry.path)
        else this.#hasSkipped = true
      }
      this.#cursor = upTo
    }
  }

  #counts(change: SequencedEntry | undefined): boolean {
    return change !== undefined && change.entry.data !== null && this.#isLeftBehind(change)
  }
}
