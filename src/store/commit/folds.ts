import { pack, readBytes, readCount, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { type EntryChange, foldIn, recountedMergeMetadata } from '../../core/merge/merge.ts'
import type { EngineOp } from '../engine.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import { horizonAt, idOf } from './edits.ts'
import type { GroupContext } from './group-context.ts'

// A full ledger folds rows that are not behind the horizon yet. The node that accepted them keeps them beside the
// entry, for a counter reset that may still arrive. Each fold is an immutable metadata record, and one more record
// lists them.

const LIST_KEY = metadataKey(RECORD.folds)

/** Bounds on the folds of all entries together. The oldest are removed first. */
const MAX_FOLDS = 4096
const MAX_BYTES = 64 * 1024 * 1024

type Listed = readonly [number: number, path: bigint, bytes: number, time: bigint]

/** Returns the operations that save the folds among the changes of a commit. */
export function foldOps(changes: readonly EntryChange[], context: GroupContext): EngineOp[] {
  const ops = new Map<string, EngineOp>()
  const now = context.clock.time()
  let list: Listed[] | undefined
  for (const change of changes) {
    const fold = foldIn(change, context.nodeId, horizonAt(now, context))
    if (fold === undefined) continue
    list ??= readList(context)
    const [number, value] = [(list.at(-1)?.[0] ?? 0) + 1, pack(fold)]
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
 * Returns a step's entry, after recounting this node's tallies that a late counter reset has made inexact.
 * @param changes the changes of the commit so far, whose folds are not saved yet
 */
export function recountedEntry(
  step: EntryChange,
  changes: readonly EntryChange[],
  context: GroupContext,
): Promise<Entry> {
  const { path } = step.entry
  return recountedMergeMetadata(step, context.nodeId, () =>
    foldsOf(path, [...changes, step], context),
  )
}

async function* foldsOf(path: string, unsaved: readonly EntryChange[], context: GroupContext) {
  const horizon = horizonAt(context.clock.time(), context)
  const own = unsaved.filter(({ entry }) => entry.path === path)
  yield* own.toReversed().flatMap((step) => foldIn(step, context.nodeId, horizon) ?? [])
  const id = idOf(path, context)
  for (const [number] of readList(context)
    .filter((each) => each[1] === id)
    .reverse()) {
    if (context.slice.isOver) await context.slice.next()
    const record = context.note(keyOf(number))
    if (record !== undefined) yield readBytes(unpack(record), 'fold')
  }
}

function readList(context: GroupContext): Listed[] {
  const record = context.note(LIST_KEY)
  return (record ? readTuple(unpack(record), 'folds') : []).map((each) => {
    const [number, path, bytes, time] = readTuple(each, 'fold')
    return [
      readCount(number, 'number'),
      readTimestamp(path, 'path'),
      readCount(bytes, 'bytes'),
      readTimestamp(time, 'time'),
    ]
  })
}

function keyOf(number: number): string {
  return metadataKey(RECORD.fold + number)
}
