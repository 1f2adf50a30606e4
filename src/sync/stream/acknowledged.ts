/** An acknowledged position, with the peer's own sequence number at that time. */
interface Ack {
  readonly upTo: number
  readonly seq: number
}

/**
 * Tracks a peer's acknowledgements. One is settled once everything that the peer sent before it has arrived here.
 * Only then may a tombstone be collected, or an older version in flight could undo the delete.
 */
export class Acknowledged {
  #latest: Ack
  #waiting: Ack | undefined
  #settled: number

  /** @param start the peer's position at the start of the stream */
  constructor(start: number) {
    this.#latest = { upTo: start, seq: 0 }
    this.#settled = start
  }

  /** The highest acknowledged position. */
  get latest(): number {
    return this.#latest.upTo
  }

  /** The highest settled position. */
  get settled(): number {
    return this.#settled
  }

  /** Records an acknowledgement up to `upTo`, sent at the peer's sequence number `seq`. */
  note(upTo: number, seq: number): void {
    if (upTo >= this.#latest.upTo) this.#latest = { upTo, seq }
    this.#waiting ??= this.#latest
  }

  /** Settles acknowledgements once the peer's feed is durable here up to `merged`. No repair may be running. */
  settle(merged: number): void {
    if (this.#waiting === undefined || this.#waiting.seq > merged) return
    this.#settled = this.#waiting.upTo
    this.#waiting = this.#latest.upTo > this.#settled ? this.#latest : undefined
    if (this.#waiting !== undefined) this.settle(merged)
  }
}
