import { pack, unpack } from '../../../core/codec.ts'
import { skerryError } from '../../../core/errors.ts'
import { readMetadata } from '../../../store/reading.ts'
import { RECORD } from '../../../store/records.ts'
import { isOwnEpoch } from '../../protocol/epochs.ts'
import type { Resume } from '../../protocol/messages.ts'
import type { Peering, Refill, SessionExtension } from '../../protocol/peering.ts'
import type { Directions, Offer } from '../../protocol/sharing.ts'

/**
 * Gets a node that has lost data the keys back that it pushed to its leader, whether it is a new machine, was restored,
 * or has a disk that lost writes. It takes them too, until its first repair is complete. An offer holds for a whole
 * link, so each change of it ends the link.
 *
 * A metadata record holds `true` while that runs, and then the epoch that has the keys back. So a leader that is
 * restored later, and remembers an older epoch of this node, does not start it again.
 */
export class PushedEntryRefill implements Refill {
  readonly #usual: Offer
  readonly #pushed: readonly string[]
  #isTaking = false

  constructor(usual: Offer, directions: Directions | undefined) {
    this.#usual = usual
    this.#pushed = usual.sends.filter(
      (key) => directions?.get(key) === 'push' && !usual.takes.includes(key),
    )
  }

  get isTaking(): boolean {
    return this.#isTaking
  }

  get offer(): Offer {
    const usual = this.#usual
    return this.#isTaking ? { ...usual, takes: [...usual.takes, ...this.#pushed] } : usual
  }

  attach(link: Peering): SessionExtension {
    return {
      beforeStream: (resume) => this.#begin(link, resume),
      allRepaired: () => this.#end(link),
    }
  }

  /** @throws SKERRY_LINK_CLOSED to begin the refill, if the leader saw this node with an earlier data directory */
  async #begin({ store, peer }: Peering, { isSuccessor }: Resume): Promise<void> {
    if (this.#pushed.length === 0 || this.#isTaking) return
    const name = RECORD.refill + peer.nodeId
    const record = await readMetadata(store, name)
    const saved = record && (unpack(record) as true | string)
    if (saved !== true) {
      if (!isSuccessor || (saved !== undefined && isOwnEpoch(store, saved))) return
      await store.saveNotes([{ name, value: pack(true) }])
    }
    this.#isTaking = true
    throw skerryError('LINK_CLOSED', 'this node links again, to get its pushed keys back')
  }

  /** @throws SKERRY_LINK_CLOSED to end a refill, now that all shared patterns are in sync */
  async #end({ store, peer }: Peering): Promise<void> {
    if (!this.#isTaking) return
    await store.saveNotes([{ name: RECORD.refill + peer.nodeId, value: pack(store.epoch) }])
    this.#isTaking = false
    throw skerryError('LINK_CLOSED', 'this node has its pushed keys back, and links again')
  }
}
