import { pack, unpack } from '../../core/codec.ts'
import type { Hash } from '../../core/entry.ts'
import type { Store } from '../../store/store.ts'

const NOTES = 'reached/'

/**
 * The durable record of which node was found at each dialed address. An unreached address may belong to any node, with
 * any keys.
 */
export class ReachedAddresses {
  readonly #store: Store
  readonly #hash: Hash
  /**
   * Node ids by note name; empty if an older release recorded no id. Notes are named by the hash of the address,
   * which may have any characters.
   */
  readonly #nodes = new Map<string, string>()
  #loaded: Promise<void> | undefined

  constructor(store: Store, hash: Hash) {
    this.#store = store
    this.#hash = hash
  }

  /**
   * Loads the record; does nothing after the first success.
   * @param configured the addresses to keep; others are deleted
   */
  load(configured: readonly string[]): Promise<void> {
    this.#loaded ??= this.#load(new Set(configured.map((url) => this.#nameOf(url)))).catch(
      (error: unknown) => {
        this.#loaded = undefined
        throw error
      },
    )
    return this.#loaded
  }

  has(url: string): boolean {
    return this.#nodes.has(this.#nameOf(url))
  }

  /** The id of the node last found at the address, if known. */
  at(url: string): string | undefined {
    return this.#nodes.get(this.#nameOf(url)) || undefined
  }

  /** Counts the distinct other nodes at the addresses; an unreached address counts as one. */
  count(urls: readonly string[]): number {
    const nodes = urls.map((url) => this.#nodes.get(this.#nameOf(url)) || url)
    return new Set(nodes.filter((node) => node !== this.#store.nodeId)).size
  }

  /** Records the node at an address. Returns the id of the node that it replaces, if any. */
  async note(url: string, nodeId: string): Promise<string | undefined> {
    const name = this.#nameOf(url)
    const before = this.#nodes.get(name)
    if (before === nodeId) return undefined
    await this.#store.saveNotes([{ name, value: pack(nodeId) }])
    this.#nodes.set(name, nodeId)
    return before || undefined
  }

  async #load(configured: ReadonlySet<string>): Promise<void> {
    const gone: { name: string }[] = []
    for (const { name, value } of await this.#store.notes(NOTES)) {
      const node = unpack(value)
      if (!configured.has(name)) gone.push({ name })
      // A record made during loading is newer.
      else if (!this.#nodes.has(name)) this.#nodes.set(name, typeof node === 'string' ? node : '')
    }
    if (gone.length > 0) await this.#store.saveNotes(gone)
  }

  #nameOf(url: string): string {
    return NOTES + this.#hash(url)
  }
}
