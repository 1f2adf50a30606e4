import { compareVersions, type Entry, type Hash } from '../../core/entry.ts'
import { wholeStamp } from '../../core/members/members.ts'
import type { EngineOp } from '../engine.ts'
import type { StoredVersion } from '../stored-version.ts'
import { withheldKey } from '../layout.ts'
import type { MergeSource, Withheld } from '../store.ts'
import { withheldOp } from './withheld.ts'

export interface WithholdingContext {
  readonly hash: Hash
  withheld(path: string): Withheld | undefined
  readonly withheldCount?: number
}

/**
 * Decides how to handle a peer's version that could resurrect a deleted entry. Returns:
 *
 * - `withheld`: ignore it, since this version or a newer one already waits for an operator's decision.
 * - `doubted`: keep it hidden until an operator decides.
 * - `deleted`: delete the entry again.
 * - undefined: merge it normally.
 *
 * The caller ignores `doubted` and `deleted` for a version that is newer than all purged tombstones.
 */
export function suspicionOf(
  entry: Entry,
  held: Entry | undefined,
  { peer, doubted, deleted, repair }: MergeSource,
  context: WithholdingContext,
): 'withheld' | 'doubted' | 'deleted' | undefined {
  const kept = context.withheld(entry.path)
  const waits = kept !== undefined && !supersedes(held, kept.entry, context)
  const order = waits ? compareVersions(entry, kept.entry, context.hash) : 0
  // A peer resends its version when it gets an older delete. Accept a resent version only if a live entry is stored.
  const isRepeated = kept?.peer === peer && (held === undefined || held.data === null)
  if (waits && order <= 0 && (repair === true || isRepeated)) return 'withheld'
  // An older delete may have arrived after the newer one was collected.
  const older = held?.data === null && wholeStamp(held) < wholeStamp(entry)
  if ((held !== undefined && !older) || entry.data === null) return undefined
  // That peer still has the entry, so it passes on other nodes' stale versions unchecked. They are suspect too.
  if (order > 0 && kept!.peer === peer && entry.origin !== peer) return 'doubted'
  if (deleted?.has(entry.path)) return 'deleted'
  return doubted?.has(entry.path) ? 'doubted' : undefined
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
    if (older || supersedes(records.get(path)?.entry, withheld.entry, context)) continue
    newest.set(path, withheld)
  }
  const ops = [...newest.values()].map(withheldOp)
  for (const [path, { entry }] of records) {
    const kept = newest.has(path) ? undefined : context.withheld(path)
    if (kept && supersedes(entry, kept.entry, context)) ops.push({ key: withheldKey(path) })
  }
  return ops
}

function supersedes(held: Entry | undefined, withheld: Entry, { hash }: WithholdingContext) {
  return held !== undefined && compareVersions(held, withheld, hash) >= 0
}
