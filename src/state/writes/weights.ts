import { type Entry, sizeOf } from '../../core/entry.ts'

/**
 * Weighs work against writing one character. A merge by member adds metadata for its patch, and rebuilds the stored
 * entry. A write filter or a schema parses the data. Each write of a batch also has a fixed cost.
 */
export const WEIGHTS = { mergedPatch: 16, mergedEntry: 4, judged: 8, batched: 256 }

/** The estimated cost of a write or batch, in characters. */
export interface Load {
  /** Counts all the data that it processes, also the stored entry that it reads. */
  readonly weight: number
  /** Names the written path. A batch names the path of its first patch, and queues with other patches of it. */
  readonly path?: string
  readonly isPatch?: boolean
  /** Estimates how much the write enlarges its entry. Default 0. */
  readonly growth?: number
  /** The loads of a batch's writes. */
  readonly parts?: readonly Load[]
}

/** Estimates the cost of decoding and rewriting an entry's per-field merge metadata, in characters of data. */
export function membersWeight(entry: Entry | undefined): number {
  return 8 * (entry?.members?.length ?? 0)
}

/** Estimates the CPU cost of merging a patch per field. The unit is the cost of writing one character. */
export function mergingWeight(patch: string, held: Entry | undefined): number {
  return 65_536 + 192 * patch.length + 24 * (held === undefined ? 0 : sizeOf(held))
}
