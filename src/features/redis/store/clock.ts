import { HybridClock } from '../../../core/hlc.ts'

export interface Grant {
  readonly first: bigint
  readonly count: number
}

/**
 * Thrown when a group commit runs out of the timestamps reserved for it in Redis. The affected write is retried in the
 * next group commit.
 */
export class TimestampsExhausted extends Error {}

/**
 * The clock that issues the timestamps for one group commit. The first attempt to commit uses this server's own clock.
 * If another server has issued a higher timestamp, the retry uses timestamps reserved in Redis.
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
   * The commit's first timestamp, for Redis to check against those of other servers. Undefined if Redis has reserved
   * the timestamps, since they need no check then.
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
   * @throws TimestampsExhausted if the reserved ones are used up
   */
  override next(): bigint {
    const grant = this.#grant
    if (grant !== undefined && this.#issued >= grant.count) throw new TimestampsExhausted()
    const timestamp = grant === undefined ? this.#clock.next() : grant.first + BigInt(this.#issued)
    // Versions merged earlier in the group may be timestamped above the reserved range.
    if (timestamp <= this.#observed) throw new TimestampsExhausted()
    this.#issued++
    this.#first ??= timestamp
    return timestamp
  }

  override observe(timestamp: bigint): void {
    if (timestamp > this.#observed && !this.isAhead(timestamp)) this.#observed = timestamp
    this.#clock.observe(timestamp)
  }

  override horizon(): bigint {
    return this.#clock.horizon()
  }
}
