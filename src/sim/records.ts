import { tombstone } from '../core/entry.ts'
import { ceilingOf } from '../store/commit/replaced.ts'
import { unpackIdentity } from '../store/epochs/identity.ts'
import type { StoredVersion } from '../store/stored-version.ts'
import { IDENTITY_KEY } from '../store/layout.ts'
import type { MemoryEngine } from '../store/memory.ts'
import { deletedBy, type RangeDelete, unpackRangeDelete } from '../store/range-delete.ts'
import { isVersionStep, type StoreStep } from '../store/store-engine.ts'

/** Extracts the entries from a batch of storage operations. */
export function storedBy(steps: readonly StoreStep[]): StoredVersion[] {
  return steps.flatMap((step) => (isVersionStep(step) && step.held) || [])
}

/** Reads the stored record of every path from a copy of a disk. */
export function records(contents: MemoryEngine): StoredVersion[] {
  return contents.all.map((stored) => effectiveRecord(stored, contents))
}

export function rangeDeletes(contents: MemoryEngine): RangeDelete[] {
  return contents.items('r', 's').map(([, value]) => unpackRangeDelete(value))
}

/** Returns a path's record as readers see it: a tombstone if a pending range delete covers it. */
export function effectiveRecord(stored: StoredVersion, contents: MemoryEngine): StoredVersion {
  const range = deletedBy(stored, rangeDeletes(contents))
  if (range === undefined) return stored
  const { path } = stored.entry
  // A copy of a disk lacks the identity if that record is corrupt.
  const identity = contents.get(IDENTITY_KEY)
  const nodeId = identity === undefined ? '' : unpackIdentity(identity).nodeId
  const floor = ceilingOf(stored)
  const timestamp = floor < range.stamp ? range.stamp : floor + 1n
  return { entry: tombstone(path, timestamp, nodeId), seq: Infinity, from: '' }
}
