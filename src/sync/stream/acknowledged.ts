import type { Peering } from '../protocol/peering.ts'

/** A peer's ack of this node's changes up to sequence `upTo`. `seq` is the peer's own latest sequence number. */
interface Ack {
  readonly upTo: number
  readonly seq: number
}

/**
 * Tracks a peer's acknowledgements, to decide when tombstones may be purged.
 *
 * When a peer acknowledges a delete, its older version of that entry may still be on the way here. So an
 * acknowledgement counts only once all of the peer's earlier changes are merged. It is then called "settled".
 */
export class Acknowledged {
  #latest: Ack
  #unsettled: Ack | undefined
  #settled: number
  #saved = { settled: 0, latest: 0 }

  /** @param start the sequence number up to which the peer already has this node's changes */
  constructor(start: number) {
    this.#latest = { upTo: start, seq: 0 }
    this.#settled = start
  }

  get latest(): number {
    return this.#latest.upTo
  }

  /** True if the peer has acknowledged changes and this progress is not yet fully saved to the store. */
  get isUnsaved(): boolean {
    return this.#settled > this.#saved.settled || this.latest > this.#saved.latest
  }

  /** Records that the peer has this node's changes up to `upTo`. `seq` is the peer's own newest sequence number. */
  note(upTo: number, seq: number): void {
    if (upTo >= this.#latest.upTo) this.#latest = { upTo, seq }
    this.#unsettled ??= this.#latest
  }

  /**
   * Marks the peer's acknowledgements as usable for purging tombstones. An acknowledgement qualifies once this node has
   * merged all of the peer's earlier changes. Do not call this during anti-entropy repair.
   * @param merged the sequence number up to which the peer's changes are durable on this node
   */
  settle(merged: number): void {
    if (this.#unsettled === undefined || this.#unsettled.seq > merged) return
    this.#settled = this.#unsettled.upTo
    this.#unsettled = this.#latest.upTo > this.#settled ? this.#latest : undefined
    if (this.#unsettled !== undefined) this.settle(merged)
  }

  /** Saves how far the peer has acknowledged this node's changes, for each replicated path or glob in `keys`. */
  async save({ store, peer, ownEpoch, sharing }: Peering, keys: readonly string[]): Promise<void> {
    const [seq, ever] = [this.#settled, this.latest]
    // Count this as saved only if it covers all patterns. A pattern under repair is skipped, and needs a later save.
    if (keys.length === sharing.keys.length) this.#saved = { settled: seq, latest: ever }
    const ack = { peer: peer.nodeId, epoch: peer.epoch, seq, ever, ownEpoch }
    await store.saveAcknowledgements(keys.map((key) => ({ ...ack, key })))
  }
}
