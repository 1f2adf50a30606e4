import type { SequencedEntry } from '../../store/store.ts'

export interface PostponedVersion {
  readonly path: string
  readonly seq: number
}

/** Limit on large entries set aside while later changes are sent first. At the limit, replication waits. */
const MAX_POSTPONED = 1000

const NOTHING: ReadonlyMap<string, number> = new Map()

/**
 * Large entries that a replication stream sends in parts, while later changes overtake them. The stream's checkpoint
 * does not advance until these entries are sent, so a broken connection loses none of them.
 */
export class PostponedEntries {
  /** The sequence number of each large entry that still waits to be sent, by path. */
  readonly #unsent = new Map<string, number>()
  /**
   * Sequence numbers of the versions skipped as too large or unacceptable to the peer, by path. Each stays until the
   * peer acknowledges it.
   */
  readonly #unacknowledged = new Map<string, number>()

  /** True if no large entry is waiting to be sent. Only then may the replication stream's position advance. */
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

  /** Skips sending a version that the peer can't accept. The version's path stays unacknowledged. */
  skip(path: string, seq: number): void {
    this.#unsent.delete(path)
    this.#unacknowledged.set(path, seq)
  }

  /** Cancels the postponed sending of a path's version, since the change feed has a newer version of the path. */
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

  /** Selects the versions that make up for a skipped or postponed version of their path, once acknowledged. */
  outstandingAmong(versions: readonly SequencedEntry[]): PostponedVersion[] {
    if (this.#unacknowledged.size === 0) return []
    return versions.flatMap(({ entry: { path }, seq }) =>
      this.#lacksUpTo(path, seq) ? { path, seq } : [],
    )
  }

  /** Marks delayed versions as acknowledged by the peer. A newer delayed version of a path stays unacknowledged. */
  acknowledged(versions: readonly PostponedVersion[]): void {
    for (const { path, seq } of versions)
      if (this.#lacksUpTo(path, seq)) this.#unacknowledged.delete(path)
  }

  get unacknowledgedNow(): ReadonlyMap<string, number> {
    return this.#unacknowledged.size === 0 ? NOTHING : new Map(this.#unacknowledged)
  }

  /** True if the peer has yet to acknowledge a skipped version of the path with a sequence number up to `seq`. */
  #lacksUpTo(path: string, seq: number): boolean {
    const outstanding = this.#unacknowledged.get(path)
    return outstanding !== undefined && outstanding <= seq
  }

  /** True if the peer has yet to acknowledge a postponed version of `path` with sequence number `seq` or higher. */
  lacks(path: string, seq: number): boolean {
    const outstanding = this.#unacknowledged.get(path)
    return outstanding !== undefined && outstanding >= seq
  }
}
