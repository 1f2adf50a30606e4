import type { Peering } from '../protocol/peering.ts'

/** A peer's ack. `upTo` is a position in this node's change feed; `seq` is the end of the peer's own feed. */
interface Ack {
  readonly upTo: number
  readonly seq: number
}

/**
 * Tracks a peer's acknowledgements. An acknowledgement is "settled" once this node has merged all changes that the peer
 * made before it. Only settled acknowledgements allow purging a tombstone. Otherwise an older version still in flight
 * could undo the delete.
 */
export class Acknowledged {
  #latest: Ack
  #unsettled: Ack | undefined
  #settled: number
  #saved = { settled: 0, latest: 0 }

  /** @param start the peer's position at the start of the stream */
  constructor(start: number) {
    this.#latest = { upTo: start, seq: 0 }
    this.#settled = start
  }

  get latest(): number {
    return this.#latest.upTo
  }

  /** True if the peer's acknowledgements have advanced since the last save, for replication or for tombstone GC. */
  get isUnsaved(): boolean {
    return this.#settled > this.#saved.settled || this.latest > this.#saved.latest
  }

  /** Records a peer's acknowledgement. `upTo` is a position in this node's change feed, `seq` one in the peer's. */
  note(upTo: number, seq: number): void {
    if (upTo >= this.#latest.upTo) this.#latest = { upTo, seq }
    this.#unsettled ??= this.#latest
  }

  /**
   * Allows tombstone collection to rely on the peer's acknowledgement. Does so only once this node has merged the
   * peer's changes from before that acknowledgement. Do not call this during anti-entropy repair.
   * @param merged the sequence number up to which the peer's changes are durable on this node
   */
  settle(merged: number): void {
    if (this.#unsettled === undefined || this.#unsettled.seq > merged) return
    this.#settled = this.#unsettled.upTo
    this.#unsettled = this.#latest.upTo > this.#settled ? this.#latest : undefined
    if (this.#unsettled !== undefined) this.settle(merged)
  }

  /** Saves the peer's latest acknowledgement for `keys`, and the latest one that tombstone collection may use. */
  async save({ store, peer, ownEpoch }: Peering, keys: readonly string[]): Promise<void> {
    const [seq, ever] = [this.#settled, this.latest]
    this.#saved = { settled: seq, latest: ever }
    const ack = { peer: peer.nodeId, epoch: peer.epoch, seq, ever, ownEpoch }
    await store.saveAcknowledgements(keys.map((key) => ({ ...ack, key })))
  }
}
