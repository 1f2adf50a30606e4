import type { StoreNode } from './opener.ts'

/** Options for opening a store. */
export interface LocalStoreOptions extends StoreNode {
  /** Bound of the read cache, in characters of paths and data. Default 33,554,432. */
  readonly cacheCharacters?: number
  /** Maximum tombstones that a glob delete writes per commit. Default 500. */
  readonly deletesPerStep?: number
}
