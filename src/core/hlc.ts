import { NS_PER_MS } from './env.ts'

/** Default limit on clock drift. An entry timestamped further in the future stays hidden until its time comes. */
export const DEFAULT_MAX_CLOCK_DRIFT_MS = 60_000

/**
 * A hybrid logical clock. Stamps are nanoseconds of wall time, but always above every stamp that
 * this node has minted, read or merged. So a write made after reading another wins over it,
 * whatever the wall clocks say.
 *
 * Stamps too far in the future are ignored, or one bad clock would drag all nodes along. The limit
 * counts from the wall clock, corrected by the offset to the leader or the peers. A node whose own
 * clock is off by more than the limit mints by the corrected time.
 *
 * After: Kulkarni et al., "Logical Physical Clocks" (2014).
 */
export class HybridClock {
  readonly #now: () => bigint
  readonly #maxDrift: bigint
  #last: bigint
  #correction = 0n
  /** The offset added to the wall clock: `#correction` if that exceeds the allowed clock drift, otherwise 0. */
  #applied = 0n

  /**
   * @param now wall clock in nanoseconds
   * @param mark the highest stamp known before a restart; 0 for a new node
   */
  constructor(now: () => bigint, mark: bigint, maxClockDriftMs = DEFAULT_MAX_CLOCK_DRIFT_MS) {
    this.#now = now
    this.#last = mark
    this.#maxDrift = BigInt(maxClockDriftMs) * NS_PER_MS
  }

  /** The highest stamp issued or observed so far. The store keeps it, so that stamps still rise after a restart. */
  get mark(): bigint {
    return this.#last
  }

  /** Wall time in nanoseconds. Corrected if this node's clock is known to be off by more than the allowed drift. */
  time(): bigint {
    return this.#now() + this.#applied
  }

  get applied(): bigint {
    return this.#applied
  }

  isBeyondDrift(difference: bigint): boolean {
    return difference > this.#maxDrift || -difference > this.#maxDrift
  }

  next(): bigint {
    const time = this.time()
    this.#last = time > this.#last ? time : this.#last + 1n
    return this.#last
  }

  /** Advances the clock past a timestamp that was read or replicated. Ignores timestamps beyond the drift limit. */
  observe(stamp: bigint): void {
    if (stamp > this.#last && !this.isAhead(stamp)) this.#last = stamp
  }

  /** True if the stamp is further in the future than clocks may drift. */
  isAhead(stamp: bigint): boolean {
    return stamp > this.horizon()
  }

  /** Returns the highest acceptable timestamp: wall time, plus the offset to the peers' clocks and allowed drift. */
  horizon(): bigint {
    return this.#now() + this.#correction + this.#maxDrift
  }

  /** Sets the clock correction: the reference time (the leader's, or the peers' median) minus the local time. */
  correct(offset: bigint): void {
    this.#correction = offset
    this.#applied = this.isBeyondDrift(offset) ? offset : 0n
  }

  /** Lowers the clock's high-water mark, after timestamps from a fast clock have been corrected. */
  lower(mark: bigint): void {
    if (mark < this.#last) this.#last = mark
  }

  /** Raises the clock's highest issued timestamp to `mark`. Undoes `lower` if a timestamp correction fails. */
  raise(mark: bigint): void {
    if (mark > this.#last) this.#last = mark
  }
}
