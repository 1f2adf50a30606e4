import type { Store } from '../../store/store.ts'
import type { Hello } from '../protocol/messages.ts'

/** A peer's acknowledged positions in this node's feed. */
interface Reached {
  /** The highest settled position; see `Acknowledged`. */
  readonly settled: number
  /** The highest acknowledged position. */
  readonly latest: number
}

/** Saves a linked peer's acknowledgements in the store. */
export class KeptAcknowledgements {
  readonly #store: Store
  readonly #peer: Hello
  /** This store's epoch when the link began. */
  readonly #ownEpoch: string
  #kept: Reached = { settled: 0, latest: 0 }

  constructor(store: Store, peer: Hello) {
    this.#store = store
    this.#peer = peer
    this.#ownEpoch = store.epoch
  }

  /** True if there are unsaved acknowledgements. */
  lacks({ settled, latest }: Reached): boolean {
    return settled > this.#kept.settled || latest > this.#kept.latest
  }

  /** Saves the positions for the given keys. */
  async save({ settled, latest }: Reached, keys: readonly string[]): Promise<void> {
    this.#kept = { settled, latest }
    const { nodeId: peer, epoch } = this.#peer
    const said = { peer, epoch, seq: settled, ever: latest, ownEpoch: this.#ownEpoch }
    await this.#store.saveAcknowledgements(keys.map((key) => ({ ...said, key })))
  }
}
