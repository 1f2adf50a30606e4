import { CLIENT_ORIGIN } from '../../../core/author.ts'
import { type Entry, type Hash, timestampOf } from '../../../core/entry.ts'
import { NS_PER_MS } from '../../../core/env.ts'
import {
  applyAddition,
  competingWrites,
  findLateAdditions,
  hasAdditionAcceptedAfter,
  hasNumberSetSince,
  isObject,
  isSame,
  joinEntries,
  recoveredIn,
  versionIn,
} from '../../../core/merge/merge.ts'
import { type Copy, UNKNOWN_SEQ } from '../../../core/protocol/recovery-parser.ts'
import { isYjsChunk } from '../../../core/yjs-chunk.ts'
import { matches } from '../../../core/path.ts'
import type { Fork, LastVersions } from '../../../store/epochs/ancestry.ts'
import { areOfOneHistory } from '../../../store/epochs/positions.ts'
import { lateWritesAt } from '../../../store/feed/late-writes.ts'
import type { Store } from '../../../store/store.ts'
import type { Sources } from './sources.ts'
import type { SupersededVersions } from './superseded.ts'

/** The result for a copy that the node needs. */
export interface Lack {
  /** The reason why only a person can choose between the copy and the node's entry. */
  readonly conflict?: string | undefined
  /** Set if the node has a later whole write: what `--overwrite` then does with the copy. */
  readonly overwrite?: 'redate' | 'keep'
  /** True if the node has this write from a raw copy. The copy then needs a timestamp just above its own. */
  readonly replacesRaw?: boolean
  /** The additions that the copy would erase, and that are made again on top of it, as JSON text. */
  readonly amounts?: string | undefined
}

interface Context {
  readonly store: Store
  readonly hash: Hash
  readonly sources: Sources
  readonly superseded: SupersededVersions
  /** True if the device has already reported copies of this run. */
  readonly isReported: boolean
  /** Set if the copy's run has lost no decision, so that the node has reopened without waiting for this copy. */
  readonly plainLoss: LastVersions | undefined
  /** True if the app has actions or tasks. */
  readonly hasFunctions: boolean
}

const CREATED_ANEW = 'the entry was created anew'
const DELETED = 'the entry was deleted by a user who had not seen this version'
const REPLACED = 'a later set has replaced the entry'
const NUMBER_SET = 'a number was set since the restore, and may lack a lost change'
const OTHER_RUN = 'the two values stem from different runs of the node'

