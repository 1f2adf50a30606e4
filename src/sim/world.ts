import type { CancelTimer } from '../core/env.ts'
import { Agenda } from './agenda.ts'
import type { Random } from './random.ts'
import type { Trace } from './trace.ts'

/** The limit on the events of one simulation, which catches endless loops. */
const MAX_EVENTS = 5_000_000

interface Event {
  readonly label: string
  readonly action: () => void | Promise<void>
}

/** A broken invariant found by a simulation. */
export class Violation extends Error {
  /** The short name of the violated rule. */
  readonly rule: string

  constructor(rule: string, message: string) {
    super(`${rule}: ${message}`)
    this.name = 'Violation'
    this.rule = rule
  }
}

/**
 * Simulated time: a queue of events, ordered by time and then by creation. All microtasks of an event finish before
 * the next one, so a seed has one outcome. No real time is read or passes.
 */
export class World {
  readonly random: Random
  readonly trace: Trace
  readonly #agenda = new Agenda<Event>()
  #nowMs = 0
  #violation: Violation | undefined

  constructor(random: Random, trace: Trace) {
    this.random = random
    this.trace = trace
  }

  get nowMs(): number {
    return this.#nowMs
  }

  get events(): number {
    return this.#agenda.added
  }

  /**
   * Schedules `action`. If it returns a promise, simulated time stands still until that settles. So the action must not
   * wait for a simulated timer.
   */
  at(delayMs: number, label: string, action: Event['action']): CancelTimer {
    const timeMs = Math.round((this.#nowMs + Math.max(delayMs, 0)) * 1000) / 1000
    if (this.events > MAX_EVENTS) {
      this.fail('progress', `more than ${MAX_EVENTS} events: something goes round in a circle`)
    }
    return this.#agenda.add(timeMs, { label, action })
  }

  note(what: string): void {
    this.trace.add(this.#nowMs, what)
  }

  /** Records a broken invariant, which makes the simulation throw. Only the first one is kept. */
  fail(rule: string, message: string): void {
    if (this.#violation !== undefined) return
    this.#violation = new Violation(rule, message)
    this.note(`VIOLATION ${this.#violation.message}`)
  }

  /** Runs the simulation for `durationMs` of simulated time. */
  async run(durationMs: number): Promise<void> {
    await this.runUntil(() => false, durationMs)
  }

  /**
   * Runs the simulation until the condition holds, checking it after each event. Returns false if
   * `limitMs` passes first.
   * @throws Violation
   */
  async runUntil(condition: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.#nowMs + limitMs
    await this.#drain()
    for (;;) {
      if (this.#violation !== undefined) throw this.#violation
      if (condition()) return true
      const next = this.#agenda.take(endMs)
      if (next === undefined) {
        this.#nowMs = endMs
        return false
      }
      this.#nowMs = next.timeMs
      await this.#step(next.item)
    }
  }

  async #step({ label, action }: Event): Promise<void> {
    if (label !== '') this.note(label)
    try {
      await action()
    } catch (error) {
      const { stack } = error as Error
      this.fail('crash', `the event '${label}' threw: ${stack ?? String(error)}`)
    }
    await this.#drain()
  }

  /** Waits until all microtasks have run. */
  #drain(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve))
  }
}
