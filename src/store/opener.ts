import type { Env } from '../core/env.ts'
import type { HistoryPolicy } from './history/policy.ts'
import type { Store } from './store.ts'
import type { Volume } from './volume.ts'

/** The settings that a node passes to its store. */
export interface StoreNode {
  /** The node's id: 1 to 64 of `A-Za-z0-9_.-`. Default: the one kept in the store, or a new random one. */
  readonly nodeId?: string
  /** A peer's entry stays hidden while its timestamp is more than this far in the future. Default 60,000 ms. */
  readonly maxClockDriftMs?: number
  /** How long each addition to a counter keeps its own time. Default 30 days. */
  readonly tombstoneTtlMs?: number
  /** Selects the paths whose earlier versions are kept, and how many. Default: no history. */
  readonly history?: HistoryPolicy
  /** Warns the operator of a setting that can lose data. */
  readonly warn?: (message: string) => void
  /** Runs before a new, empty store is created on a database server, and prevents that by throwing. */
  readonly beforeCreate?: () => Promise<void>
}

/** The settings of a store on the local disk or in memory. */
export interface LocalStoreOptions extends StoreNode {
  /** Size limit of the read cache, in characters of paths and data. Default 33,554,432, less on a small heap. */
  readonly cacheCharacters?: number
  /** Maximum tombstones that a glob delete writes per commit. Default 500. */
  readonly deletesPerStep?: number
}

/** Opens a store on a database server, which a node uses instead of its own disk. */
export interface StoreOpener {
  /** The data directory of the node, if the store uses one. Indexes and events are then kept there too. */
  readonly directory?: string | undefined
  /** Opens the place of the node's files. */
  openVolume(): Promise<Volume>
  /** Opens or creates the store. The caller must close it. */
  open(env: Env, node: StoreNode): Promise<Store>
}
