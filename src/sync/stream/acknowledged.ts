import type { Store } from '../../store/store.ts'
import type { Hello } from '../protocol/messages.ts'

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
  #unsettled: Ack | undefined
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
    this.#unsettled ??= this.#latest
  }

  /** Settles acknowledgements once the peer's feed is durable here up to `merged`. No repair may be running. */
  settle(merged: number): void {
    if (this.#unsettled === undefined || this.#unsettled.seq > merged) return
    this.#settled = this.#unsettled.upTo
    this.#unsettled = this.#latest.upTo > this.#settled ? this.#latest : undefined
    if (this.#unsettled !== undefined) this.settle(merged)
  }
}

type AckPositions = Pick<Acknowledged, 'settled' | 'latest'>

/** Saves a linked peer's acknowledgements in the store. */
export class SavedAcknowledgements {
  readonly #store: Store
  readonly #peer: Hello
  /** This store's epoch when the link began. */
  readonly #ownEpoch: string
  #saved: AckPositions = { settled: 0, latest: 0 }

  constructor(store: Store, peer: Hello) {
    this.#store = store
    this.#peer = peer
    this.#ownEpoch = store.epoch
  }

  /** True if there are unsaved acknowledgements. */
  lacks({ settled, latest }: AckPositions): boolean {
    return settled > this.#saved.settled || latest > this.#saved.latest
  }

  /** Saves the positions for the given keys. */
  async save({ settled, latest }: AckPositions, keys: readonly string[]): Promise<void> {
    this.#saved = { settled, latest }
    const { nodeId: peer, epoch } = this.#peer
    const ack = { peer, epoch, seq: settled, ever: latest, ownEpoch: this.#ownEpoch }
    await this.#store.saveAcknowledgements(keys.map((key) => ({ ...ack, key })))
  }
}
