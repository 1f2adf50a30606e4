import { pack } from '../../core/codec.ts'
import type { Store } from '../../store/store.ts'
import type { Addresses } from './addresses.ts'
import type { Link } from '../link/link.ts'

/** The name of a note that exists once the initial sync has completed. */
const NOTE = 'synced'

/** Tracks whether the initial sync has completed: with the leader, or else with any peer. */
export class FirstSync {
  readonly #store: Store
  readonly #addresses: Addresses
  readonly #links: ReadonlyMap<string, Link>
  #isOver = false

  constructor(store: Store, addresses: Addresses, links: ReadonlyMap<string, Link>) {
    this.#store = store
    this.#addresses = addresses
    this.#links = links
  }

  /**
   * True once the initial sync has completed, in this run or an earlier one. Also true if the node dials no address.
   * @throws errors of the store
   */
  async isOver(): Promise<boolean> {
    if (this.#isOver || this.#addresses.linked.length === 0) return true
    const notes = await this.#store.notes(NOTE)
    if (notes.length === 0) {
      if (!this.#hasRepairedLink) return false
      await this.#store.saveNotes([{ name: NOTE, value: pack(true) }])
    }
    this.#isOver = true
    return true
  }

  get #hasRepairedLink(): boolean {
    const follows = this.#addresses.linked.some(({ leads }) => leads)
    return [...this.#links.values()].some(({ leads, session }) => {
      return (leads || !follows) && session?.open === true && session.unrepaired.length === 0
    })
  }
}
