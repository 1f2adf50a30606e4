import { HybridClock } from '../../../core/hlc.ts'

export interface Grant {
  readonly first: bigint
  readonly count: number
}

/**
 * Thrown when a commit has used up the timestamps that it reserved in Redis. The request is retried
 * in the next commit.
 */
export class StampsExhausted extends Error {}

/**
 * Issues the timestamps of one commit. The first attempt uses this server's clock. If another server has issued a
 * higher timestamp, the commit is retried with timestamps reserved in Redis.
 */
export class GroupClock extends HybridClock {
  readonly #clock: HybridClock
  readonly #grant: Grant | undefined
  #first: bigint | undefined
  #observed = 0n
  #issued = 0

  constructor(clock: HybridClock, grant: Grant | undefined) {
    super(() => clock.time(), 0n)
    this.#clock = clock
    this.#grant = grant
  }

  /**
   * The first timestamp that this clock issued, for Redis to check against other servers' timestamps. Undefined if the
   * timestamps were reserved in Redis beforehand, and so need no check.
   */
  get first(): bigint | undefined {
    return this.#grant === undefined ? this.#first : undefined
  }

  get issued(): number {
    return this.#issued
  }

  override get mark(): bigint {
    return this.#clock.mark
  }

  override time(): bigint {
    return this.#clock.time()
  }

  /**
   * Issues the next timestamp.
   * @throws StampsExhausted if the reserved ones are used up
   */
  override next(): bigint {
    const grant = this.#grant
    if (grant !== undefined && this.#issued >= grant.count) throw new StampsExhausted()
    const stamp = grant === undefined ? this.#clock.next() : grant.first + BigInt(this.#issued)
    // Versions merged earlier in the group may be stamped above the reserved range.
    if (stamp <= this.#observed) throw new StampsExhausted()
    this.#issued++
    this.#first ??= stamp
    return stamp
  }

  override observe(stamp: bigint): void {
    if (stamp > this.#observed && !this.isAhead(stamp)) this.#observed = stamp
    this.#clock.observe(stamp)
  }

  override horizon(): bigint {
    return this.#clock.horizon()
  }
}
