import { matches } from '../../core/path.ts'
import type { SequencedEntry, Store } from '../../store/store.ts'
import type { Arrival } from './arrival.ts'
import type { Hello } from '../protocol/messages.ts'
import { isItsEpoch } from '../protocol/epochs.ts'

/**
 * Size up to which an acknowledged entry certainly reached the peer. A larger one may have been held back from an
 * older release.
 */
const MAX_CERTAIN_CHARACTERS = 4 * 1024 * 1024

/** Determines from a peer's checkpoints which local entries it had when the link began. */
export class HadEntries {
  readonly #store: Store
  readonly #peer: Hello
  readonly #keys: readonly string[]
  readonly #named: Arrival['named']
  /** This store's sequence number when the link began. */
  readonly #beganAt: number

  constructor(store: Store, peer: Hello, keys: readonly string[], { named }: Arrival) {
    this.#store = store
    this.#peer = peer
    this.#keys = keys
    this.#named = named
    this.#beganAt = store.seq
  }

  /**
   * True for a change between the peer's checkpoint and the start of the link.
   * @param keys the keys not yet repaired
   */
  lacks(path: string, seq: number, keys: readonly string[]): boolean {
    return keys.some((key) => {
      const named = this.#named[this.#keys.indexOf(key)]
      return named !== undefined && seq > named.seq && seq <= this.#beganAt && matches(key, path)
    })
  }

  /** Indexes of the entries that the peer once had, since it sent or acknowledged them; undefined if unknown. */
  async places(found: readonly SequencedEntry[], key: string): Promise<number[] | undefined> {
    const named = this.#named[this.#keys.indexOf(key)]
    if (named === undefined || !this.#peer.features?.includes('had')) return undefined
    if (found.some(({ entry }) => (entry.data?.length ?? 0) > MAX_CERTAIN_CHARACTERS))
      return undefined
    const { nodeId } = this.#peer
    const from = this.#store.checkpoint(nodeId, key)
    const isWhole = from !== undefined && isItsEpoch(this.#peer, from.epoch)
    const places: number[] = []
    for (const [place, { entry, seq }] of found.entries()) {
      const came = seq > named.seq && isWhole && (await this.#store.placed(entry.path))?.from
      if (seq <= named.seq || came === nodeId) places.push(place)
    }
    return places
  }
}
