import { pack, unpack } from '../../core/codec.ts'
import type { Store } from '../../store/store.ts'
import { readReceipts, type Receipt, receiptTuples } from './receipt-codec.ts'

const NOTES = 'applied/'

/** The durable record of the receipts of this node and its peers. */
export class Receipts {
  readonly #store: Store
  readonly #byNode = new Map<string, readonly Receipt[]>()

  constructor(store: Store) {
    this.#store = store
  }

  /** Loads the receipts, and deletes those of unknown or forgotten nodes. */
  async load(isKnown: (nodeId: string) => boolean): Promise<void> {
    for (const { name, value } of await this.#store.notes(NOTES)) {
      const nodeId = name.slice(NOTES.length)
      if (isKnown(nodeId)) this.#byNode.set(nodeId, readReceipts(unpack(value)))
      else await this.#store.saveNotes([{ name }])
    }
  }

  of(nodeId: string): readonly Receipt[] {
    return this.#byNode.get(nodeId) ?? []
  }

  find(nodeId: string, path: string): Receipt | undefined {
    return this.of(nodeId).find((receipt) => receipt.path === path)
  }

  /** The paths that any node reports on. */
  get paths(): Set<string> {
    return new Set([...this.#byNode.values()].flat().map(({ path }) => path))
  }

  /** Replaces all receipts of a node; false if nothing changed. */
  async replace(nodeId: string, receipts: readonly Receipt[]): Promise<boolean> {
    if (JSON.stringify(receipts) === JSON.stringify(this.of(nodeId))) return false
    await this.#store.saveNotes([{ name: NOTES + nodeId, value: pack(receiptTuples(receipts)) }])
    this.#byNode.set(nodeId, receipts)
    return true
  }
}
