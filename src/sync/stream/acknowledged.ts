import type { Peering } from '../protocol/peering.ts'

/** A peer's acknowledgement of this node's changes through `upTo`. `seq` is the peer's own latest change. */
interface Ack {
  readonly upTo: number
  readonly seq: number
}

/**
 * Tracks a peer's acknowledgements. One counts as settled once this node has merged all the peer's earlier changes.
 * Purging a tombstone needs a settled acknowledgement; otherwise an older version in flight could undo the delete.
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

  /** True if the peer's latest acknowledgement, or the latest one safe for tombstone GC, is not yet saved. */
  get isUnsaved(): boolean {
    return this.#settled > this.#saved.settled || this.latest > this.#saved.latest
  }

  /** Records that the peer acknowledged this node's changes up to `upTo`, when its own feed had reached `seq`. */
  note(upTo: number, seq: number): void {
    if (upTo >= this.#latest.upTo) this.#latest = { upTo, seq }
    this.#unsettled ??= this.#latest
  }

  /**
   * Marks the peer's acknowledgement as safe for tombstone collection, once this node has merged all changes that the
   * peer made before acknowledging. Call this method only while no repair runs.
   * @param merged the sequence number up to which the peer's changes are durable on this node
   */
  settle(merged: number): void {
    if (this.#unsettled === undefined || this.#unsettled.seq > merged) return
    this.#settled = this.#unsettled.upTo
    this.#unsettled = this.#latest.upTo > this.#settled ? this.#latest : undefined
    if (this.#unsettled !== undefined) this.settle(merged)
  }

  /** Saves two acknowledged feed positions for `keys`: the peer's latest, and the latest safe for tombstone GC. */
  async save({ store, peer, ownEpoch }: Peering, keys: readonly string[]): Promise<void> {
    const [seq, ever] = [this.#settled, this.latest]
    this.#saved = { settled: seq, latest: ever }
    const ack = { peer: peer.nodeId, epoch: peer.epoch, seq, ever, ownEpoch }
    await store.saveAcknowledgements(keys.map((key) => ({ ...ack, key })))
  }
}
