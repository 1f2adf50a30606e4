import { hash } from 'node:crypto'
import { type Env, NS_PER_MS } from '../core/env.ts'
import type { Process } from './process.ts'
import type { Random } from './random.ts'
import type { World } from './world.ts'

/** Wall time when a simulation starts: 2027-01-15, in nanoseconds. */
const START_NS = 1_800_000_000_000_000_000n

/** Converts milliseconds since the simulation began to Unix nanoseconds, rounded down to a whole millisecond. */
export function wallNs(ms: number): bigint {
  return START_NS + BigInt(Math.floor(ms)) * NS_PER_MS
}

/** A machine's wall clock, with an offset and a drift. */
export class WallClock {
  readonly #world: World
  readonly #driftPpm: number
  #offsetMs: number

  /** @param driftPpm the microseconds that the clock gains per second */
  constructor(world: World, offsetMs = 0, driftPpm = 0) {
    this.#world = world
    this.#offsetMs = offsetMs
    this.#driftPpm = driftPpm
  }

  /** The clock's current error in milliseconds; positive if it is ahead. */
  get offsetMs(): number {
    return this.#offsetMs + (this.#world.nowMs * this.#driftPpm) / 1_000_000
  }

  /**
   * The clock's time in nanoseconds. It is rounded to milliseconds, so that timestamps collide as
   * on a real machine.
   */
  now(): bigint {
    return wallNs(this.#world.nowMs + this.offsetMs)
  }

  step(byMs: number): void {
    this.#offsetMs += byMs
  }

  /** Sets the clock to the true time; the drift continues. */
  set(): void {
    this.step(-this.offsetMs)
  }
}

/** Makes the clocks, timers and randomness of one process. The timers end with the process. */
export function simulatedEnv(
  world: World,
  process: Process,
  clock: WallClock,
  random: Random,
): Env {
  return {
    now: () => clock.now(),
    monotonicMs: () => world.nowMs,
    uptime: () => ({ boot: process.name, ms: world.nowMs }),
    setTimer: (delayMs, callback) =>
      // A real timer takes at least 1 ms, so a timer that sets itself again lets time pass.
      process.at(Math.max(delayMs, 1), `${process.name} timer`, callback),
    random: () => random.next(),
    hash: sha256,
  }
}

const HASHES_KEPT = 20_000
const hashes = new Map<string, string>()

/** Hashes a text. Results are cached, since all simulated nodes hash the same few texts. */
export function sha256(text: string): string {
  let known = hashes.get(text)
  if (known === undefined) {
    known = hash('sha256', text, 'hex')
    if (hashes.size >= HASHES_KEPT) hashes.clear()
    hashes.set(text, known)
  }
  return known
}
