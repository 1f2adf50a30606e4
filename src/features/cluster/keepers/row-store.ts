import { ROW_FOLDERS, type RegistryStore, type Row, TABLE } from '../registry/embedded.ts'
import type { Position } from './messages.ts'

/** A Raft node's persistent state. */
export interface KeeperRecord {
  readonly term: number
  readonly vote: string
  readonly position: Position
}

const RECORD = 'cluster/keeper'

const EMPTY: KeeperRecord = { term: 0, vote: '', position: { term: 0, index: 0 } }
/**
 * Initial Raft state of a node whose registry already had data before Raft was enabled. The log index is 1, so that
 * this node wins elections against empty nodes.
 */
const SINGLE_NODE: KeeperRecord = { term: 0, vote: '', position: { term: 0, index: 1 } }

/**
 * Stores a node's Raft state together with the replicated records. Each write is atomic, and durable when it resolves.
 */
export class RowStore {
  readonly store: RegistryStore

  constructor(store: RegistryStore) {
    this.store = store
  }

  async read(): Promise<KeeperRecord> {
    const text = (await this.store.newest(RECORD))?.data
    if (text) return JSON.parse(text) as KeeperRecord
    return (await this.store.newest(TABLE))?.data ? SINGLE_NODE : EMPTY
  }

  async rows(): Promise<Row[]> {
    const table = (await this.store.newest(TABLE))?.data
    const rows: Row[] = table ? [[TABLE, table]] : []
    for (const folder of ROW_FOLDERS) {
      const { entries } = await this.store.list(`${folder}/*`)
      for (const entry of entries) rows.push([entry.path, entry.data])
    }
    return rows
  }

  async write(record: KeeperRecord, rows: readonly Row[] = []): Promise<void> {
    const all: readonly Row[] = [...rows, [RECORD, JSON.stringify(record)]]
    await this.store.write(all.map(([path, text]) => ({ path, decide: () => text })))
  }

  async replace(record: KeeperRecord, rows: readonly Row[]): Promise<void> {
    const kept = new Set(rows.map(([path]) => path))
    const gone = (await this.rows()).filter(([path]) => !kept.has(path))
    await this.write(record, [...gone.map(([path]): Row => [path, null]), ...rows])
  }
}
