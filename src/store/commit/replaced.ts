import { type Entry, timestampOf } from '../../core/entry.ts'
import { timestampingNode, timestampOrigin } from '../../core/merge/merge.ts'
import type { StoredVersion, Replaced } from '../stored-version.ts'

export interface Knowledge {
  readonly nodeId: string
  /** True if any peer has acknowledged receiving the change to `path` that has the local sequence number `seq`. */
  readonly acknowledged: (path: string, seq: number) => boolean
}

/**
 * Summarises the timestamps of the versions that `entry` overwrites; undefined if there is nothing to record.
 * @param horizon the newest timestamp that a purged tombstone of this path may have had; used if `old` is undefined
 */
export function replacing(
  { entry, from, seq }: Pick<StoredVersion, 'entry' | 'from' | 'seq'>,
  old: StoredVersion | undefined,
  horizon: bigint,
  knowledge: Knowledge,
): Replaced | undefined {
  if (from !== '' || !isDatedBy(knowledge.nodeId, entry)) return lagging(entry, old, horizon)
  if (old === undefined)
    return horizon === 0n && isOwn({ entry, from }, knowledge.nodeId)
      ? undefined
      : { known: horizon }
  const timestamp = timestampOf(old.entry)
  const { known = 0n, own } = old.replaced ?? {}
  // Acknowledged writes move from `own` to `known`. Otherwise all later writes would count as acknowledged too.
  if (!isUnacknowledged(old, knowledge))
    return { known: higher(known, timestamp), ...(own && { own: { seq, stamp: own.stamp } }) }
  const stamp = higher(own?.stamp ?? 0n, timestamp)
  if (own && own.stamp < timestamp && knowledge.acknowledged(entry.path, own.seq))
    return { known: higher(known, own.stamp), own: { seq: old.seq, stamp } }
  return { known, own: { seq: own?.seq ?? old.seq, stamp } }
}

/**
 * Records that a peer's version is older than a purged tombstone of its path. The next local write must exceed both.
 */
function lagging(
  entry: Entry,
  old: StoredVersion | undefined,
  horizon: bigint,
): Replaced | undefined {
  const known = old === undefined ? horizon : (old.replaced?.known ?? 0n)
  return known > timestampOf(entry) ? { known } : undefined
}

/** Returns the timestamp that a new write must exceed to win over this record and the versions it replaced. */
export function ceilingOf({ entry, replaced }: StoredVersion): bigint {
  return higher(timestampOf(entry), replaced?.known ?? 0n)
}

/**
 * Records the timestamp of a conflict's loser (`beaten`) as a lower bound for the local winner (`stored`). A later
 * clock correction then can't move the winner before the loser. Returns the winner's new metadata, or undefined if
 * unchanged.
 */
export function overruling(
  beaten: Entry,
  stored: StoredVersion,
  knowledge: Knowledge,
): Replaced | undefined {
  const timestamp = timestampOf(beaten)
  if (!isUnacknowledged(stored, knowledge) || timestamp <= (stored.replaced?.known ?? 0n))
    return undefined
  return withKnown(stored.replaced, timestamp)
}

/** Exempts the writes up to `timestamp` from clock corrections. */
export function pinnedUpTo({ replaced }: StoredVersion, timestamp: bigint): Replaced {
  return withKnown(replaced, higher(replaced?.known ?? 0n, timestamp))
}

function withKnown(replaced: Replaced | undefined, known: bigint): Replaced {
  return replaced?.own ? { known, own: replaced.own } : { known }
}

/** True if an entry has its timestamp from this node, or from one of its devices, which follow its clock. */
function isDatedBy(nodeId: string, entry: Entry): boolean {
  return timestampingNode(entry) === nodeId || timestampOrigin(entry) === nodeId
}

/** True if a version was written at this node, by itself or by a device, and is open to a clock correction. */
export function isOwn(
  { entry, from, replaced }: Omit<StoredVersion, 'seq'>,
  nodeId: string,
): boolean {
  if (from !== '') return false
  // Earlier releases did not record which timestamps a device's write has replaced.
  const hasFloor = replaced ? replaced.known < timestampOf(entry) : entry.updated === 0n
  return (hasFloor && timestampingNode(entry) === nodeId) || timestampOrigin(entry) === nodeId
}

/** True if the stored version was written at this node, and no peer has acknowledged it yet. */
function isUnacknowledged(stored: StoredVersion, knowledge: Knowledge): boolean {
  return isOwn(stored, knowledge.nodeId) && !knowledge.acknowledged(stored.entry.path, stored.seq)
}

/** Returns the highest timestamp that peers have seen on this path. A clock correction must stay above it. */
export function floorOf({ entry, replaced }: StoredVersion, knowledge: Knowledge): bigint {
  if (replaced === undefined) return 0n
  const { known, own } = replaced
  if (own === undefined || !knowledge.acknowledged(entry.path, own.seq)) return known
  return higher(known, own.stamp)
}

/** True if `entry` is an earlier local write that this node overwrote with `stored`, whatever their timestamps. */
export function isOutlived(entry: Entry, stored: StoredVersion, nodeId: string): boolean {
  const own = stored.replaced?.own
  const ours = isDatedBy(nodeId, entry) && isOwn(stored, nodeId)
  return (
    ours && own !== undefined && timestampOf(entry) <= own.stamp && entry.data !== stored.entry.data
  )
}

function higher(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
