import { untilDone } from '../../core/once.ts'
import { pack } from '../../core/codec.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import { flag, list, record, stamp, text, texts } from '../protocol/fields.ts'
import type { Relocation } from '../protocol/messages.ts'
import { readDecodedMetadata } from '../protocol/records.ts'

const MAX_ANNOUNCED = 8

interface AnnouncedAddress {
  readonly url: string
  /** The node id that the leader announced with `url`. A connection to any other node at `url` is refused. */
  readonly node: string
}

interface SavedAddresses {
  readonly configured: readonly string[]
  /** The addresses last set by an operator, in the options or at runtime. */
  readonly named: readonly string[]
  /** The addresses announced by the leader, newest first. */
  readonly announced: readonly AnnouncedAddress[]
  /** The timestamp of the leader's latest announcement of a new address; 0 if there was none. */
  readonly stamp: bigint
  /** True while the leader's announced change of address is in effect. The new address is `announced[0]`. */
  readonly moves: boolean
}

const SAVED = record<SavedAddresses>({
  configured: texts,
  named: texts,
  announced: list(record({ url: text, node: text })),
  stamp,
  moves: flag,
})

/**
 * A follower's durable list of its leader's addresses. The leader or an operator can update the list, and the latest
 * update wins. A restart with different configured addresses resets the list.
 */
export class LeaderAddresses {
  readonly #store: Store
  #saved: SavedAddresses

  constructor(store: Store, configured: readonly string[]) {
    this.#store = store
    this.#saved = { configured, named: configured, announced: [], stamp: 0n, moves: false }
  }

  readonly load = untilDone(async () => {
    const saved = await readDecodedMetadata(this.#store, RECORD.leader, SAVED)
    if (saved === undefined) return
    const isSame = JSON.stringify(saved.configured) === JSON.stringify(this.#saved.configured)
    if (isSame) this.#saved = saved
    // Delete the metadata record, or it would apply again if the old options returned.
    else await this.#store.saveNotes([{ name: RECORD.leader }])
  })

  get urls(): readonly string[] {
    const { announced, named } = this.#saved
    return [...new Set([...announced.map(({ url }) => url), ...named])]
  }

  get named(): readonly string[] {
    return this.#saved.named
  }

  /** The new address that the leader has announced it is moving to; undefined if no move is announced. */
  get announced(): string | undefined {
    const { announced, moves } = this.#saved
    return moves ? announced[0]?.url : undefined
  }

  /** Returns the node id that the leader announced for an address; undefined if any node is accepted there. */
  nodeAt(url: string): string | undefined {
    const { announced, named } = this.#saved
    return named.includes(url) ? undefined : announced.find((each) => each.url === url)?.node
  }

  /** Replaces all of the leader's addresses with those from an operator. */
  async name(urls: readonly string[]): Promise<void> {
    await this.load()
    await this.#save({ ...this.#saved, named: urls, announced: [], moves: false })
  }

  /** True if this node has not yet saved the given announcement of its leader's new address. */
  isNew({ stamp }: Relocation): boolean {
    return stamp !== this.#saved.stamp
  }

  /**
   * Saves the new address that the leader has announced. That address is dialed first from now on.
   * @param linked the address of the current connection to the leader; it stays in the list of addresses
   */
  async take({ stamp, url, node }: Relocation, linked: string): Promise<void> {
    const before = this.#saved.announced.filter((each) => {
      return each.url !== url && (each.url !== this.announced || each.url === linked)
    })
    const announced =
      url === undefined ? before : [{ url, node }, ...before].slice(0, MAX_ANNOUNCED)
    await this.#save({ ...this.#saved, announced, stamp, moves: url !== undefined })
  }

  async #save(saved: SavedAddresses): Promise<void> {
    await this.#store.saveNotes([{ name: RECORD.leader, value: pack(SAVED.write(saved)) }])
    this.#saved = saved
  }
}
