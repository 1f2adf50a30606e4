import { patchMistake } from '../../../core/mistakes/patch.ts'
import { matches } from '../../../core/path.ts'
import { isRecord } from '../../../core/value.ts'
import { parseBase } from '../../../core/write-base.ts'
import { isYjsChunk } from '../../../core/yjs-chunk.ts'
import type { Refusal } from '../../error.ts'
import type { PendingWrite, RefusedWrite } from '../../writes.ts'
import type { DeviceSchemas } from '../device-schemas.ts'
import { refusalOf } from '../error.ts'
import { applyPatch, mergePatched } from '../merge-patch.ts'
import type { WriteResult } from '../node-requests.ts'
import { byTimestamp, partsOf } from '../parts.ts'
import { isShared } from './guesses.ts'
import type { Settlement } from './settlement.ts'

// A patch can't correct a creation that the node has refused, since it finds no entry. So both are sent as one write.

export interface Fold {
  /** The creation with the patches applied. It keeps its timestamp, so a node takes only it or the original. */
  readonly creation: PendingWrite
  readonly originals: readonly PendingWrite[]
}

/** A refused write, or without `error` an unanswered one. */
type Unsent = Partial<RefusedWrite> & { readonly write: PendingWrite }

/** True if a refused write may be a part of a fold. */
export function isFoldable({ write, error }: Unsent): boolean {
  const { kind, data, base } = write
  if (
    !error ||
    isShared({ write, error }) ||
    write.isDeleted ||
    !isRecord(data) ||
    isYjsChunk(data)
  )
    return false
  // Under a row-level permission, the patch of a missing entry is forbidden.
  if (kind === 'patch') return isInvalid(error) || /^SKERRY_(NOT_FOUND|FORBIDDEN)$/.test(error.code)
  const replaced = base?.[0] ? parseBase(base[0])?.checksums : undefined
  return kind === 'set' && isInvalid(error) && replaced === undefined
}

/** Lists the deletes that leave the outbox for good. */
export function deletesIn({ settled, refused }: Settlement): PendingWrite[] {
  const kept = new Set(refused.map(({ write }) => write))
  return settled
    .flatMap((write) => (kept.has(write) ? [] : partsOf(write)))
    .filter(({ kind }) => kind === 'delete')
}

/** Marks a refused creation that a later delete covers. That may have left no tombstone, so a fold would undo it. */
export function noteDeletion<T extends Unsent>(unsent: T, deletes: readonly PendingWrite[]): T {
  const { write } = unsent
  const isDeleted =
    write.kind === 'set' &&
    isFoldable(unsent) &&
    deletes.some(({ path, stamp }) => stamp > write.stamp && matches(path, write.path))
  return isDeleted ? { ...unsent, write: { ...write, isDeleted } } : unsent
}

/**
 * Lists the folds that include a refusal of this settlement.
 * @param stored the outbox before the settlement
 * @param principal the author of the writes that name none
 */
export function foldsOf(
  settlement: Settlement,
  stored: { writes: readonly PendingWrite[]; refused: readonly RefusedWrite[] },
  principal?: string,
  schemas?: DeviceSchemas,
): Fold[] {
  const settled = new Set(settlement.settled.map(({ stamp }) => stamp))
  const others: Unsent[] = [...stored.refused, ...stored.writes.map((write) => ({ write }))]
  const deletes = deletesIn(settlement)
  const unsent = others
    .filter(({ write }) => !settled.has(write.stamp))
    .concat(settlement.refused)
    .map((each) => noteDeletion(each, deletes))
    .sort((a, b) => byTimestamp(a.write, b.write))
  const paths = new Set(settlement.refused.filter(isFoldable).map(({ write }) => write.path))
  const patched = new Set(unsent.map(({ write }) => write.kind === 'patch' && write.path))
  return [...paths].flatMap((path) => {
    if (!patched.has(path)) return []
    const own = unsent.filter(({ write }) =>
      partsOf(write).some((part) => matches(part.path, path)),
    )
    const run = foldableRun(own, principal)
    // An automatic retry must not take a later, failed call along.
    const end = run.findLastIndex(({ hasFailed, stamp }) => !hasFailed || settled.has(stamp))
    const originals = run.slice(0, end + 1)
    if (originals.length < 2 || !originals.some(({ stamp }) => settled.has(stamp))) return []
    const data = originals
      .slice(1)
      .reduce((folded, patch) => applyPatch(patch, folded, schemas), originals[0]!.data)
    return { creation: { ...originals[0]!, data }, originals }
  })
}

/** Returns the last creation among one path's writes, and the patches right after it. None may overtake another write. */
function foldableRun(writes: readonly Unsent[], principal?: string): PendingWrite[] {
  const start = writes.map(({ write }) => write.kind).lastIndexOf('set')
  const authorOf = ({ write }: Unsent) => write.author ?? principal
  const run: PendingWrite[] = []
  let folded: unknown
  for (const each of start < 0 ? [] : writes.slice(start)) {
    if (!isFoldable(each) || authorOf(each) !== authorOf(writes[start]!)) break
    // The fold would lend the sender's permissions to another user's write.
    if (each.held && authorOf(each) !== principal) break
    const { checked, data } = each.write
    // The node sees only the creation, so it can't check the patch.
    if (checked && patchMistake(data, folded)) break
    folded = run.length === 0 ? data : mergePatched(folded, data, false)
    run.push(each.write)
  }
  return run
}

/** Adds the node's answer to a fold. After `known` the originals stay, since the node may lack some of the patches. */
export function withFold(
  settlement: Settlement,
  { creation, originals }: Fold,
  { outcome, error, partly }: WriteResult = {},
): Settlement {
  const { settled, written, refused, folded = [] } = settlement
  const isOriginal = ({ stamp }: PendingWrite) => originals.some((each) => each.stamp === stamp)
  if (error && isInvalid(error)) {
    // Say what is still wrong, instead of that the entry is missing.
    const explained = refused.map((each) =>
      isOriginal(each.write) ? { ...each, error: refusalOf(error) } : each,
    )
    return { ...settlement, refused: explained }
  }
  if (outcome !== 'written' || partly) return settlement
  const others = settled.filter((write) => !isOriginal(write))
  return {
    ...settlement,
    settled: [...others, creation, ...originals.slice(1)].sort(byTimestamp),
    written: new Set([...written, creation].sort(byTimestamp)),
    refused: refused.filter(({ write }) => !isOriginal(write)),
    folded: [...folded, ...originals],
  }
}

function isInvalid({ code }: Pick<Refusal, 'code'>): boolean {
  return /^SKERRY_(SCHEMA_VIOLATED|FILTER_REFUSED|VALUE_TAKEN)$/.test(code)
}
