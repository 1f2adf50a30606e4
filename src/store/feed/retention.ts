import { pack, readCount, readTuple, unpack } from '../../core/codec.ts'
import { nsToMs } from '../../core/env.ts'
import { RECORD } from '../records.ts'
import type { Store } from '../store.ts'

/** The number of times that the sequence number is recorded while a tombstone waits: hourly for a day. */
const STEPS = 24

/**
 * The share of `tombstoneTtlMs` that a tombstone may wait. The rest allows for a step, and for the collector's rounds.
 */
const TTL_SHARE = 0.9

/** Says that all changes up to `seq` had arrived by `timeMs`. */
type Arrival = readonly [seq: number, timeMs: number]

/** Makes tombstones wait for consumers from now on. Until then, nobody has a cursor that could miss one. */
export async function markFollowed(store: Store): Promise<void> {
  if (!(await isFollowed(store)))
    await store.saveNotes([{ name: RECORD.feedFollowed, value: pack(true) }])
}

async function isFollowed(store: Store): Promise<boolean> {
  return (await store.notes(RECORD.feedFollowed)).length > 0
}

/**
 * Decides how long tombstones are kept for consumers of the feed. Uses their arrival time, since the tombstones of
 * expiries and of late deliveries have old timestamps.
 */
export class FeedRetention {
  /** How often {@link noteArrivals} must be called at least. Infinite while no tombstone waits. */
  intervalMs = Infinity
  readonly #store: Store
  readonly #keepMs: number

  constructor(store: Store, keepMs: number, tombstoneTtlMs: number) {
    this.#store = store
    this.#keepMs = Math.min(keepMs, tombstoneTtlMs * TTL_SHARE)
  }

  /** Resolves to the sequence number after which all tombstones must be kept. */
  async keptAfter(): Promise<number> {
    if (this.#keepMs === 0) return Infinity
    // Take the number first: a consumer that begins meanwhile needs only later tombstones.
    const { seq } = this.#store
    if (!(await isFollowed(this.#store))) return seq
    return (await this.#arrivals()).findLast((each) => this.#isOver(each))?.[0] ?? 0
  }

  /** Saves how far the feed has come, once in each step. An idle store is not written to. */
  async noteArrivals(): Promise<void> {
    const store = this.#store
    if (this.#keepMs === 0 || !(await isFollowed(store))) return
    const stepMs = this.#keepMs / STEPS
    this.intervalMs = stepMs / 2
    const saved = await this.#arrivals()
    const nowMs = this.#nowMs()
    // After the clock was put back, a time in the future would keep its tombstones for too long.
    const past = saved.filter(([, timeMs]) => timeMs <= nowMs)
    const [seq, timeMs] = past.at(-1) ?? [0, -Infinity]
    if (past.length === saved.length && (seq === store.seq || nowMs - timeMs < stepMs)) return
    const needed = past.slice(
      Math.max(
        0,
        past.findLastIndex((each) => this.#isOver(each)),
      ),
    )
    await store.saveNotes([
      { name: RECORD.feedArrivals, value: pack([...needed, [store.seq, nowMs]]) },
    ])
  }

  #isOver([, timeMs]: Arrival): boolean {
    return timeMs + this.#keepMs <= this.#nowMs()
  }

  #nowMs(): number {
    return nsToMs(this.#store.time())
  }

  async #arrivals(): Promise<Arrival[]> {
    const [record] = await this.#store.notes(RECORD.feedArrivals)
    return readTuple(record ? unpack(record.value) : [], 'arrivals').map((arrival) => {
      const [seq, timeMs] = readTuple(arrival, 'arrival')
      return [readCount(seq, 'sequence'), readCount(timeMs, 'time')]
    })
  }
}
