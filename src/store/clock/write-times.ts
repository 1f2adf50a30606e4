import { firstWhere } from '../../core/binary-search.ts'
import { pack, readCount, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import { compare } from '../../core/entry.ts'
import { elapsedMs, type Env, NS_PER_MS, nsToMs } from '../../core/env.ts'
import type { HybridClock } from '../../core/hlc.ts'
import { FRESH_NS } from '../../core/merge/merge.ts'
import type { WrongPeriod } from '../commit/corrections.ts'
import type { EngineItem, EngineOp } from '../engine.ts'
import { clockSampleKey } from '../layout.ts'

/** The initial interval between clock samples. Writes within one interval share a sample. */
const STEP_MS = 1000

/** Maximum number of clock samples. Above the limit, every second sample is dropped and the sampling rate halves. */
const MAX_SAMPLES = 4096

/** A reading of both the monotonic clock and the wall clock, taken when a local write was made. */
interface ClockSample {
  /** The sequence number of the first write that this clock sample covers. */
  readonly seq: number
  readonly monotonicMs: number
  /** Wall time in nanoseconds, from the clock that timestamps writes. */
  readonly time: bigint
}

/** The times that a wrong clock showed at the commits, to within a few seconds. */
export interface WrongTimes {
  include(timestamp: bigint): boolean
  areAfter(timestamp: bigint): boolean
}

/**
 * Records the machine's uptime at local writes, so that their timestamps can be recomputed after a clock correction. If
 * uptime is unavailable, only writes since the process started are covered.
 */
export class WriteTimes {
  readonly #env: Env
  readonly #clock: HybridClock
  #samples: ClockSample[] = []
  /**
   * The samples whose wall clock was furthest behind and furthest ahead of the uptime. If any is wrong, one of these
   * is.
   */
  #extremes: ClockSample[] = []
  /** The clocks at the last correction, which the timestamps of all writes with discarded samples follow. */
  #corrected: ClockSample | undefined
  #stepMs = STEP_MS
  readonly #unsaved: EngineOp[] = []

  /** Loads the saved clock samples. Deletes those from before the last boot, since the uptime has restarted. */
  constructor(env: Env, clock: HybridClock, saved: readonly EngineItem[]) {
    this.#env = env
    this.#clock = clock
    const boot = env.uptime?.()?.boot
    for (const [key, value] of saved) {
      const [first, of, ms, time] = readTuple(unpack(value), 'sample')
      const [seq, monotonicMs] = [readCount(first, key), readCount(ms, 'uptime')]
      if (of === boot) this.#samples.push({ seq, monotonicMs, time: readTimestamp(time, 'time') })
      else this.#unsaved.push({ key })
    }
    this.#extremes = extremesOf(this.#samples)
  }

  takeUnsaved(): readonly EngineOp[] {
    return this.#unsaved.splice(0)
  }

  /** Samples uptime and wall time for the writes from sequence number `seq` on. Skips a redundant sample. */
  note(seq: number): void {
    const monotonicMs = this.#elapsedMs()
    const time = this.#clock.time()
    const last = this.#samples.at(-1)
    if (last !== undefined) {
      const passedMs = monotonicMs - last.monotonicMs
      const shownMs = nsToMs(time - last.time)
      if (passedMs < this.#stepMs && Math.abs(shownMs - passedMs) < STEP_MS) return
    }
    const sample = { seq, monotonicMs, time }
    this.#samples.push(sample)
    this.#extremes = extremesOf([...this.#extremes, sample])
    const boot = this.#env.uptime?.()?.boot
    if (boot !== undefined) {
      const value = pack([seq, boot, Math.floor(monotonicMs), time])
      this.#unsaved.push({ key: clockSampleKey(seq), value })
    }
    if (this.#samples.length <= MAX_SAMPLES) return
    this.#forget(this.#samples.filter((_sample, at) => at % 2 === 1))
    this.#samples = this.#samples.filter((_sample, at) => at % 2 === 0)
    this.#extremes = extremesOf(this.#samples)
    this.#stepMs *= 2
  }

  #forget(samples: readonly ClockSample[]): void {
    this.#unsaved.push(...samples.map(({ seq }) => ({ key: clockSampleKey(seq) })))
  }

  #elapsedMs(): number {
    return this.#env.uptime?.()?.ms ?? elapsedMs(this.#env)
  }

  /** True if any local write got its timestamp from a clock now known to have been wrong. */
  get anyWrong(): boolean {
    return this.#extremes.some((sample) => this.#isWrong(sample))
  }

  /** The sequence number of the first write under a wrong clock; infinite if there is none. */
  get firstWrongSeq(): number {
    return this.#samples.find((sample) => this.#isWrong(sample))?.seq ?? Infinity
  }

  /** Corrects the timestamp of a local write. Undefined if its clock was right, or the write has no sample. */
  correctedTimestamp(seq: number, timestamp: bigint): bigint | undefined {
    const sample = this.#sampleOf(seq)
    if (sample === undefined || !this.#isWrong(sample)) return undefined
    const right = this.#rightTime(sample)
    const after = timestamp - sample.time
    // A timestamp that was raised above another one does not show the time of its write, so only the order is kept.
    const isByClock = after >= 0n && after <= BigInt(this.#stepMs) * NS_PER_MS
    return right + (isByClock ? after : BigInt(seq - sample.seq))
  }

  /**
   * Corrects the timestamp of a device's write. A write that waited offline may have been dated before the clock went
   * wrong, so it is corrected only if it is dated after the real time of its delivery.
   */
  correctedDelivery(seq: number, timestamp: bigint): bigint | undefined {
    const sample = this.#sampleOf(seq)
    if (sample === undefined || !this.#isWrong(sample)) return undefined
    const [right, age] = [this.#rightTime(sample), sample.time - timestamp]
    if (age <= 0n) return this.correctedTimestamp(seq, timestamp)
    const wasAhead = timestamp > right && this.#clock.isBeyondDrift(timestamp - right)
    return age < FRESH_NS || wasAhead ? right - age : undefined
  }

  /** Returns the time of a write that was made after a fast clock was set right, and dated above that clock's writes. */
  timeAfterStep(seq: number): bigint | undefined {
    const sample = this.#sampleOf(seq)
    if (sample === undefined || !this.anyWrong) return undefined
    // Count from the first sample, which keeps the order with the writes of the same millisecond before the step.
    return this.#rightTime(sample) + BigInt(seq - this.#samples[0]!.seq)
  }

  /** Lists the periods of the wrong samples. Each reaches from the sample before, or the boot, to the sample after. */
  wrongPeriods(): WrongPeriod[] {
    if (!this.anyWrong) return []
    const periods: WrongPeriod[] = []
    for (const [at, sample] of this.#samples.entries()) {
      if (!this.#isWrong(sample)) continue
      const [before = this.#corrected, after] = [this.#samples[at - 1], this.#samples[at + 1]]
      const shift = this.#rightTime(sample) - sample.time
      const from = this.#rightTime(before ?? { monotonicMs: 0 }) - shift
      const to = (after ? this.#rightTime(after) : this.#clock.time()) - shift
      const last = periods.at(-1)
      const continues = last && last.to >= from && Math.abs(Number(last.shift - shift)) < FRESH_NS
      periods.push(continues ? { ...periods.pop()!, to } : { shift, from, to, corrected: 'none' })
    }
    return periods
  }

  wrongTimes(): WrongTimes {
    const width = FRESH_NS + BigInt(this.#stepMs) * NS_PER_MS
    const wrong = this.#samples.filter((sample) => this.#isWrong(sample))
    const slots = new Set(wrong.map(({ time }) => time / width))
    const [first] = wrong.map(({ time }) => time).sort(compare)
    return {
      include: (timestamp) => [-1n, 0n, 1n].some((near) => slots.has(timestamp / width + near)),
      areAfter: (timestamp) => first === undefined || timestamp < first - FRESH_NS,
    }
  }

  /** Estimates what to add to the timestamp of a write without a sample. An earlier correction must not count twice. */
  likelyOffset(seq: number): bigint {
    const last = this.#corrected
    if (last === undefined || seq < last.seq || this.#sampleOf(seq)) return this.#clock.applied
    return this.#rightTime(last) - last.time
  }

  /** Discards all clock samples, after timestamps have been corrected. */
  clear(): void {
    const first = this.#corrected ?? this.#samples[0]
    this.#corrected = first && {
      seq: first.seq,
      monotonicMs: this.#elapsedMs(),
      time: this.#clock.time(),
    }
    this.#forget(this.#samples)
    this.#samples = []
    this.#extremes = []
  }

  #sampleOf(seq: number): ClockSample | undefined {
    const later = firstWhere(this.#samples.length, (at) => this.#samples[at]!.seq > seq)
    return this.#samples[later - 1]
  }

  #rightTime({ monotonicMs }: Pick<ClockSample, 'monotonicMs'>): bigint {
    const passedMs = this.#elapsedMs() - monotonicMs
    return this.#clock.time() - BigInt(Math.floor(passedMs)) * NS_PER_MS
  }

  #isWrong(sample: ClockSample): boolean {
    return this.#clock.isBeyondDrift(this.#rightTime(sample) - sample.time)
  }
}

function extremesOf(samples: readonly ClockSample[]): ClockSample[] {
  const bootTime = ({ time, monotonicMs }: ClockSample) => nsToMs(time) - monotonicMs
  const sorted = samples.toSorted((a, b) => bootTime(a) - bootTime(b))
  return sorted.length > 2 ? [sorted[0]!, sorted.at(-1)!] : sorted
}
