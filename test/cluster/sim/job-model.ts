import { slotOf } from '../../../src/cluster/ring/slots.ts'
import type { JobFunction } from '../../../src/cluster/work/jobs.ts'
import type { Process } from './fleet.ts'
import type { Host, World } from './world.ts'

export const HANDOVER_MS = 8_000
/** Clocks drift by 1 %, so a worker's timeout may be this much shorter or longer. */
const DRIFT_MS = HANDOVER_MS * 0.02
/** The longest time that a key may be idle without a reason: a few round trips, and a listener of 200 ms. */
const IDLE_MS = 1_000

/** A key begins with the behaviour of its job. */
export type Behaviour = 'quick' | 'slow' | 'hangs' | 'throws' | 'returns'

interface Call {
  readonly key: string
  readonly host: Host
  readonly epoch: number
  abortedAt?: number
  /** True if the key was removed while the call ran. */
  wasReleased?: boolean
  /** True if the process was paused or disconnected while the call ran, so that it may have lost its lease. */
  wasDisturbed?: boolean
}

/** Plays the application's jobs, and judges the workers only by the calls that they make. */
export class JobModel {
  readonly violations: string[] = []
  readonly keys = new Set<string>()
  calls = 0
  readonly #world: World
  readonly #slots: number
  readonly #running = new Set<Call>()
  readonly #latest = new Map<string, Call>()
  readonly #servedAt = new Map<string, number>()

  constructor(world: World, slots: number) {
    this.#world = world
    this.#slots = slots
  }

  jobOn(host: Host): JobFunction {
    return async (key, { signal, epoch, checkpoint }) => {
      const call: Call = { key, host, epoch }
      this.#begin(call)
      const aborted = new Promise<void>((resolve) => {
        // Retries share their signal, so each replaces the listener of the one before.
        signal.onabort = () => resolve(void (call.abortedAt = this.#world.now))
      })
      const wait = (leastMs: number, mostMs: number) =>
        new Promise<void>((resolve) => host.after(this.#world.between(leastMs, mostMs), resolve))
      try {
        const behaviour = key.split('-')[0] as Behaviour
        if (behaviour === 'returns') return
        if (behaviour === 'throws') throw new Error(`${key} is locked`)
        await aborted
        if (behaviour === 'hangs') await wait(HANDOVER_MS * 1.5, HANDOVER_MS * 20)
        if (behaviour !== 'slow') return
        await wait(100, HANDOVER_MS * 0.8)
        await checkpoint.set(epoch).catch((error: Error) => {
          if (!call.wasDisturbed && !call.wasReleased)
            this.#violate(`C20 ${key} could not save: ${error.message}`)
        })
      } finally {
        this.#running.delete(call)
      }
    }
  }

  release(key: string): void {
    this.keys.delete(key)
    this.#servedAt.delete(key)
    for (const call of this.#running) if (call.key === key) call.wasReleased = true
  }

  disturb(host: Host): void {
    for (const call of this.#running) if (call.host === host) call.wasDisturbed = true
  }

  /** Checks that no key stays idle while its slot is free. Call it often. */
  checkIdle(): void {
    const { now } = this.#world
    const finishing = this.#live().filter((call) => this.#abortedFor(call) >= 0)
    const busySlots = new Set(
      finishing
        .filter((call) => this.#abortedFor(call) < HANDOVER_MS)
        .map(({ key }) => slotOf(key, this.#slots)),
    )
    for (const key of this.keys) {
      const latest = this.#latest.get(key)
      const isServed =
        (latest !== undefined && latest.abortedAt === undefined && !latest.host.crashed) ||
        busySlots.has(slotOf(key, this.#slots)) ||
        finishing.some((call) => call.wasReleased && this.#holdsUp(call, key))
      if (isServed || !this.#servedAt.has(key)) this.#servedAt.set(key, now)
      else if (now - this.#servedAt.get(key)! > IDLE_MS) {
        this.#violate(`C21 ${key} is idle, though no job of its slot is finishing`)
        this.#servedAt.set(key, Infinity)
      }
    }
  }

  /** Checks, in a quiet cluster, that removed keys have ended and that each process reports its own problems. */
  checkQuiet(processes: readonly Process[]): void {
    const current = [...this.#latest.values()].filter(
      ({ abortedAt, host }) => abortedAt === undefined && !host.crashed,
    )
    for (const { key } of current) {
      if (!this.keys.has(key)) this.#violate(`C21 ${key} runs after its release`)
    }
    for (const { host, cluster } of processes) {
      const own = (call: Call) => call.host === host
      const failing = current.filter(own).filter(({ key }) => key.startsWith('throws')).length
      const overdue = this.#live().filter((call) => own(call) && this.#abortedFor(call) >= 0).length
      const found = cluster.status().jobs
      if (found?.failing === failing && found.overdue === overdue) continue
      this.#violate(
        `C22 ${host.name} reports ${found?.failing} failing and ${found?.overdue} overdue jobs, not ${failing} and ${overdue}`,
      )
    }
  }

  #begin(call: Call): void {
    const { key, host, epoch } = call
    this.calls++
    this.#world.note(`${this.#world.now.toFixed(3)} ${host.name} runs ${key}`)
    for (const other of this.#live()) {
      const isOverdue = this.#abortedFor(other) >= HANDOVER_MS - DRIFT_MS
      if (other.key !== key || ((isOverdue || other.wasDisturbed) && other.epoch < epoch)) continue
      this.#violate(`C20 ${host.name} starts ${key} while ${other.host.name} runs it`)
    }
    if (epoch < (this.#latest.get(key)?.epoch ?? 0)) {
      this.#violate(`C2 ${host.name} starts ${key} with an old epoch`)
    }
    this.#running.add(call)
    this.#latest.set(key, call)
  }

  /** A released job that still runs holds up its own key, and the next handover of its slot until that times out. */
  #holdsUp(released: Call, key: string): boolean {
    if (released.key === key) return true
    const latest = this.#latest.get(key)
    const isMoving = latest === undefined || this.#abortedFor(latest) < HANDOVER_MS
    return isMoving && slotOf(released.key, this.#slots) === slotOf(key, this.#slots)
  }

  #live(): Call[] {
    return [...this.#running].filter(({ host }) => !host.crashed)
  }

  /** Negative unless the call was aborted. */
  #abortedFor({ abortedAt = Infinity }: Call): number {
    return this.#world.now - abortedAt
  }

  #violate(text: string): void {
    this.violations.push(`at ${this.#world.now.toFixed(1)} ms: ${text}`)
  }
}
