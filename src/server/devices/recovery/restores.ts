import { pack, unpack } from '../../../core/codec.ts'
import type { Engine } from '../../../store/engine.ts'
import { inHistory, unpackIdentity } from '../../../store/epochs/identity.ts'
import { IDENTITY_KEY } from '../../../store/layout.ts'
import { readMetadata } from '../../../store/reading.ts'
import { RECORD } from '../../../store/records.ts'
import type { Position, Store } from '../../../store/store.ts'

const RESTORES_KEPT = 5

/** The store's packed identity and sequence number in a backup, and the epoch that its restore began. */
type Row = [identity: Uint8Array, seq: number, into: string, isWhole: boolean]

/** The backups from which a store's data stems. The store itself forgets their positions at a restore. */
export class Restores {
  readonly #store: Store
  #rows: Row[] = []

  constructor(store: Store) {
    this.#store = store
  }

  get isRestored(): boolean {
    return this.#rows.length > 0
  }

  async load(): Promise<void> {
    const bytes = await readMetadata(this.#store, RECORD.restores)
    this.#rows = bytes ? (unpack(bytes) as Row[]) : []
  }

  /**
   * Records the backup that the store has just been filled from.
   * @param isWhole false if the backup lacks damaged records
   * @param renew gives the store its new epoch
   */
  async record(engine: Pick<Engine, 'get'>, isWhole: boolean, renew: () => Promise<void>) {
    const store = this.#store
    const [identity, { seq }] = [engine.get(IDENTITY_KEY)!, store]
    await renew()
    await this.load()
    const rows = [[identity, seq, store.epoch, isWhole], ...this.#rows].slice(0, RESTORES_KEPT)
    await store.saveNotes([{ name: RECORD.restores, value: pack(rows) }])
  }

  /** True if a backup had all changes up to this position, and none can have been lost since. */
  include(position: Position): boolean {
    let { epoch } = this.#store
    for (const [bytes, seq, into, isWhole] of this.#rows) {
      if (into !== epoch || !isWhole) return false
      const identity = unpackIdentity(bytes)
      if (inHistory(identity, seq, position)) return true
      epoch = identity.epoch
    }
    return false
  }

  hadEpoch(epoch: string): boolean {
    return this.#rows.some(([bytes]) => unpackIdentity(bytes).epoch === epoch)
  }
}
