import type { ResolvedOptions } from '../options.ts'

const TRUST_MS = 3_600_000

/**
 * Delays a new retention cutoff by an hour, or by a tenth of the retention period if that is shorter. So a briefly
 * wrong clock deletes nothing.
 */
export class TrustedStart {
  readonly #options: ResolvedOptions
  readonly #trustMs: number
  #trusted = ''
  #seen: { readonly start: string; readonly atMs: number } | undefined

  constructor(options: ResolvedOptions) {
    this.#options = options
    this.#trustMs = Math.min(TRUST_MS, (options.retentionMs ?? 0) / 10)
  }

  /**
   * @param start the retention cutoff according to the current clock
   * @returns the cutoff that has been due long enough to trust
   */
  update(start: string): string {
    const nowMs = this.#options.env.monotonicMs()
    if (this.#seen === undefined || start < this.#seen.start) this.#seen = { start, atMs: nowMs }
    if (nowMs - this.#seen.atMs >= this.#trustMs) {
      this.#trusted = this.#seen.start
      this.#seen = { start, atMs: nowMs }
    }
    if (start < this.#trusted) this.#trusted = start
    return this.#trusted
  }
}
