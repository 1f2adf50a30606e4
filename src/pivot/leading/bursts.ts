import type { Env } from '../../core/env.ts'
import type { PivotKey } from '../protocol/keys.ts'

/** A burst has at least so many writes, and ends with a pause of this length. */
const MIN_WRITES = 3
const PAUSE_MS = 500

/** The longest that a node which never pauses goes without a list. */
export const MAX_POSTPONED_MS = 10_000

interface Burst {
  writes: number
  wroteMs: number
  listedMs: number
}

/**
 * Bursts of writes by Go nodes. A Go node deletes the entries that it creates while a list is on its way to it, often
 * before it has sent them. So it gets its list in a pause.
 */
export class Bursts {
  readonly #env: Pick<Env, 'monotonicMs'>
  readonly #bursts = new Map<string, Burst>()

  constructor(env: Pick<Env, 'monotonicMs'>) {
    this.#env = env
  }

  /** Counts a write that came from the IP address. */
  note(address: string, { path }: Pick<PivotKey, 'path'>): void {
    const nowMs = this.#env.monotonicMs()
    for (const [name, { wroteMs }] of this.#bursts) {
      if (nowMs - wroteMs >= PAUSE_MS) this.#bursts.delete(name)
    }
    const { writes = 0, listedMs = nowMs } = this.#bursts.get(`${address} ${path}`) ?? {}
    this.#bursts.set(`${address} ${path}`, { writes: writes + 1, wroteMs: nowMs, listedMs })
  }

  /** True if a list for the IP address has to wait. */
  postpones(address: string, { path }: Pick<PivotKey, 'path'>): boolean {
    const nowMs = this.#env.monotonicMs()
    const burst = this.#bursts.get(`${address} ${path}`)
    if (burst === undefined || burst.writes < MIN_WRITES) return false
    if (nowMs - burst.wroteMs >= PAUSE_MS) return false
    if (nowMs - burst.listedMs < MAX_POSTPONED_MS) return true
    burst.listedMs = nowMs
    return false
  }
}
