import type { SequencedEntry } from '../../store/store.ts'

export interface PostponedVersion {
  readonly path: string
  readonly seq: number
}

/** The most large entries that replication may postpone to send later changes first. At the limit, it waits. */
const MAX_POSTPONED = 1000

const NOTHING: ReadonlyMap<string, number> = new Map()

/**
 * Large entries that a replication stream sends in parts, while later changes overtake them. The stream's checkpoint
 * does not advance until these entries are sent, so a broken connection loses none of them.
 */
export class PostponedEntries {
  /** The sequence number of each large entry that still waits to be sent, by path. */
  readonly #unsent = new Map<string, number>()
  /** The sequence number of each path's postponed version, until the peer acknowledges it or a later one. */
  readonly #unacknowledged = new Map<string, number>()

  /** True if no large entry is waiting to be sent. The replication checkpoint may advance only while this holds. */
  get isEmpty(): boolean {
    return this.#unsent.size === 0
  }

  get isFull(): boolean {
    return this.#unsent.size >= MAX_POSTPONED
  }

  add(path: string, seq: number): void {
    this.#unsent.set(path, seq)
    this.#unacknowledged.set(path, seq)
  }

  /** Removes `path` from the queue of postponed sends. Called when a newer version replaces the queued one. */
  replaced(path: string): void {
    this.#unsent.delete(path)
  }

  get next(): readonly [path: string, seq: number] | undefined {
    return this.#unsent.entries().next().value
  }

  isDue(path: string): boolean {
    return this.#unsent.has(path)
  }

  /** Removes a version from the queue once it is sent or superseded. A newer version of the path stays queued. */
  drop(path: string, seq: number): void {
    if (this.#unsent.get(path) === seq) this.#unsent.delete(path)
  }

  /**
   * Selects the `versions` of paths whose earlier change was postponed. When the peer acknowledges such a
   * version, the earlier change counts as acknowledged too.
   */
  outstandingAmong(versions: readonly SequencedEntry[]): PostponedVersion[] {
    if (this.#unacknowledged.size === 0) return []
    return versions.flatMap(({ entry: { path }, seq }) =>
      this.#lacksUpTo(path, seq) ? { path, seq } : [],
    )
  }

  /** Records that the peer has acknowledged these postponed versions. Newer versions stay unacknowledged. */
  acknowledged(versions: readonly PostponedVersion[]): void {
    for (const { path, seq } of versions)
      if (this.#lacksUpTo(path, seq)) this.#unacknowledged.delete(path)
  }

  get unacknowledgedNow(): ReadonlyMap<string, number> {
    return this.#unacknowledged.size === 0 ? NOTHING : new Map(this.#unacknowledged)
  }

  /** True if the peer has yet to acknowledge a delayed change of `path` with a sequence number up to `seq`. */
  #lacksUpTo(path: string, seq: number): boolean {
    const outstanding = this.#unacknowledged.get(path)
    return outstanding !== undefined && outstanding <= seq
  }

  /** True if the peer has yet to acknowledge a postponed version of `path` with a sequence number ≥ `seq`. */
  lacks(path: string, seq: number): boolean {
    const outstanding = this.#unacknowledged.get(path)
    return outstanding !== undefined && outstanding >= seq
  }
}
