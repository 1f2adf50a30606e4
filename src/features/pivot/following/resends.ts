import { backoffMs } from '../../../core/backoff.ts'
import type { Env } from '../../../core/env.ts'

interface Resend {
  readonly times: number
  readonly dueMs: number
}

/**
 * Delays repeated pushes of entries that the leader accepts but never lists. The first resend is immediate; later ones
 * back off exponentially.
 */
export class Resends {
  readonly #env: Env
  #sent = new Map<string, Resend>()

  constructor(env: Env) {
    this.#env = env
  }

  /** Selects from `paths` those due for a resend to the leader. Resets the backoff of any path not in `paths`. */
  due(paths: Iterable<string>): string[] {
    const nowMs = this.#env.monotonicMs()
    const sent = new Map<string, Resend>()
    const due: string[] = []
    for (const path of paths) {
      const last = this.#sent.get(path)
      if (last !== undefined && last.dueMs > nowMs) {
        sent.set(path, last)
        continue
      }
      const times = (last?.times ?? 0) + 1
      sent.set(path, { times, dueMs: nowMs + backoffMs(times, this.#env.random()) })
      due.push(path)
    }
    this.#sent = sent
    return due
  }

  get isEmpty(): boolean {
    return this.#sent.size === 0
  }

  /** Time until the next resend is due; Infinity if there is none. */
  get waitMs(): number {
    let dueMs = Infinity
    for (const sent of this.#sent.values()) dueMs = Math.min(dueMs, sent.dueMs)
    return Math.max(0, dueMs - this.#env.monotonicMs())
  }
}
