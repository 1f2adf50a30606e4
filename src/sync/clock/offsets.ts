import { firstWhere } from '../../core/binary-search.ts'

/** Clock offsets of the peers, theirs minus ours, in nanoseconds. */
export class ClockOffsets {
  readonly #offsets = new Map<string, bigint>()
  /** The clock offsets in ascending order, including 0 for this node. Sorted, since every ping needs the median. */
  readonly #sorted = [0n]
  #leader: string | undefined

  note(nodeId: string, offset: bigint, leads: boolean): void {
    const before = this.#offsets.get(nodeId)
    if (before !== undefined) this.#sorted.splice(this.#indexOf(before), 1)
    this.#sorted.splice(this.#indexOf(offset), 0, offset)
    this.#offsets.set(nodeId, offset)
    if (leads) this.#leader = nodeId
  }

  /** Adds `by` to every peer's measured clock offset, to compensate for a jump of the local clock. */
  shift(by: bigint): void {
    if (by === 0n) return
    for (const [nodeId, offset] of this.#offsets) this.#offsets.set(nodeId, offset + by)
    const sorted = [0n, ...this.#offsets.values()].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0))
    this.#sorted.splice(0, this.#sorted.length, ...sorted)
  }

  /**
   * Computes the correction for the local clock: the offset of the leader's clock, if known. Otherwise uses the median
   * offset of all clocks, counting this node's as 0, so that a single bad clock is ignored.
   */
  correction(): bigint {
    const leader = this.#leader === undefined ? undefined : this.#offsets.get(this.#leader)
    if (leader !== undefined) return leader
    const sorted = this.#sorted
    const upper = sorted[Math.floor(sorted.length / 2)]!
    const lower = sorted[Math.floor((sorted.length - 1) / 2)]!
    // With two middle values, take the one nearer to the local clock.
    return magnitude(lower) <= magnitude(upper) ? lower : upper
  }

  #indexOf(offset: bigint): number {
    return firstWhere(this.#sorted.length, (at) => this.#sorted[at]! >= offset)
  }
}

function magnitude(value: bigint): bigint {
  return value < 0n ? -value : value
}
