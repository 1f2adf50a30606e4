import type { Peering } from '../protocol/peering.ts'

/** A peer's acknowledgement: how far it has this node's feed (`upTo`), and where its own feed ended then (`seq`). */
interface Ack {
  readonly upTo: number
  readonly seq: number
}

/**
 * Tracks a peer's acknowledgements. An acknowledgement is settled once all changes that the peer made before it are
 * merged here. Only then may a tombstone be purged, or an older version still in flight could undo the delete.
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

  /** True if a position has advanced since the last save. */
  get isUnsaved(): boolean {
    return this.#settled > this.#saved.settled || this.latest > this.#saved.latest
  }

  /** Records an acknowledgement up to `upTo`, sent at the peer's sequence number `seq`. */
  note(upTo: number, seq: number): void {
    if (upTo >= this.#latest.upTo) this.#latest = { upTo, seq }
    this.#unsettled ??= this.#latest
  }

  /**
   * Marks an acknowledgement as safe for tombstone collection (settled) once all changes that the peer made before
   * sending it are merged here. Call this only while no repair runs.
   * @param merged the position up to which the peer's feed is durable here
   */
  settle(merged: number): void {
    if (this.#unsettled === undefined || this.#unsettled.seq > merged) return
    this.#settled = this.#unsettled.upTo
    this.#unsettled = this.#latest.upTo > this.#settled ? this.#latest : undefined
    if (this.#unsettled !== undefined) this.settle(merged)
  }

  /** Stores how far the peer has acknowledged these keys: the latest position, and the one safe for tombstone GC. */
  async save({ store, peer, ownEpoch }: Peering, keys: readonly string[]): Promise<void> {
    const [seq, ever] = [this.#settled, this.latest]
    this.#saved = { settled: seq, latest: ever }
    const ack = { peer: peer.nodeId, epoch: peer.epoch, seq, ever, ownEpoch }
    await store.saveAcknowledgements(keys.map((key) => ({ ...ack, key })))
  }
}
