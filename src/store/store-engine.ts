import type { Hash } from '../core/entry.ts'
import type { CreationRange } from './creation-index.ts'
import type { DamageListener, Engine, EngineOp } from './engine.ts'
import type { Held } from './held.ts'

/** A step that changes the version of a path. A write has at most one for each path. */
export interface HeldStep {
  readonly path: string
  /** What is held from now on; left out: nothing. */
  readonly held?: Held
  /** What was held until now: the engine may rely on it. */
  readonly old: Held | undefined
}

/** One step of an atomic write of a store. */
export type StoreStep = EngineOp | HeldStep

/**
 * What to go through, and in which order:
 *
 * - `path`: all that the pattern may match, in the order of depth and path, behind `after`; others may be among it
 * - `change`: what changed after that number of the feed, in the order of the feed
 * - `creation`: what readers see of a glob whose only `*` is its last segment, by its creation; both times are included
 * - `hash`: by the hash of the path, `from` ≤ hash < `to`
 * - `deletion`: tombstones in the order of the feed, behind `after`
 * - `due`: deferred versions, soonest first
 */
export type Order =
  | { readonly by: 'path'; readonly pattern: string; readonly after?: string | undefined }
  | { readonly by: 'change' | 'deletion'; readonly after: number }
  | ({ readonly by: 'creation'; readonly glob: string } & CreationRange)
  | { readonly by: 'hash'; readonly hash: Hash; readonly from: string; readonly to: string }
  | { readonly by: 'due' }

/** A walk through what is held. */
export type Walk = Order & {
  /** The most items to return; all of them by default. */
  readonly limit?: number
  /** Is told of what is left out of that walk because it is damaged, by `heldKey` of its path. */
  readonly damaged?: DamageListener | undefined
}

/**
 * The port to what a store needs of a disk: beside the records of an {@link Engine}, what is held at each path, with the
 * orders in which a store reads it. Readers see what the last completed write left.
 */
export interface StoreEngine extends Engine {
  held(path: string): Held | undefined
  /** What is held in chunks, as it was at the moment of the call, whatever is written meanwhile. */
  walk(walk: Walk): AsyncIterable<readonly Held[]>
  write(steps: readonly StoreStep[], shown?: () => void): Promise<void>
}

export function isHeldStep(step: StoreStep): step is HeldStep {
  return 'path' in step
}
