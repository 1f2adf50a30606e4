import { type Entry, stampOf } from '../../core/entry.ts'
import { stampOrigin } from '../../core/members/entries.ts'
import type { Held, Replaced } from '../held.ts'

export interface Knowledge {
  readonly nodeId: string
  /** True if any peer has acknowledged receiving the change to `path` that has the local sequence number `seq`. */
  acknowledged(path: string, seq: number): boolean
}

/**
 * Summarises the timestamps of the versions that a new version overwrites. Undefined if there are none to record.
 * @param horizon an upper bound on the timestamps of purged tombstones; used if the path has no stored version
 */
export function replacing(
  { entry, from }: Pick<Held, 'entry' | 'from'>,
  old: Held | undefined,
  horizon: bigint,
  knowledge: Knowledge,
): Replaced | undefined {
  if (from !== '' || stampOrigin(entry) !== knowledge.nodeId) return lagging(entry, old, horizon)
  if (old === undefined) return horizon === 0n ? undefined : { known: horizon }
  const { seq, replaced } = old
  const stamp = stampOf(old.entry)
  const known = replaced?.known ?? 0n
  if (isUnacknowledged(old, knowledge)) {
    const before = replaced?.own
    return { known, own: { seq: before?.seq ?? seq, stamp: higher(before?.stamp ?? 0n, stamp) } }
  }
  return { ...replaced, known: higher(known, stamp) }
}

/** Returns the timestamp that later writes must exceed, if `entry` is older than a purged tombstone. */
function lagging(entry: Entry, old: Held | undefined, horizon: bigint): Replaced | undefined {
  const known = old === undefined ? horizon : (old.replaced?.known ?? 0n)
  return known > stampOf(entry) ? { known } : undefined
}

/** Returns the timestamp that the next write must exceed to supersede the given stored record. */
export function ceilingOf({ entry, replaced }: Held): bigint {
  return higher(stampOf(entry), replaced?.known ?? 0n)
}

/**
 * Computes new metadata for the local version `held` after it wins a conflict against `beaten`. The metadata keeps
 * clock corrections from moving the winner's timestamp below the loser's. Returns undefined if no update is needed.
 */
export function overruling(beaten: Entry, held: Held, knowledge: Knowledge): Replaced | undefined {
  const stamp = stampOf(beaten)
  if (!isUnacknowledged(held, knowledge) || stamp <= (held.replaced?.known ?? 0n)) return undefined
  return { ...held.replaced, known: stamp }
}

/** True for a local version that no peer has acknowledged. */
function isUnacknowledged({ entry, seq, from }: Held, knowledge: Knowledge): boolean {
  const own = from === '' && stampOrigin(entry) === knowledge.nodeId
  return own && !knowledge.acknowledged(entry.path, seq)
}

/** Returns the lower bound for correcting an entry's timestamp: the newest earlier timestamp that peers know. */
export function floorOf({ entry, replaced }: Held, knowledge: Knowledge): bigint {
  if (replaced === undefined) return 0n
  const { known, own } = replaced
  if (own === undefined || !knowledge.acknowledged(entry.path, own.seq)) return known
  return higher(known, own.stamp)
}

/** True if this node wrote `entry` and later overwrote it with `held`, even if `entry` has a later timestamp. */
export function isOutlived(entry: Entry, held: Held, nodeId: string): boolean {
  const own = held.replaced?.own
  const ours = entry.origin === nodeId && stampOrigin(held.entry) === nodeId && held.from === ''
  return ours && own !== undefined && stampOf(entry) <= own.stamp && entry.data !== held.entry.data
}

function higher(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
