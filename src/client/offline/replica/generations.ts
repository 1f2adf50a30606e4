import { bucketOf } from '../../../core/hash-tree.ts'
import type { HeadRow } from '../storage/schema.ts'

// A head names buckets rather than paths, since the path of a hidden entry must leave the disk with it.

/** Limits on the earlier generations in the head, which each transaction reads. */
const MAX_GENERATIONS = 16
const MAX_BUCKETS = 64

/** Lists the earlier generations for the head of a save that drops the versions at these paths. */
export function listEarlier(head: HeadRow, dropped: readonly string[]): HeadRow['earlier'] {
  if (dropped.length === 0) return head.earlier
  const buckets = [...new Set(dropped.map(bucketOf))]
  if (buckets.length > MAX_BUCKETS) return undefined
  return [...(head.earlier ?? []), { id: head.generation, buckets }].slice(-MAX_GENERATIONS)
}

/** Finds the buckets that have lost versions since a generation; undefined if the head does not go back so far. */
export function findDropped(
  head: HeadRow | undefined,
  generation: string | undefined,
): Set<number> | undefined {
  if (head?.generation === generation) return new Set()
  const earlier = head?.earlier ?? []
  const from = earlier.findIndex(({ id }) => id === generation)
  return from === -1 ? undefined : new Set(earlier.slice(from).flatMap(({ buckets }) => buckets))
}
