import { backoffMs } from '../../core/backoff.ts'
import type { Env } from '../../core/env.ts'

interface Resend {
  readonly times: number
  readonly dueMs: number
}

/**
 * Paths that are pushed again because the leader took them and does not list them. The first time that is done at once,
 * then after growing pauses, since a leader may take a write and never list it.
 */
export class Resends {
  readonly #env: Env
  #sent = new Map<string, Resend>()

  constructor(env: Env) {
    this.#env = env
  }

  /** Takes all paths that are to be pushed again; returns those whose pause is over. The others wait for a later pull. */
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

  /** True if nothing was missing at the last look. */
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
