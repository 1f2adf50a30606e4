import { Deferred } from '../../core/deferred.ts'
import type { Env } from '../../core/env.ts'
import type { Right } from '../registry/registry.ts'

/** The worker, as its handovers see it. */
export interface HandoverHost {
  /** Notifies the listeners that the slots are revoked. Resolves once they have finished, and never rejects. */
  announce(rights: readonly Right[], reason: RevokeReason): Promise<void>
  /** Aborts the jobs of a slot. Resolves once they have returned. */
  endJobs(slot: number): Promise<void> | undefined
  /** Called with the slots that have not finished in time. They count as finished next. */
  overdue(slots: readonly number[]): void
  /** Called once for each slot, when its lease may be released. */
  finished(slot: number): void
}

export type RevokeReason = 'moved' | 'lost'

/**
 * The slots that a worker is giving up, for whatever reason. Each is finished as soon as its own jobs have returned.
 */
export class Handovers {
  readonly #env: Env
  readonly #timeoutMs: number
  readonly #host: HandoverHost
  readonly #slots = new Set<number>()
  readonly #batches = new Set<Promise<void>>()

  constructor(env: Env, timeoutMs: number, host: HandoverHost) {
    this.#env = env
    this.#timeoutMs = timeoutMs
    this.#host = host
  }

  get size(): number {
    return this.#slots.size
  }

  has(slot: number): boolean {
    return this.#slots.has(slot)
  }

  begin(rights: readonly Right[], reason: RevokeReason): void {
    if (rights.length === 0) return
    const open = new Set(rights.map(({ slot }) => slot))
    const batch = new Deferred<void>()
    this.#batches.add(batch.promise)
    for (const slot of open) this.#slots.add(slot)
    const finish = (slot: number): void => {
      if (!open.delete(slot)) return
      this.#slots.delete(slot)
      this.#host.finished(slot)
      if (open.size > 0) return
      cancelTimeout()
      this.#batches.delete(batch.promise)
      batch.resolve()
    }
    const cancelTimeout = this.#env.setTimer(this.#timeoutMs, () => {
      this.#host.overdue([...open])
      for (const slot of open) finish(slot)
    })
    const listeners = this.#host.announce(rights, reason)
    for (const slot of open) {
      void Promise.all([listeners, this.#host.endJobs(slot)]).then(() => finish(slot))
    }
  }

  /** Resolves once all handovers that have begun so far are finished. */
  async settled(): Promise<void> {
    await Promise.all(this.#batches)
  }
}
