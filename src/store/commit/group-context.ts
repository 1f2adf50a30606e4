import type { HybridClock } from '../../core/hlc.ts'
import type { Archive } from '../archive/archive.ts'
import type { Held } from '../held.ts'
import type { RangeDelete } from '../range-delete.ts'
import type { Knowledge } from './replaced.ts'
import type { WithholdingContext } from '../withheld/withholding.ts'

/** The parts of the store that a group uses. */
export interface GroupContext extends WithholdingContext, Knowledge {
  readonly epoch: string
  readonly clock: HybridClock
  /** Names the tallies that this node adds to; see `PeerLedger.tallyScope`. */
  tallyScope(): string
  /** The highest stamp ever collected under a key of the path. */
  horizon(path: string): bigint
  /** Left out: there is no history to keep. */
  readonly archive?: Archive
  /** The durable record of a path. */
  held(path: string): Held | undefined
  /** True if there is one that the disk has damaged. */
  isDamaged?(path: string): boolean
  /** Deletes whose tombstones are not all written yet. */
  readonly rangeDeletes?: readonly RangeDelete[]
}
