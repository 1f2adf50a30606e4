/** A lease as its shared record shows it. The holder keeps raising `beat`, and each new holder gets a new `term`. */
export interface LeaseRecord {
  /** Empty if the lease is free. */
  readonly holder: string
  readonly term: number | string
  readonly beat: number | string
}

/**
 * Decides when a lease may be taken over: once this process has seen its record unchanged for a whole period. It
 * measures that on its own monotonic clock, so no two clocks are compared.
 */
export class LeaseWatch {
  readonly #periodMs: number
  readonly #maxGapMs: number
  #seen: { readonly state: string; readonly atMs: number; readonly silentMs: number } | undefined

  /**
   * @param maxGapMs the most time counted between two checks, for when a delay of this process also affects the holder
   */
  constructor(periodMs: number, maxGapMs = Infinity) {
    this.#periodMs = periodMs
    this.#maxGapMs = maxGapMs
  }

  /** @param nowMs the monotonic time, read after the record was fetched, so that no silence is overestimated */
  observe(record: LeaseRecord, nowMs: number): void {
    const [seen, state] = [this.#seen, stateOf(record)]
    const silentMs =
      seen?.state === state ? seen.silentMs + Math.min(nowMs - seen.atMs, this.#maxGapMs) : 0
    this.#seen = { state, atMs: nowMs, silentMs }
  }

  /** How long the record has been seen unchanged; 0 if it differs from the one observed last. */
  silentMs(record: LeaseRecord): number {
    return this.#seen?.state === stateOf(record) ? this.#seen.silentMs : 0
  }

  isFree(record: LeaseRecord): boolean {
    return record.holder === '' || this.silentMs(record) >= this.#periodMs
  }

  forget(): void {
    this.#seen = undefined
  }
}

function stateOf({ holder, term, beat }: LeaseRecord): string {
  return `${term} ${beat} ${holder}`
}
