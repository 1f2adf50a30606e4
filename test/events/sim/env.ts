import { hash } from 'node:crypto'
import { type CancelTimer, type Env, NS_PER_MS } from '../../../src/core/env.ts'
import { Agenda } from '../../../src/sim/agenda.ts'

/**
 * Seeded virtual time and randomness. Time moves only by {@link advance}; timers run in order, and promises settle
 * between them.
 */
export class VirtualEnv implements Env {
  #nowMs = 0
  #state: number
  readonly #timers = new Agenda<() => void>()
  readonly #epochMs: bigint

  /** @param epoch wall-clock milliseconds at the start */
  constructor(seed = 1, epoch = 1_767_225_600_000) {
    this.#state = seed >>> 0
    this.#epochMs = BigInt(epoch)
  }

  now(): bigint {
    return (this.#epochMs + BigInt(Math.floor(this.#nowMs))) * NS_PER_MS
  }

  monotonicMs(): number {
    return this.#nowMs
  }

  setTimer(delayMs: number, callback: () => void): CancelTimer {
    return this.#timers.add(this.#nowMs + Math.max(0, delayMs), callback)
  }

  /** Returns a seeded random number from 0 to below 1, by the algorithm mulberry32. */
  random(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 0x1_0000_0000
  }

  hash(text: string): string {
    return hash('sha256', text, 'hex')
  }

  pick(below: number): number {
    return Math.floor(this.random() * below)
  }

  get timers(): number {
    return this.#timers.size
  }

  /** Runs every timer of the next `durationMs` milliseconds, in order. */
  async advance(durationMs: number): Promise<void> {
    const untilMs = this.#nowMs + durationMs
    await quiet()
    for (let next = this.#timers.take(untilMs); next; next = this.#timers.take(untilMs)) {
      this.#nowMs = Math.max(this.#nowMs, next.timeMs)
      next.item()
      await quiet()
    }
    this.#nowMs = untilMs
  }

  /**
   * Advances simulated time until `work` settles.
   * @throws if that takes more than a simulated hour
   */
  async pass<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    const end = () => (isDone = true)
    work.then(end, end)
    const untilMs = this.#nowMs + 3_600_000
    await quiet()
    while (!isDone) {
      if (this.#nowMs > untilMs) throw new Error('it takes longer than an hour')
      await this.advance(10)
    }
    return work
  }
}

/** Resolves once all pending microtasks have run. */
export function quiet(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