/** Compares a device's copy with the node's version. Resolves to undefined if the node has it, or a later write. */
export async function lackOf(
  copy: Copy,
  stored: { readonly entry: Entry; readonly seq: number } | undefined,
  fork: Fork,
  { store, hash, sources, superseded, isReported, plainLoss, hasFunctions }: Context,
): Promise<Lack | undefined> {
  const { path, stamp, data, position } = copy
  const unverified = copy.isUnverified ? 'the node has not confirmed this exact value' : undefined
  // A missing entry proves a delete only if the device's node ever had this entry.
  const wasThere = stored?.entry.data && fork.isRelated && !fork.hasDiverged
  if (data === null && unverified && !wasThere) return undefined
  const whole = stored && versionIn(stored.entry).whole
  const edited = whole?.stamp === stamp ? [] : superseded.at(path)
  const isSuperseded = edited.some(
    (base) =>
      stamp === base.stamp || (stamp < base.stamp && areOfOneHistory(position, base.position)),
  )
  if (isSuperseded) return undefined
  // The delete of a glob leaves no tombstone for an entry that the node lacks.
  if (!whole?.stamp && edited.length > 0 && data !== null) return { conflict: DELETED }
  if (!whole?.stamp && store.horizons().some((one) => one.stamp >= stamp && matches(one.key, path)))
    return data === null ? undefined : { conflict: 'the node may have deleted the entry' }
  if (!stored || !whole) return { conflict: unverified }

  const { entry } = stored
  const recovered = recoveredIn(whole)
  const source = recovered && sources.get(recovered.from)
  // Of two copies from one history, the later one includes the earlier.
  const isOfOtherRun =
    recovered &&
    recovered.from !== fork.from &&
    !fork.seen.includes(recovered.into) &&
    !(source && areOfOneHistory(source, position))
  const changesNothing = (updated: bigint, amounts?: string): boolean => {
    if (!data) return false
    const offered = { path, created: entry.created, updated, origin: CLIENT_ORIGIN, data }
    const joined = joinEntries(entry, offered, hash).data
    return hasData(entry, joined && amounts ? applyAddition(joined, amounts) : joined)
  }
  // An automatic delete has the timestamp of the version that it deletes.
  if (whole.stamp === stamp && (data !== null || entry.data === null)) {
    const replacesRaw = recovered?.form === 'refiltered' && !copy.isRaw && entry.data !== null
    return replacesRaw && !changesNothing(stamp + 1n)
      ? { conflict: unverified, replacesRaw }
      : undefined
  }
  const isAfterBackup = stamp / NS_PER_MS > fork.lastWriteMs
  // A cached copy may be older than the backup's version.
  const isMissingInBackup =
    plainLoss !== undefined &&
    !copy.isCached &&
    stamp > plainLoss.since &&
    !plainLoss.stamps.includes(stamp)
  const isLost = isAfterBackup || isMissingInBackup
  const startedAt = BigInt(fork.atMs) * NS_PER_MS
  const isBack = recovered?.from === fork.from && whole.stamp > stamp
  const isAwaited = plainLoss !== undefined && hasFunctions && isLost && !isBack && data !== null
  // Equal values prove nothing: a lost sale and a later one each leave 99 of 100.
  const mayMiscount = isAwaited && hasNumberSetSince(entry, startedAt)
  if (whole.stamp > stamp) {
    if (mayMiscount) return { conflict: NUMBER_SET, overwrite: 'keep' }
    // A device of 0.6.0 does not say which versions it has edited, so this may be its own write.
    const isOfOutage = isLost && whole.stamp / NS_PER_MS < fork.atMs && position.seq !== UNKNOWN_SEQ
    const isUnseen = data !== null && !recovered && (edited.length > 0 || isOfOutage)
    if (entry.data === null) return isUnseen ? { conflict: DELETED, overwrite: 'keep' } : undefined
    // Each version of a Yjs document's entry includes the earlier ones.
    if (hasData(entry, data) || isYjsChunk(JSON.parse(entry.data))) return undefined
    const isAnew = recovered
      ? recovered.form === 'redated' && entry.created < stamp
      : entry.created > stamp && !isUnseen
    if (isAnew && data !== null) return { conflict: CREATED_ANEW, overwrite: 'redate' }
    if (isOfOtherRun) return { conflict: OTHER_RUN, overwrite: 'keep' }
    // Without a report, this may be a device that connects long after others have brought the entry back.
    const isReplaced = isReported && !recovered && data !== null && isLost
    return isUnseen || isReplaced ? { conflict: REPLACED, overwrite: 'keep' } : undefined
  }

  const isChanged = stored.seq > fork.seq
  const writes = competingWrites(entry, undefined, 0n)
  const takesAdditions = plainLoss && isChanged && (data === undefined || isObject(data))
  const { amounts, areUncertain } = takesAdditions
    ? findLateAdditions(entry, stamp, { startedAt, from: fork.from })
    : { amounts: undefined, areUncertain: isChanged && hasAdditionAcceptedAfter(entry, stamp) }
  if (data !== null && timestampOf(entry) >= stamp) {
    if (!isChanged && (!fork.hasDiverged || timestampOf(entry) === stamp)) return undefined
    // Equal data alone proves nothing: a lost sale and an unsent one have the same effect.
    const isKnown = (!fork.hasDiverged && !isLost) || writes.some((write) => write.stamp === stamp)
    if (isKnown && changesNothing(stamp, areUncertain ? undefined : amounts)) return undefined
  }

  if (data === null && entry.data === null) return {}
  const isEqual = timestampOf(entry) < stamp && hasData(entry, data)
  if (fork.hasDiverged || (isOfOtherRun && !isEqual)) return { conflict: OTHER_RUN }
  if (data !== null && !recovered && entry.created > copy.created) return { conflict: CREATED_ANEW }
  // Only an object takes later patches and additions.
  const isReplacing = data !== undefined && !isObject(data)
  if ((copy.isCached || isReplacing) && timestampOf(entry) > stamp)
    return { conflict: 'the node has a newer change' }
  const late = await lateWritesAt(store, path)
  const mayLackWrite =
    areUncertain ||
    [...late].some(([start, lowest]) => lowest <= stamp && !fork.seen.includes(start)) ||
    // A wrong clock has dated the copy after the restore, and so after writes that it can't have.
    (isChanged && stamp / NS_PER_MS > fork.atMs && writes.length > (recovered ? 1 : 0))
  if (mayLackWrite) return { conflict: 'the copy may lack a write that arrived later', amounts }
  return { conflict: mayMiscount ? NUMBER_SET : unverified, amounts }
}

function hasData({ data }: Entry, other: Copy['data']): boolean {
  return !!data && !!other && isSame(data, other, other)
}
