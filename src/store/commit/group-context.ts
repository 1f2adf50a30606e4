import type { TimeSlice } from '../../core/time-slice.ts'
import type { HybridClock } from '../../core/hlc.ts'
import type { VersionHistory } from '../history/version-history.ts'
import type { Annotator, Delivered, Delivery, Horizon } from '../store.ts'
import type { StoredVersion } from '../stored-version.ts'
import type { RangeDelete } from '../range-delete.ts'
import type { Corrections } from './corrections.ts'
import type { Knowledge } from './replaced.ts'
import type { WithholdingContext } from '../withheld/withholding.ts'
import type { Migrator } from '../migrator.ts'
import type { Entry } from '../../core/entry.ts'
import type { EngineOp } from '../engine.ts'

export interface GroupContext extends WithholdingContext, Knowledge {
  readonly epoch: string
  readonly run: string
  readonly clock: HybridClock
  readonly corrections: Corrections
  /** The age from which additions may fold. Default: 30 days. */
  readonly tombstoneTtlMs?: number | undefined
  /** Returns an upper bound on the timestamps of any garbage-collected tombstones for `path`. */
  horizon(path: string): bigint
  /** Lists the GC horizons, with the changes that a commit has staged so far. */
  horizons(group: { readonly metadata: ReadonlyMap<string, EngineOp> }): readonly Horizon[]
  readonly archive?: VersionHistory | undefined
  readonly migrator?: Migrator | undefined
  readonly annotator?: Annotator | undefined
  readonly guards: Iterable<(entry: Entry) => void>
  /** Returns the record that is durably stored for a path; undefined if there is none. */
  held(path: string): StoredVersion | undefined
  /** Reads a durable metadata record by its storage key. No other server may change it before this commit. */
  note(key: string): Uint8Array | undefined
  /** The most characters of stored entries that one atomic write may read into memory. Default: no limit. */
  readonly maxLoadedCharacters?: number | undefined
  /** Lets a request with many writes yield to the event loop between them. */
  readonly slice: TimeSlice
  /** Applies the write of an offline client once. */
  deliver(origin: string, delivery: Delivery): Promise<Delivered>
  /** True if the path's record is corrupt on disk. */
  isDamaged(path: string): boolean
  /** Deletes of whole globs whose per-entry tombstones are not all written yet. */
  readonly rangeDeletes: readonly RangeDelete[]
}
