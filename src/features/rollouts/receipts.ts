import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import { DurableMap } from '../../sync/protocol/records.ts'
import { readReceipts, type Receipt, receiptTuples } from './receipt-codec.ts'

/** The stored receipts (reports on applied settings) of this node and its peers, by node id. */
export class Receipts extends DurableMap<readonly Receipt[]> {
  constructor(store: Store) {
    super(store, RECORD.receipts, { write: receiptTuples, read: readReceipts })
  }

  of(nodeId: string): readonly Receipt[] {
    return this.get(nodeId) ?? []
  }

  find(nodeId: string, path: string): Receipt | undefined {
    return this.of(nodeId).find((receipt) => receipt.path === path)
  }

  get paths(): Set<string> {
    return new Set([...this.values()].flat().map(({ path }) => path))
  }

  /** Replaces the stored reports about which settings a node has applied. Returns false if nothing changed. */
  async replace(nodeId: string, receipts: readonly Receipt[]): Promise<boolean> {
    if (JSON.stringify(receipts) === JSON.stringify(this.of(nodeId))) return false
    await this.save(nodeId, receipts)
    return true
  }
}
