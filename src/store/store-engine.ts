import type { Hash } from '../core/entry.ts'
import type { CreationRange } from './creation-index.ts'
import type { DamageListener, Engine, EngineOp } from './engine.ts'
import type { Held } from './held.ts'

/** A step that changes the version of a path. A write has at most one for each path. */
export interface HeldStep {
  readonly path: string
  /** The new record; left out to remove the path. */
  readonly held?: Held
  /** The previous record. The engine may rely on it. */
  readonly old: Held | undefined
}

/** One step of an atomic write of a store. */
export type StoreStep = EngineOp | HeldStep

/**
 * The selection and order of a walk:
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

export type Walk = Order & {
  /** The most items to return; all of them by default. */
  readonly limit?: number
  /** Gets the `heldKey` of each damaged record that the walk skips. */
  readonly damaged?: DamageListener | undefined
}

/** The port from a store to its disk: an {@link Engine} that also keeps the record of each path, in several orders. */
export interface StoreEngine extends Engine {
  held(path: string): Held | undefined
  /** Reads records in chunks, from a snapshot taken at the call. */
  walk(walk: Walk): AsyncIterable<readonly Held[]>
  write(steps: readonly StoreStep[], shown?: () => void): Promise<void>
}

export function isHeldStep(step: StoreStep): step is HeldStep {
  return 'path' in step
}
