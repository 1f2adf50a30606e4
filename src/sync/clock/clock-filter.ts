import { NS_PER_MS, nsToMs } from '../../core/env.ts'

/** One measurement of a peer's clock, by ping and pong. */
export interface ClockSample {
  /** The peer's clock minus this node's, in nanoseconds, assuming symmetric latency. */
  readonly offsetNs: bigint
  readonly roundTripMs: number
  readonly atMs: number
}

/** Number of samples kept: 80 s at one ping every 10 s. */
const MAX_SAMPLES = 8

/** A ping slower than this gives no estimate of the clock offset, only a range of possible offsets. */
const SLOW_ROUND_TRIP_MS = 2000

/** The combined rounding error of two wall clocks that count whole milliseconds. */
export const RESOLUTION_MS = 2

/** Maximum relative drift of two clocks: 500 ppm each, the most that NTP corrects. */
export const DRIFT_RATE = 0.001

/**
 * Estimates a peer's clock offset from recent ping samples, using the sample with the smallest error bound. A sample's
 * error bound is half its round trip, plus the possible clock drift since it was taken.
 *
 * An old sample is dropped if it contradicts a new one, even allowing for both error bounds. So the next ping reveals a
 * clock jump.
 *
 * Based on the clock filter of Mills, "Network Time Protocol Version 4" (RFC 5905), section 10.
 */
export class ClockFilter {
  #samples: readonly ClockSample[] = []
  /** The peer's clock minus this node's, in nanoseconds; undefined before the first answer. */
  offsetNs: bigint | undefined

  note(sample: ClockSample): void {
    this.#samples = this.#samples.filter((before) => agree(before, sample))
    if (sample.roundTripMs > SLOW_ROUND_TRIP_MS) {
      this.offsetNs = boundedBy(sample, this.offsetNs ?? 0n)
      return
    }
    this.#samples = [...this.#samples.slice(1 - MAX_SAMPLES), sample]
    this.offsetNs = this.#samples.reduce((best, other) =>
      maxErrorMs(other, sample.atMs) <= maxErrorMs(best, sample.atMs) ? other : best,
    ).offsetNs
  }
}

/**
 * Picks a clock offset that an imprecise measurement allows. Prefers `knownNs`, the offset known so far, and then 0. If
 * the measurement rules out both, picks the allowed offset nearest to `knownNs`.
 */
function boundedBy({ offsetNs, roundTripMs }: ClockSample, knownNs: bigint): bigint {
  const errorNs = BigInt(Math.ceil(roundTripMs / 2)) * NS_PER_MS
  const [least, most] = [offsetNs - errorNs, offsetNs + errorNs]
  const allowed = [knownNs, 0n].find((each) => least <= each && each <= most)
  return allowed ?? (knownNs < least ? least : most)
}

function maxErrorMs({ roundTripMs, atMs }: ClockSample, nowMs: number): number {
  return roundTripMs / 2 + (nowMs - atMs) * DRIFT_RATE
}

function agree(before: ClockSample, sample: ClockSample): boolean {
  const apartMs = Math.abs(nsToMs(sample.offsetNs - before.offsetNs))
  return (
    apartMs <= maxErrorMs(before, sample.atMs) + maxErrorMs(sample, sample.atMs) + RESOLUTION_MS
  )
}
