import { ROW_FOLDERS, type RegistryStore, type Row, TABLE } from '../registry/embedded.ts'
import type { Position } from './messages.ts'

/** A Raft node's persistent state. */
export interface KeeperRecord {
  readonly term: number
  readonly vote: string
  readonly position: Position
  /** True if the disk is new or rolled back, so that the node may have forgotten votes and confirmed changes. */
  readonly mayHaveForgotten?: boolean
  /** True if rows of any age were lost, so that only a snapshot makes them whole. */
  readonly hasHoles?: boolean
}

const RECORD = 'cluster/keeper'

/** Matches the paths of rows. Damage may leave other paths, which can't be deleted. */
const ROW_PATH = /^cluster(\/\w+){1,2}$/

export const EMPTY: KeeperRecord = {
  term: 0,
  vote: '',
  position: { term: 0, index: 0 },
  mayHaveForgotten: true,
}
/**
 * Initial Raft state of a node whose registry already had data before Raft was enabled. The log index is 1, so that
 * this node wins elections against empty nodes.
 */
const SINGLE_NODE: KeeperRecord = { ...EMPTY, position: { term: 0, index: 1 } }

/**
 * Stores a node's Raft state together with the replicated records. Each write is atomic, and durable when it resolves.
 */
export class RowStore {
  readonly store: RegistryStore
  /** The damaged paths that the disk still reported after the last snapshot. They hide no row. */
  #repaired = new Set<string>()
  #knownLoss: string | undefined

  constructor(store: RegistryStore) {
    this.store = store
    this.#knownLoss = store.disk?.damage.lost
  }

  /** True if a read has skipped a damaged row since the last snapshot, or the open disk has lost writes. */
  get isDamaged(): boolean {
    if (this.store.disk?.damage.lost !== this.#knownLoss) return true
    return this.#damaged.some((path) => !this.#repaired.has(path))
  }

  get #damaged(): readonly string[] {
    return this.store.disk?.damage.paths() ?? []
  }

  /** Records that the disk was rolled back, by a restore or by lost writes. */
  async markSetBack({ hasHoles }: { readonly hasHoles: boolean }): Promise<void> {
    // A disk without a record is doubted anyway, and may belong to a registry on a single node.
    if (!hasHoles && !(await this.store.newest(RECORD))?.data) return
    await this.write({ ...(await this.read()), mayHaveForgotten: true, hasHoles })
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
    const kept = new Set([RECORD, ...rows.map(([path]) => path)])
    const held = [...(await this.rows()).map(([path]) => path), ...this.#damaged]
    const gone = held.filter((path) => !kept.has(path) && ROW_PATH.test(path))
    await this.write(record, [...gone.map((path): Row => [path, null]), ...rows])
    this.#repaired = new Set(this.#damaged)
    this.#knownLoss = this.store.disk?.damage.lost
  }
}
