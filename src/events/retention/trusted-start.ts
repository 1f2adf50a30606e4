import type { ResolvedOptions } from '../options.ts'

const TRUST_MS = 3_600_000

/**
 * Trusts a new log start only after the clock has demanded it for an hour, or a tenth of a shorter retention. So a
 * briefly wrong clock drops nothing.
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

  /** @param start by the clock as it stands @returns the start that can be trusted */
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
