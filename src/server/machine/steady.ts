import { elapsedMs, type Env, NS_PER_MS } from '../../core/env.ts'

/**
 * The longest time for which a jump of the system clock is hidden. Usually the jump takes effect sooner, at the next
 * comparison of clocks with a peer. Those happen every 10 s.
 */
const MEASURED_MS = 30_000

interface Moment {
  readonly wallNs: bigint
  readonly elapsedMs: number
  readonly monotonicMs: number
}

/**
 * A wall clock that delays jumps of the system clock until the next comparison of clocks with a peer. That comparison
 * lets the node correct its timestamps. Without the delay, a write just after a jump could get a future timestamp, and
 * other nodes would hide it.
 */
export class SteadyClock {
  readonly env: Env
  readonly #machine: Env
  readonly #limitNs: bigint
  #measured: Moment | undefined

  /** @param limitMs a jump of the wall clock smaller than this takes effect at once */
  constructor(machine: Env, limitMs: number) {
    this.#machine = machine
    this.#limitNs = BigInt(limitMs) * NS_PER_MS
    this.env = { ...machine, now: () => machine.now() - this.#jumpNs() }
  }

  /**
   * Saves the current clock readings as the baseline for detecting jumps. Call it after measuring peers' clock offsets.
   * @returns the jump of the wall clock since the previous baseline, in nanoseconds
   */
  measured(): bigint {
    const jumpNs = this.#jumpNs()
    this.#measured = {
      wallNs: this.#machine.now(),
      elapsedMs: elapsedMs(this.#machine),
      monotonicMs: this.#machine.monotonicMs(),
    }
    return jumpNs
  }

  /** Measures the wall clock's jump since the last comparison with a peer. Small jumps and old comparisons give 0. */
  #jumpNs(): bigint {
    if (this.#measured === undefined) return 0n
    const { wallNs, monotonicMs } = this.#measured
    const passedMs = this.#machine.monotonicMs() - monotonicMs
    if (passedMs > MEASURED_MS) return 0n
    const wallPassedNs = this.#machine.now() - wallNs
    if (!this.#isJump(wallPassedNs - nanoseconds(passedMs))) return 0n
    // Rules out a suspension last, since that check costs more.
    const jumpNs = wallPassedNs - nanoseconds(elapsedMs(this.#machine) - this.#measured.elapsedMs)
    return this.#isJump(jumpNs) ? jumpNs : 0n
  }

  #isJump(differenceNs: bigint): boolean {
    return differenceNs > this.#limitNs || -differenceNs > this.#limitNs
  }
}

function nanoseconds(milliseconds: number): bigint {
  return BigInt(Math.round(milliseconds)) * NS_PER_MS
}
