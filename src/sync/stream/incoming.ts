import type { Entry } from '../../core/entry.ts'
import {
  type Checkpoint,
  type Merged,
  type Position,
  HIGH_WATERMARK,
  type Store,
} from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'

/**
 * Merges the stream of one peer's changes into this store. A checkpoint is written atomically with the changes that it
 * covers, so it never runs ahead of the data. A key under repair has no checkpoint until the repair is done.
 */
export class Incoming {
  readonly #store: Store
  readonly #peerId: string
  readonly #keys: readonly string[]
  /** This store's epoch when the link began. */
  readonly #ownEpoch: string
  readonly #at: Omit<Position, 'seq'>
  readonly #repairing: Set<string>
  /** The last position received. */
  #received: number
  /** The last position merged durably, with its checkpoints. */
  #merged: number
  /** The peer's high watermark: its highest sequence number seen. */
  #seen: number
  /** Entries that arrived while a merge is under way; the next merge takes them together. */
  #waiting: Entry[] = []
  /**
   * Functions that find the waiting entries that may undo a delete. They run just before the merge, since GC horizons
   * may rise until then.
   */
  #doubted: (() => readonly string[])[] = []
  #merging: Promise<Merged | undefined> = Promise.resolve(undefined)
  #next: Promise<Merged | undefined> | undefined

  /**
   * @param at the peer's epoch and run
   * @param ownEpoch this store's epoch when the link began
   * @param start the first position of the stream
   * @param repairing the shared keys that can't resume
   */
  constructor(
    store: Store,
    peerId: string,
    keys: readonly string[],
    stream: {
      at: Omit<Position, 'seq'>
      ownEpoch: string
      start: number
      repairing: Iterable<string>
    },
  ) {
    this.#store = store
    this.#peerId = peerId
    this.#keys = keys
    this.#ownEpoch = stream.ownEpoch
    this.#at = stream.at
    this.#repairing = new Set(stream.repairing)
    this.#received = stream.start
    this.#merged = stream.start
    this.#seen = stream.start
  }

  get merged(): number {
    return this.#merged
  }

  get repairing(): ReadonlySet<string> {
    return this.#repairing
  }

  /**
   * Raises the peer's high watermark, and returns it for saving. The watermark reveals a peer's rollback that loses
   * repaired entries. No checkpoint covers those entries, and no stream would send them back.
   */
  saw(seq: number): Checkpoint {
    this.#seen = Math.max(this.#seen, seq)
    return this.#checkpoint(HIGH_WATERMARK, this.#seen)
  }

  /** True if the frame continues the stream without a gap. */
  follows({ since, upTo }: Changes): boolean {
    return since === this.#received && upTo >= since
  }

  /**
   * Merges a frame, possibly together with others; resolves to the joint result once it is durable.
   * @param doubted finds the paths of entries that may undo a delete
   */
  merge(
    entries: readonly Entry[],
    { upTo, reached = upTo }: Pick<Changes, 'upTo' | 'reached'>,
    doubted: () => readonly string[],
  ): Promise<Merged | undefined> {
    this.#received = upTo
    // Saved with the merge, so that a rollback of the peer to before these changes is detected.
    this.#seen = Math.max(this.#seen, reached)
    this.#waiting.push(...entries)
    this.#doubted.push(doubted)
    this.#next ??= this.#mergeAfter(this.#merging)
    return this.#next
  }

  /**
   * Merges the waiting entries after the previous merge. After a failure no later merge runs, since its checkpoint
   * would cover the lost changes.
   */
  async #mergeAfter(before: Promise<unknown>): Promise<Merged | undefined> {
    await before
    this.#merging = this.#next!
    this.#next = undefined
    const entries = this.#waiting
    const upTo = this.#received
    const doubted = new Set(this.#doubted.flatMap((paths) => paths()))
    this.#waiting = []
    this.#doubted = []
    const checkpoints = this.#checkpoints(upTo)
    // Save the checkpoint before acknowledging: a checkpoint below an acknowledgement means a rollback.
    const merged =
      entries.length > 0
        ? await this.#store.merge(entries, { peer: this.#peerId, checkpoints, doubted })
        : await this.#store.saveCheckpoints(checkpoints).then(() => undefined)
    this.#merged = upTo
    return merged
  }

  /** Resolves once the merges of all received frames have finished or failed. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#next ?? this.#merging])
  }

  /** Starts checkpointing a key after its repair. */
  async repaired(key: string): Promise<void> {
    this.#repairing.delete(key)
    await this.#store.saveCheckpoints(this.#checkpoints(this.#merged))
  }

  #checkpoints(seq: number): Checkpoint[] {
    const covered = this.#keys.filter((key) => !this.#repairing.has(key))
    return [...covered.map((key) => this.#checkpoint(key, seq)), this.saw(seq)]
  }

  #checkpoint(key: string, seq: number): Checkpoint {
    const position = { ...this.#at, seq }
    return { peer: this.#peerId, key, position, ownEpoch: this.#ownEpoch }
  }
}
