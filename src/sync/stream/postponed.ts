import type { SequencedEntry } from '../../store/store.ts'

export interface PostponedVersion {
  readonly path: string
  readonly seq: number
}

/** Limit on the large entries that later changes may overtake. At the limit, the stream waits. */
const MAX_POSTPONED = 1000

const NOTHING: ReadonlyMap<string, number> = new Map()

/**
 * Large entries postponed by a stream. They are sent in parts while later changes overtake them. The stream's position
 * does not advance until they are sent, so a broken link loses none.
 */
export class PostponedEntries {
  /** Sequence numbers of the unsent large versions, by path. */
  readonly #unsent = new Map<string, number>()
  /**
   * The sequence numbers of large or unsendable versions that the stream passed over, by path, until they are
   * acknowledged.
   */
  readonly #unacknowledged = new Map<string, number>()

  /** True if no large entry waits to be sent, so the stream's position may advance. */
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

  /** Skips a version that the peer can't accept. */
  skip(path: string, seq: number): void {
    this.#unsent.delete(path)
    this.#unacknowledged.set(path, seq)
  }

  /** Cancels a postponed version, since the feed has a newer one. */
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

  /** Selects the versions whose acknowledgement will also cover a skipped or postponed version of the same path. */
  outstandingAmong(versions: readonly SequencedEntry[]): PostponedVersion[] {
    if (this.#unacknowledged.size === 0) return []
    return versions.flatMap(({ entry: { path }, seq }) =>
      this.#lacksUpTo(path, seq) ? { path, seq } : [],
    )
  }

  /** Records acknowledged versions. A newer postponed version of the same path stays unacknowledged. */
  acknowledged(versions: readonly PostponedVersion[]): void {
    for (const { path, seq } of versions)
      if (this.#lacksUpTo(path, seq)) this.#unacknowledged.delete(path)
  }

  get unacknowledgedNow(): ReadonlyMap<string, number> {
    return this.#unacknowledged.size === 0 ? NOTHING : new Map(this.#unacknowledged)
  }

  /** True if the path's unacknowledged version is at or before `seq`. */
  #lacksUpTo(path: string, seq: number): boolean {
    const outstanding = this.#unacknowledged.get(path)
    return outstanding !== undefined && outstanding <= seq
  }

  /** True if the path's unacknowledged version is at or after `seq`. */
  lacks(path: string, seq: number): boolean {
    const outstanding = this.#unacknowledged.get(path)
    return outstanding !== undefined && outstanding >= seq
  }
}
