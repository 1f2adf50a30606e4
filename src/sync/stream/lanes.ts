import { sizeOf } from '../../core/entry.ts'
import { matches } from '../../core/path.ts'
import { feedPages } from '../../store/reading.ts'
import type { FeedPage, SequencedEntry, Store } from '../../store/store.ts'

export const MAX_FRAME_ENTRIES = 256

/** Size at which a frame of changes is full, in characters of paths and data. */
export const MAX_FRAME_CHARACTERS = 256 * 1024

/** One message's worth of changes under a high-priority path or glob. `lane` is the index of that path or glob. */
export interface LanePage extends FeedPage {
  readonly lane: number
}

/**
 * Sends high-priority changes ahead of the replication backlog. Each high-priority path or glob has its own change-feed
 * cursor, called a lane. Lanes never advance the main replication cursor, so a broken connection loses nothing. The
 * main cursor later skips the changes that lanes have sent.
 */
export class Lanes {
  readonly #store: Store
  readonly #keys: readonly string[]
  readonly #mayOvertake: (change: SequencedEntry) => boolean
  /** For each high-priority path or glob: the change-feed position up to which its changes were sent. */
  readonly #sent: number[]
  #acknowledged: readonly number[]

  constructor(
    store: Store,
    keys: readonly string[],
    mayOvertake: (change: SequencedEntry) => boolean,
  ) {
    this.#store = store
    this.#keys = keys
    this.#mayOvertake = mayOvertake
    this.#sent = keys.map(() => 0)
    this.#acknowledged = [...this.#sent]
  }

  /** Reads a page of unsent high-priority changes after the feed position `cursor`; undefined if there are none. */
  async next(cursor: number): Promise<LanePage | undefined> {
    for (const [lane, sent] of this.#sent.entries()) {
      const page = await this.#read(lane, Math.max(sent, cursor))
      if (page.changes.length > 0) return page
      this.sent(page)
    }
    return undefined
  }

  sent({ lane, upTo }: LanePage): void {
    this.#sent[lane] = upTo
  }

  acknowledge({ lane, upTo }: LanePage): void {
    this.#acknowledged = this.#acknowledged.with(lane, upTo)
  }

  /** True if the change was already sent ahead of the normal order, because its path has replication priority. */
  hasSent(change: SequencedEntry): boolean {
    const lane = this.#laneOf(change.entry.path)
    return lane >= 0 && change.seq <= this.#sent[lane]! && this.#mayOvertake(change)
  }

  /** The highest sequence number of any high-priority change that the peer has acknowledged. */
  get reached(): number {
    return Math.max(0, ...this.#acknowledged)
  }

  /**
   * Returns a function from a high-priority path to the sequence number that the peer has acknowledged for it. The
   * function gives 0 for other paths, and ignores later acknowledgements.
   */
  get acknowledgedNow(): (path: string) => number {
    const acknowledged = this.#acknowledged
    return (path) => acknowledged[this.#laneOf(path)] ?? 0
  }

  #laneOf(path: string): number {
    return this.#keys.findIndex((key) => matches(key, path))
  }

  async #read(lane: number, after: number): Promise<LanePage> {
    const found = new Map<string, SequencedEntry>()
    const pageTo = (upTo: number): LanePage => ({ lane, changes: [...found.values()], upTo })
    let characters = 0
    let at = after
    for await (const { changes, upTo } of feedPages(this.#store, after, MAX_FRAME_ENTRIES)) {
      for (const change of changes) {
        if (this.#laneOf(change.entry.path) !== lane || !this.#mayOvertake(change)) continue
        found.set(change.entry.path, change)
        characters += sizeOf(change.entry)
        const isFull = found.size === MAX_FRAME_ENTRIES || characters > MAX_FRAME_CHARACTERS
        if (isFull) return pageTo(change.seq)
      }
      at = upTo
    }
    return pageTo(at)
  }
}
