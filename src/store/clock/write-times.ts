import { pack, readCount, readStamp, readTuple, unpack } from '../../core/codec.ts'
import { elapsedMs, type Env, NS_PER_MS } from '../../core/env.ts'
import type { HybridClock } from '../../core/hlc.ts'
import type { EngineItem, EngineOp } from '../engine.ts'
import { momentKey } from '../layout.ts'

/** The initial interval between clock samples. Writes within one interval share a sample. */
const STEP_MS = 1000

/** Maximum number of clock samples. Above the limit, every second sample is dropped and the sampling rate halves. */
const MAX_MOMENTS = 4096

/** A reading of both the monotonic clock and the wall clock, taken when a local write was made. */
interface Moment {
  /**
   * The sequence number of the first write that this clock sample covers. It covers all writes up to the next sample.
   */
  readonly seq: number
  readonly monotonicMs: number
  /** Wall time in nanoseconds, from the clock that timestamps writes. */
  readonly time: bigint
}

/**
 * Records the machine's uptime at local writes, so that their timestamps can be recomputed after a clock correction. If
 * uptime is unavailable, only writes since the process started are covered.
 */
export class WriteTimes {
  readonly #env: Env
  readonly #clock: HybridClock
  #moments: Moment[] = []
  #stepMs = STEP_MS
  readonly #unsaved: EngineOp[] = []

  /**
   * Loads the saved clock samples. Those from before the machine's last boot are deleted, since uptime has restarted.
   */
  constructor(env: Env, clock: HybridClock, saved: readonly EngineItem[]) {
    this.#env = env
    this.#clock = clock
    const boot = env.uptime?.()?.boot
    for (const [key, value] of saved) {
      const [first, of, ms, time] = readTuple(unpack(value), 'moment')
      const [seq, monotonicMs] = [readCount(first, key), readCount(ms, 'uptime')]
      if (of === boot) this.#moments.push({ seq, monotonicMs, time: readStamp(time, 'time') })
      else this.#unsaved.push({ key })
    }
  }

  takeUnsaved(): readonly EngineOp[] {
    return this.#unsaved.splice(0)
  }

  /** Samples uptime and wall time for the writes from sequence number `seq` on. Skips a redundant sample. */
  note(seq: number): void {
    const monotonicMs = this.#elapsedMs()
    const time = this.#clock.time()
    const last = this.#moments.at(-1)
    if (last !== undefined) {
      const passedMs = monotonicMs - last.monotonicMs
      const shownMs = Number((time - last.time) / NS_PER_MS)
      if (passedMs < this.#stepMs && Math.abs(shownMs - passedMs) < STEP_MS) return
    }
    this.#moments.push({ seq, monotonicMs, time })
    const boot = this.#env.uptime?.()?.boot
    if (boot !== undefined) {
      const value = pack([seq, boot, Math.floor(monotonicMs), time])
      this.#unsaved.push({ key: momentKey(seq), value })
    }
    if (this.#moments.length <= MAX_MOMENTS) return
    this.#forget(this.#moments.filter((_moment, at) => at % 2 === 1))
    this.#moments = this.#moments.filter((_moment, at) => at % 2 === 0)
    this.#stepMs *= 2
  }

  #forget(moments: readonly Moment[]): void {
    this.#unsaved.push(...moments.map(({ seq }) => ({ key: momentKey(seq) })))
  }

  #elapsedMs(): number {
    return this.#env.uptime?.()?.ms ?? elapsedMs(this.#env)
  }

  /** True if any local write got its timestamp from a clock now known to have been wrong. */
  get anyWrong(): boolean {
    return this.#moments.some((moment) => this.#isWrong(moment))
  }

  /**
   * Corrects a timestamp issued by a wrong clock. Returns undefined if the clock was within the allowed drift, or the
   * time of the write is unknown.
   */
  rightStamp(seq: number, stamp: bigint): bigint | undefined {
    const moment = this.#momentOf(seq)
    if (moment === undefined || !this.#isWrong(moment)) return undefined
    const right = this.#rightTime(moment)
    const after = stamp - moment.time
    // A stamp that was raised above another one does not show the time of its write, so only the order is kept.
    const isByClock = after >= 0n && after <= BigInt(this.#stepMs) * NS_PER_MS
    return right + (isByClock ? after : BigInt(seq - moment.seq))
  }

  /** Discards all clock samples, after timestamps have been corrected. */
  clear(): void {
    this.#forget(this.#moments)
    this.#moments = []
  }

  #momentOf(seq: number): Moment | undefined {
    let [low, high] = [0, this.#moments.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#moments[middle]!.seq <= seq) low = middle + 1
      else high = middle
    }
    return this.#moments[low - 1]
  }

  #rightTime({ monotonicMs }: Moment): bigint {
    const passedMs = this.#elapsedMs() - monotonicMs
    return this.#clock.time() - BigInt(Math.floor(passedMs)) * NS_PER_MS
  }

  #isWrong(moment: Moment): boolean {
    return this.#clock.isBeyondDrift(this.#rightTime(moment) - moment.time)
  }
}
