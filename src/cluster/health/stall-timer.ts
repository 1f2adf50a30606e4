import type { Session } from '../registry/registry.ts'

/** Measures the time since each heartbeat counter last changed, by this process's monotonic clock. */
export class StallTimer {
  readonly #seen = new Map<string, { count: string; at: number }>()

  /** Returns how many ms the heartbeat counter `name` has been stuck at the value `count`; 0 if the value is new. */
  since(name: string, count: string, now: number): number {
    const seen = this.#seen.get(name)
    if (seen?.count === count) return now - seen.at
    this.#seen.set(name, { count, at: now })
    return 0
  }

  /**
   * Returns the milliseconds since each worker session's last observed heartbeat. Forgets sessions not in `sessions`.
   * @param now the current time; read it after fetching `sessions`, so that no heartbeat's age is overestimated
   */
  watch(sessions: readonly Session[], now: number): number[] {
    this.keep(sessions.map(({ session }) => session))
    return sessions.map(({ session, beat }) => this.since(session, `${beat}`, now))
  }

  keep(names: readonly string[]): void {
    const kept = new Set(names)
    for (const name of this.#seen.keys()) if (!kept.has(name)) this.#seen.delete(name)
  }
}
