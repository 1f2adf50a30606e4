import type { StoreNode } from './opener.ts'

/** Options for opening a store. */
export interface LocalStoreOptions extends StoreNode {
  /** Bound of the read cache, in characters of paths and data. Default 33,554,432. */
  readonly cacheCharacters?: number
  /** The most tombstones of a delete by glob in one step; those of a larger one follow in more. Default 500. */
  readonly deletesPerStep?: number
}
