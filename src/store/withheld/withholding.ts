import { compareVersions, type Entry, type Hash } from '../../core/entry.ts'
import { wholeStamp } from '../../core/members/entries.ts'
import type { EngineOp } from '../engine.ts'
import type { Held } from '../held.ts'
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
 * - `withheld`: this version or a newer one is already quarantined for an operator's review.
 * - `doubted`: quarantine the version.
 * - `deleted`: delete the entry again.
 * - undefined: merge the version normally.
 *
 * A version newer than all purged tombstones is never `doubted` or `deleted`.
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
  // A peer answers an older delete with the same version again. That counts only after a new write here.
  const isRepeated = kept?.peer === peer && (held === undefined || held.data === null)
  if (waits && order <= 0 && (repair === true || isRepeated)) return 'withheld'
  // An older delete may have arrived after the newer one was collected.
  const older = held?.data === null && wholeStamp(held) < wholeStamp(entry)
  if ((held !== undefined && !older) || entry.data === null) return undefined
  // The peer with the withheld version accepts newer ones unchecked, so those are suspect too.
  if (order > 0 && kept!.peer === peer && entry.origin !== peer) return 'doubted'
  if (deleted?.has(entry.path)) return 'deleted'
  return doubted?.has(entry.path) ? 'doubted' : undefined
}

/**
 * Builds the storage operations that update the quarantine, where versions await operator review. Adds the versions in
 * `added`, keeping the newest per path. Removes versions superseded by the writes in `records`.
 */
export function withholdingOps(
  added: readonly Withheld[],
  records: ReadonlyMap<string, Held>,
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
    const kept = context.withheld(path)
    if (kept && supersedes(entry, kept.entry, context)) ops.push({ key: withheldKey(path) })
  }
  return ops
}

function supersedes(held: Entry | undefined, withheld: Entry, { hash }: WithholdingContext) {
  return held !== undefined && compareVersions(held, withheld, hash) >= 0
}
