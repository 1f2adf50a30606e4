import { CLIENT_ORIGIN } from '../../core/author.ts'
import { type Entry, type Hash, timestampOf } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import {
  competingWrites,
  hasAdditionAcceptedAfter,
  isObject,
  isSame,
  joinEntries,
  recoveredIn,
  versionIn,
} from '../../core/merge/merge.ts'
import { isYjsChunk } from '../../core/yjs-chunk.ts'
import { matches } from '../../core/path.ts'
import { lateWritesAt } from '../../store/feed/late-writes.ts'
import type { Store } from '../../store/store.ts'
import type { Copy } from './messages.ts'
import type { Fork } from './starts.ts'

/** The result for a copy that the node needs. */
export interface Lack {
  /** The reason why only a person can choose between the copy and the node's entry. */
  readonly conflict?: string | undefined
  /** Set if the node has a later whole write: what `--overwrite` then does with the copy. */
  readonly overwrite?: 'redate' | 'keep'
}

interface Context {
  readonly store: Store
  readonly hash: Hash
  /** True if the device has already reported copies of this run. */
  readonly isReported: boolean
}

const CREATED_ANEW = 'the entry was created anew'
const OTHER_RUN = 'the two values stem from different runs of the node'

/** Compares a device's copy with the node's version. Resolves to undefined if the node has it, or a later write. */
export async function lackOf(
  copy: Copy,
  stored: { readonly entry: Entry; readonly seq: number } | undefined,
  fork: Fork,
  { store, hash, isReported }: Context,
): Promise<Lack | undefined> {
  const { path, stamp, data } = copy
  const unverified = copy.isUnverified ? 'the node has not confirmed this exact value' : undefined
  // A missing entry proves a delete only if the device's node ever had this entry.
  const wasThere = stored?.entry.data && fork.isRelated && !fork.hasDiverged
  if (data === null && unverified && !wasThere) return undefined
  const whole = stored && versionIn(stored.entry).whole
  if (!whole?.stamp && store.horizons().some((one) => one.stamp >= stamp && matches(one.key, path)))
    return data === null ? undefined : { conflict: 'the node may have deleted the entry' }
  if (!stored || !whole) return { conflict: unverified }

  const { entry } = stored
  const recovered = recoveredIn(whole)
  // Of two copies from one run, the later one includes the earlier.
  const isOfOtherRun =
    recovered && recovered.from !== fork.from && !fork.seen.includes(recovered.into)
  // An automatic delete has the timestamp of the version that it deletes.
  if (whole.stamp === stamp && (data !== null || entry.data === null)) return undefined
  if (whole.stamp > stamp) {
    if (entry.data === null || hasData(entry, data)) return undefined
    // Each version of a Yjs document's entry includes the earlier ones.
    if (isYjsChunk(JSON.parse(entry.data))) return undefined
    const isAnew = recovered ? recovered.isRedated && entry.created < stamp : entry.created > stamp
    if (isAnew && data !== null) return { conflict: CREATED_ANEW, overwrite: 'redate' }
    if (isOfOtherRun) return { conflict: OTHER_RUN, overwrite: 'keep' }
    // Without a report, this may be a device that connects long after others have brought the entry back.
    const isReplaced =
      isReported && !recovered && data !== null && stamp / NS_PER_MS > fork.lastWriteMs
    return isReplaced
      ? { conflict: 'a later set has replaced the entry', overwrite: 'keep' }
      : undefined
  }

  const isChanged = stored.seq > fork.seq
  const writes = competingWrites(entry, undefined, 0n)
  if (data !== null && timestampOf(entry) >= stamp) {
    if (!isChanged && (!fork.hasDiverged || timestampOf(entry) === stamp)) return undefined
    // Equal data alone proves nothing: a lost sale and an unsent one have the same effect.
    const isKnown =
      (!fork.hasDiverged && stamp / NS_PER_MS <= fork.lastWriteMs) ||
      writes.some((write) => write.stamp === stamp)
    if (isKnown && data !== undefined) {
      const offered = { path, created: entry.created, updated: stamp, origin: CLIENT_ORIGIN, data }
      if (hasData(entry, joinEntries(entry, offered, hash).data)) return undefined
    }
  }

  if (data === null && entry.data === null) return {}
  if (fork.hasDiverged || isOfOtherRun) return { conflict: OTHER_RUN }
  if (data !== null && !recovered && entry.created > copy.created) return { conflict: CREATED_ANEW }
  // Only an object takes later patches and additions.
  const isReplacing = data !== undefined && !isObject(data)
  if ((copy.isCached || isReplacing) && timestampOf(entry) > stamp)
    return { conflict: 'the node has a newer change' }
  const late = await lateWritesAt(store, path)
  const mayLackWrite =
    (isChanged && hasAdditionAcceptedAfter(entry, stamp)) ||
    [...late].some(([start, lowest]) => lowest <= stamp && !fork.seen.includes(start)) ||
    // A wrong clock has dated the copy after the restore, and so after writes that it can't have.
    (isChanged && stamp / NS_PER_MS > fork.atMs && writes.length > (recovered ? 1 : 0))
  return { conflict: mayLackWrite ? 'the copy may lack a write that arrived later' : unverified }
}

function hasData({ data }: Entry, other: Copy['data']): boolean {
  return !!data && !!other && isSame(data, other, other)
}
