import { DEFAULT_MAX_CLOCK_DRIFT_MS, HybridClock } from '../../../core/hlc.ts'
import type { Hello } from '../../../core/protocol/greeting.ts'
import { renamedClient } from '../../../core/write-base.ts'
import type { PendingWrite, RefusedWrite } from '../../writes.ts'
import { partsOf } from '../parts.ts'
import type { Platform } from '../../platform.ts'
import type { ClientRecord } from '../storage/schema.ts'

export type InheritedClock = Pick<ClientRecord, 'mark' | 'offset'>

/** Issues timestamps for a client's writes. Uses the device's clock plus its last known offset from the server. */
export class Timestamps {
  #maxDriftMs = DEFAULT_MAX_CLOCK_DRIFT_MS
  #highestTimestampRead = 0n
  /** The offset in nanoseconds to add to this device's monotonic clock to get the server's time. */
  #nodeTimeAtZero = 0n
  #node = ''
  /** True if the last measurement found the node's time set back. A step ahead looks like the device's sleep. */
  #wasSetBack = false
  readonly #platform: Platform

  constructor(platform: Platform) {
    this.#platform = platform
  }

  observe(timestamp: bigint): void {
    if (timestamp > this.#highestTimestampRead) this.#highestTimestampRead = timestamp
  }

  /** Records the server's time from the handshake. Returns that time minus the device's time, in nanoseconds. */
  syncWith({ node, time, maxClockDriftMs }: Hello): bigint {
    // A timestamp from a fast clock would hide all timestamps that are read from now on.
    if (Number(this.#highestTimestampRead - time) > maxClockDriftMs * 1e6)
      this.#highestTimestampRead = 0n
    this.#maxDriftMs = maxClockDriftMs
    const atZero = time - ticks(this.#platform)
    this.#wasSetBack = this.#nodeTimeAtZero - atZero > maxClockDriftMs * 1e6
    this.#nodeTimeAtZero = atZero
    this.#node = node
    return time - wallClock(this.#platform)
  }

  /** Reads the node's time, by the offset of the last connection. */
  readTime(offset: bigint): bigint {
    return this.#time(offset)
  }

  mint(record: ClientRecord): bigint {
    return this.#clock(record).next()
  }

  /**
   * Adopts a new offset from the node's clock, and gives new timestamps to the queued writes that are now too far
   * ahead. They keep their order. If the device's clock has run ahead, they move back by as much: dated now, Monday's
   * write would beat Tuesday's. If the node's clock was the fast one, they move back only to the present, since the
   * versions that they replace were dated by that clock too. That node may have accepted a write already, so each write
   * records how far it moved.
   *
   * Such a node also treats all lower timestamps of this client id as duplicates. So the client continues under a new
   * id.
   * @param refused no write gets one of their timestamps, or it would replace that row
   */
  corrected(
    before: ClientRecord,
    queued: readonly PendingWrite[],
    offset: bigint,
    refused: readonly RefusedWrite[] = [],
  ): [ClientRecord, readonly PendingWrite[]] {
    const record = { ...before, offset }
    if (offset > this.#maxDriftMs * 1e6) record.fastNode = this.#node
    else delete record.fastNode
    const writes = this.withStep(queued, before.offset, offset)
    const judge = this.#clock({ ...record, mark: 0n })
    const valid = writes.filter(({ stamp }) => !judge.isAhead(stamp))
    if (valid.length === writes.length && !judge.isAhead(record.mark)) return [record, writes]
    const renamed = renamedClient(record.client, this.#platform.randomHex(32))
    const clock = this.#clock({ ...record, mark: valid.at(-1)?.stamp ?? 0n })
    clock.observe(record.delivered)
    clock.observe(record.mark)
    const gained = gainBetween(before, record, this.#node)
    const taken = new Set(refused.flatMap(({ write }) => partsOf(write)).map(({ stamp }) => stamp))
    const timestamped = writes.slice(valid.length).map((write): PendingWrite => {
      const [made, now] = [write.stamp - gained, clock.time()]
      // The first part of a batch gets that time, and the others the timestamps after it.
      clock.raise((made < now ? made : now) - 1n)
      do clock.raise(clock.mark + BigInt(partsOf(write).length))
      while (partsOf({ ...write, stamp: clock.mark }).some(({ stamp }) => taken.has(stamp)))
      const stamp = clock.mark
      return { ...write, stamp, setBack: (write.setBack ?? 0n) + write.stamp - stamp }
    })
    // Each write keeps the name of its outbox, by which nodes know whether they have it.
    const { client } = record
    const named = [
      ...valid.map((write) => ({ client, outbox: client, ...write })),
      ...timestamped.map((write) => ({ outbox: client, ...write, client: renamed })),
    ]
    return [{ ...record, client: renamed, delivered: 0n, mark: clock.mark }, named]
  }

  /** Notes a change of the offset in the waiting writes. They keep their timestamps, by which nodes know a repeat. */
  withStep(writes: readonly PendingWrite[], from: bigint, to: bigint): readonly PendingWrite[] {
    const byMs = Number((to - from) / 1_000_000n)
    const hasChanged = Math.abs(byMs) > this.#maxDriftMs
    // The offset hides a step of both clocks, as on the node's own machine. Such a step is reported as unknown.
    if (!hasChanged && !this.#wasSetBack) return writes
    // A node that moves away from the device's clock has more likely gone wrong than been corrected.
    return writes.map(({ stepMs = 0, ...write }) => ({
      ...write,
      stepMs: hasChanged && stepMs !== null && to * to < from * from ? stepMs + byMs : null,
    }))
  }

  #clock({ mark, offset }: ClientRecord): HybridClock {
    const clock = new HybridClock(() => this.#time(offset), mark, this.#maxDriftMs)
    clock.observe(this.#highestTimestampRead)
    return clock
  }

  /** Estimates the node's time, even if the device's clock was set back since connecting. */
  #time(offset: bigint): bigint {
    const byClock = wallClock(this.#platform) + offset
    const byTicks = this.#nodeTimeAtZero + ticks(this.#platform)
    return byClock > byTicks ? byClock : byTicks
  }
}

/**
 * Returns how far to set back the writes that are ahead. At another node, that includes the error of the last node's
 * clock: it may have accepted a write already, and a second copy that is dated later would erase the writes in between.
 */
function gainBetween(before: ClientRecord, after: ClientRecord, node: string): bigint {
  const { fastNode = node } = before
  return fastNode === node ? leadOf(after) - leadOf(before) : before.offset - after.offset
}

/** Returns how far the device's clock is ahead of the node's, in nanoseconds; 0 if it is behind. */
function leadOf({ offset }: ClientRecord): bigint {
  return offset < 0n ? -offset : 0n
}

/**
 * Returns a copy of a node's greeting whose `time` is a getter for the node's estimated current time. Sends one ping to
 * correct the estimate for network latency.
 * @param ping asks the node for its time
 */
export async function withLiveClock(
  platform: Platform,
  hello: Hello,
  ping: () => Promise<bigint>,
): Promise<Hello> {
  const asked = ticks(platform)
  // This estimate lags by the hello's latency.
  let origin = hello.time - asked
  try {
    const answer = await ping()
    const way = (ticks(platform) - asked) / 2n
    origin = answer - way - asked
  } catch {
    // The connection is lost; the next one measures again.
  }
  return {
    ...hello,
    get time() {
      return origin + ticks(platform)
    },
  }
}

function wallClock({ nowMs }: Platform): bigint {
  return BigInt(nowMs()) * 1_000_000n
}

/** Reads the monotonic clock in nanoseconds. */
function ticks({ monotonicMs }: Platform): bigint {
  return BigInt(Math.round(monotonicMs() * 1e6))
}
