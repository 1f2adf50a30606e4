import { compareVersions, type Entry, type Hash } from '../../core/entry.ts'
import { isDeviceWrite, versionIn, wholeTimestamp } from '../../core/merge/merge.ts'
import type { EngineOp } from '../engine.ts'
import type { StoredVersion } from '../stored-version.ts'
import { withheldKey } from '../layout.ts'
import type { MergeSource, Withheld } from '../store.ts'
import { COMMIT_RULES, decide, type Treatment } from './decision.ts'
import { replacesEvicted } from './evicted.ts'
import { withheldOp } from './withheld.ts'

interface Offer {
  readonly entry: Entry
  readonly stored: Pick<StoredVersion, 'entry' | 'from'> | undefined
  readonly source: MergeSource
}

export interface WithholdingContext {
  readonly hash: Hash
  withheld(path: string): Withheld | undefined
  readonly withheldCount?: number
}

/** True if the peer may have accepted the last whole write of an entry from a device. */
export function isFromDeviceOf(peer: string, entry: Entry): boolean {
  const { whole } = versionIn(entry)
  return isDeviceWrite(whole) && (whole.author.via ?? peer) === peer
}

/**
 * Gathers the facts about a version within its commit, and decides on it.
 * @param horizon returns the timestamp up to which tombstones of a path may have been purged
 */
export function decideInCommit(
  { entry, stored, source }: Offer,
  context: WithholdingContext,
  horizon: (path: string) => bigint,
): Treatment {
  const { peer, doubted, deleted, repair } = source
  const { path } = entry
  const kept = context.withheld(path)
  const suspicion = deleted?.has(path) ? 'deleted' : doubted?.has(path) ? 'doubted' : 'none'
  const replaces = stored !== undefined && replacesEvicted(entry, stored, source, kept)
  // Nearly all versions end here, without the cost of the other facts.
  if (kept === undefined && suspicion === 'none' && !replaces) return 'merge'
  const current = stored?.entry
  const waits = kept !== undefined && !supersedes(current, kept, context)
  const order = waits ? compareVersions(entry, kept.entry, context.hash) : 0
  // A peer resends its version when it gets an older delete. Accept a resent version only if a live entry is stored.
  const isRepeated = kept?.peer === peer && (current === undefined || current.data === null)
  // An older delete may have arrived after the newer one was collected.
  const isVacant =
    current === undefined ||
    (current.data === null && wholeTimestamp(current) < wholeTimestamp(entry))
  return decide(COMMIT_RULES, {
    replacesEvicted: replaces,
    isWithheldAlready: waits && order <= 0 && (repair === true || isRepeated),
    cannotUndoDelete: entry.data === null || !isVacant || wholeTimestamp(entry) > horizon(path),
    followsWithheld: order > 0 && kept!.peer === peer && entry.origin !== peer,
    suspicion,
  })
}

/**
 * Builds the storage operations for the versions that wait for an operator's decision. Adds those in `added`, keeping
 * the newest per path. Removes those that a write in `records` has superseded.
 */
export function withholdingOps(
  added: readonly Withheld[],
  records: ReadonlyMap<string, StoredVersion>,
  context: WithholdingContext,
): EngineOp[] {
  if (added.length === 0 && context.withheldCount === 0) return []
  const newest = new Map<string, Withheld>()
  for (const withheld of added) {
    const { path } = withheld.entry
    const other = newest.get(path) ?? context.withheld(path)
    const older = other && compareVersions(withheld.entry, other.entry, context.hash) < 0
    if (older || supersedes(records.get(path)?.entry, withheld, context)) continue
    newest.set(path, withheld)
  }
  const ops = [...newest.values()].map(withheldOp)
  for (const [path, { entry }] of records) {
    const kept = newest.has(path) ? undefined : context.withheld(path)
    if (kept && supersedes(entry, kept, context)) ops.push({ key: withheldKey(path) })
  }
  return ops
}

function supersedes(stored: Entry | undefined, withheld: Withheld, { hash }: WithholdingContext) {
  if (stored === undefined || compareVersions(stored, withheld.entry, hash) < 0) return false
  // A patch of the evicted entry decides nothing about the other entry at its path.
  return !withheld.replacesEvicted || wholeTimestamp(stored) >= wholeTimestamp(withheld.entry)
}
