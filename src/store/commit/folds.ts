import { pack, readBytes, readCount, readStamp, readTuple, unpack } from '../../core/codec.ts'
import { type Entry, stampOf } from '../../core/entry.ts'
import {
  foldBetween,
  haveSameTallies,
  type Ledger,
  ledgerIn,
  mergedEntry,
  pagesIn,
  pagesOf,
  recounted,
  talliesIn,
  versionIn,
} from '../../core/members/members.ts'
import type { EngineOp } from '../engine.ts'
import type { Change } from '../entry-store.ts'
import { noteKey } from '../layout.ts'
import { horizonAt, idOf } from './edits.ts'
import type { GroupContext } from './group-context.ts'

// A full ledger folds rows that are not behind the horizon yet. The node that accepted them keeps them beside the entry,
// for a stocktake that may still arrive. Each fold is a note that never changes, and one more note lists them.

const LIST_KEY = noteKey('folds')

/** Bounds on the folds of all entries together. The oldest go first. */
const MAX_FOLDS = 4096
const MAX_BYTES = 64 * 1024 * 1024

type Listed = readonly [number: number, path: bigint, bytes: number, time: bigint]

type Step = Pick<Change, 'before' | 'entry'>

/** Returns the operations that save the folds among the changes of a commit. */
export async function foldOps(changes: readonly Step[], context: GroupContext) {
  const ops = new Map<string, EngineOp>()
  const now = context.clock.time()
  let list: Listed[] | undefined
  for (const change of changes) {
    const fold = foldIn(change, context)
    if (fold === undefined) continue
    list ??= await readList(context)
    const [number, value] = [(list.at(-1)?.[0] ?? 0) + 1, pack(pagesOf(fold))]
    list.push([number, idOf(change.entry.path, context), value.length, now])
    ops.set(keyOf(number), { key: keyOf(number), value })
  }
  if (list === undefined) return []
  let bytes = list.reduce((sum, each) => sum + each[2], 0)
  while (list.length > MAX_FOLDS || bytes > MAX_BYTES || list[0]![3] < horizonAt(now, context)) {
    const [number, , size] = list.shift()!
    bytes -= size
    ops.set(keyOf(number), { key: keyOf(number) })
  }
  return [...ops.values(), { key: LIST_KEY, value: pack(list) }]
}

/**
 * Returns the entry of a step, with the tallies of this node recounted that a late stocktake has inexact.
 * @param changes those of the commit so far, whose folds are not saved yet
 */
export async function recountedEntry(
  step: Step,
  changes: readonly Step[],
  context: GroupContext,
): Promise<Entry> {
  const { entry } = step
  const inexact = ownTalliesAfter(step, context).filter(({ isInexact }) => isInexact)
  if (inexact.length === 0) return entry
  const unsaved = [...changes, step].filter((each) => each.entry.path === entry.path)
  const version = versionIn(entry)
  const next = await recounted(version, inexact, foldsOf(entry.path, unsaved, context))
  return next === version ? entry : mergedEntry(entry.path, next, stampOf(entry) + 1n)
}

async function* foldsOf(path: string, unsaved: readonly Step[], context: GroupContext) {
  yield* unsaved.toReversed().flatMap((step) => foldIn(step, context) ?? [])
  const id = idOf(path, context)
  for (const [number] of (await readList(context)).filter((each) => each[1] === id).reverse()) {
    if (context.slice.isOver) await context.slice.next()
    const note = await context.note(keyOf(number))
    if (note !== undefined) yield ledgerIn(readBytes(unpack(note), 'fold'))
  }
}

function foldIn(step: Step, context: GroupContext): Ledger | undefined {
  if (step.before === undefined || ownTalliesAfter(step, context).length === 0) return undefined
  const fold = foldBetween(versionIn(step.before), versionIn(step.entry), context.nodeId)
  const horizon = horizonAt(context.clock.time(), context)
  return fold.rows.some(({ serial }) => serial >= horizon) ? fold : undefined
}

/** Lists the tallies of this node, if the step has changed any tally. */
function ownTalliesAfter({ before, entry }: Step, { nodeId }: GroupContext) {
  if (before && haveSameTallies(pagesIn(before), pagesIn(entry))) return []
  return talliesIn(pagesIn(entry)).filter(({ author }) => author.origin === nodeId)
}

async function readList(context: GroupContext): Promise<Listed[]> {
  const note = await context.note(LIST_KEY)
  return (note ? readTuple(unpack(note), 'folds') : []).map((each) => {
    const [number, path, bytes, time] = readTuple(each, 'fold')
    return [
      readCount(number, 'number'),
      readStamp(path, 'path'),
      readCount(bytes, 'bytes'),
      readStamp(time, 'time'),
    ]
  })
}

function keyOf(number: number): string {
  return noteKey(`fold ${number}`)
}
