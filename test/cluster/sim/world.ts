import type { Env } from '../../../src/core/env.ts'
import { NS_PER_MS } from '../../../src/core/env.ts'
import { Agenda } from '../../../src/sim/agenda.ts'

/** Simulated time and randomness, determined by one seed. */
export class World {
  now = 0
  readonly #agenda = new Agenda<() => void>()
  #state: number
  #digest = 0x811c9dc5

  constructor(seed: number) {
    this.#state = seed >>> 0
  }

  /** The next random number, at least 0 and less than 1 (mulberry32, Tommy Ettinger). */
  random(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 0x1_0000_0000
  }

  between(low: number, high: number): number {
    return low + this.random() * (high - low)
  }

  integer(low: number, high: number): number {
    return low + Math.floor(this.random() * (high - low + 1))
  }

  chance(probability: number): boolean {
    return this.random() < probability
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)]!
  }

  after(delayMs: number, run: () => void): void {
    this.#agenda.add(this.now + Math.max(0, delayMs), run)
  }

  /** Advances simulated time to `until`, and runs each scheduled callback on the way. */
  async run(until: number): Promise<void> {
    for (let next = this.#agenda.take(until); next; next = this.#agenda.take(until)) {
      this.now = next.timeMs
      next.item()
      // Drains this event's promise callbacks before the next event: a tick queued from a microtask
      // runs after all microtasks.
      await Promise.resolve()
      await new Promise<void>((resolve) => process.nextTick(resolve))
    }
    // Gives real timers a turn, such as the deadline of a test.
    await new Promise<void>((resolve) => setImmediate(resolve))
    this.now = until
  }

  /** Adds an event to the hash of the run. Runs with the same seed must have the same hash. */
  note(text: string): void {
    for (let at = 0; at < text.length; at++) {
      this.#digest = Math.imul(this.#digest ^ text.charCodeAt(at), 0x01000193)
    }
  }

  get digest(): string {
    return (this.#digest >>> 0).toString(16).padStart(8, '0')
  }
}

/** One simulated process: its clocks, and whether it is running, paused or crashed. */
export class Host {
  readonly name: string
  readonly world: World
  readonly env: Env
  #wallOffsetMs: number
  #pausedUntil = 0
  #waiting: (() => void)[] = []
  #crashed = false

  constructor(world: World, name: string) {
    this.world = world
    this.name = name
    this.#wallOffsetMs = 1_700_000_000_000 + world.between(-5_000, 5_000)
    // Clocks drift: each runs up to 1 % fast or slow.
    const rate = world.between(0.99, 1.01)
    this.env = {
      now: () => BigInt(Math.floor(world.now + this.#wallOffsetMs)) * NS_PER_MS,
      monotonicMs: () => world.now * rate,
      setTimer: (delayMs, callback) => {
        let cancelled = false
        this.after(delayMs / rate, () => {
          if (!cancelled) callback()
        })
        return () => (cancelled = true)
      },
      random: () => world.random(),
      hash: () => {
        throw new Error('the cluster hashes nothing by the Env')
      },
    }
  }

  get crashed(): boolean {
    return this.#crashed
  }

  get running(): boolean {
    return !this.#crashed && this.world.now >= this.#pausedUntil
  }

  /** Schedules a callback in this process: delayed while paused, dropped after a crash. */
  after(delayMs: number, run: () => void): void {
    this.world.after(delayMs, () => this.deliver(run))
  }

  deliver(run: () => void): void {
    if (this.#crashed) return
    if (this.running) run()
    else this.#waiting.push(run)
  }

  /** Pauses the process like SIGSTOP; its clocks keep running. */
  pause(forMs: number): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, this.world.now + forMs)
    this.world.after(forMs, () => this.#resume())
  }

  crash(): void {
    this.#crashed = true
  }

  stepWallClock(byMs: number): void {
    this.#wallOffsetMs += byMs
  }

  #resume(): void {
    if (!this.running) return
    const waiting = this.#waiting
    this.#waiting = []
    for (const run of waiting) this.deliver(run)
  }
}
