import { pack, readCount, readStamp, readText, readTuple, unpack } from '../../core/codec.ts'
import { elapsedMs, type Env, NS_PER_MS } from '../../core/env.ts'
import type { HybridClock } from '../../core/hlc.ts'
import type { Engine, EngineOp } from '../engine.ts'
import { momentKey, prefixRange } from '../layout.ts'

/** Initial uncertainty of the time of a write. */
const STEP_MS = 1000

/** The most moments that are remembered; with more, every second one goes, and fewer are taken. */
const MAX_MOMENTS = 4096

/** A time at which versions were written, in this run or an earlier one. */
export interface Moment {
  /** Sequence number of the first write made at this time. */
  readonly seq: number
  readonly monotonicMs: number
  /** Reading of the clock that stamps are made by. */
  readonly time: bigint
}

/** Times that earlier runs noted since the machine started, oldest first. */
export async function readMoments(engine: Engine, env: Env): Promise<Moment[]> {
  const boot = env.uptime?.()?.boot
  const moments: Moment[] = []
  for await (const chunk of engine.scan(prefixRange('p'))) {
    for (const [key, value] of chunk) {
      const [seq, of, ms, time] = readTuple(unpack(value), 'moment')
      if (readText(of, 'boot') !== boot) continue
      const monotonicMs = readCount(ms, 'uptime')
      moments.push({ seq: readCount(seq, key), monotonicMs, time: readStamp(time, 'time') })
    }
  }
  return moments
}

/**
 * Times of local writes by the machine's uptime. Once the right time is known, they give each write its true stamp. Without
 * an uptime they cover only the present run.
 */
export class WriteTimes {
  readonly #env: Env
  readonly #clock: HybridClock
  #moments: Moment[]
  #stepMs = STEP_MS
  #unsaved: EngineOp[] = []

  /** @param earlier those of earlier runs */
  constructor(env: Env, clock: HybridClock, earlier: readonly Moment[]) {
    this.#env = env
    this.#clock = clock
    this.#moments = [...earlier]
  }

  /** Times that have yet to be saved, for the next step. */
  takeUnsaved(): readonly EngineOp[] {
    const unsaved = this.#unsaved
    this.#unsaved = []
    return unsaved
  }

  /** Versions are about to be numbered from `seq` on. */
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
    this.#save({ seq, monotonicMs, time })
    if (this.#moments.length <= MAX_MOMENTS) return
    this.#forget(this.#moments.filter((_moment, at) => at % 2 === 1))
    this.#moments = this.#moments.filter((_moment, at) => at % 2 === 0)
    this.#stepMs *= 2
  }

  #save({ seq, monotonicMs, time }: Moment): void {
    const boot = this.#env.uptime?.()?.boot
    if (boot === undefined) return
    const value = pack([seq, boot, Math.floor(monotonicMs), time])
    this.#unsaved.push({ key: momentKey(seq), value })
  }

  #forget(moments: readonly Moment[]): void {
    this.#unsaved.push(...moments.map(({ seq }) => ({ key: momentKey(seq) })))
  }

  #elapsedMs(): number {
    return this.#env.uptime?.()?.ms ?? elapsedMs(this.#env)
  }

  /** True if something was written by a clock that is now known to have been wrong. */
  get anyWrong(): boolean {
    return this.#moments.some((moment) => this.#isWrong(moment))
  }

  /**
   * The stamp that a version should have had; undefined if its stamp is as good as clocks are, or if it is not known when
   * it was written.
   */
  rightStamp(seq: number, stamp: bigint): bigint | undefined {
    const moment = this.#momentOf(seq)
    if (moment === undefined || !this.#isWrong(moment)) return undefined
    const right = this.#rightTime(moment)
    const after = stamp - moment.time
    // Stamps that had to be above others say nothing of when they were made.
    const isByClock = after >= 0n && after <= BigInt(this.#stepMs) * NS_PER_MS
    return right + (isByClock ? after : BigInt(seq - moment.seq))
  }

  /** Forgets all times after a restamp. */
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
