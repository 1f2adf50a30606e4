import { crc32 } from 'node:zlib'
import { withAuthor } from '../../core/author.ts'
import {
  authorTuple,
  type Packable,
  pack,
  readAuthor,
  readTuple,
  unpack,
} from '../../core/codec.ts'
import { type Entry, stampOf } from '../../core/entry.ts'
import { depthOf } from '../../core/path.ts'
import type { EngineOp } from '../engine.ts'
import type { Held } from '../held.ts'
import { readReplaced, replacedTuple } from '../layout.ts'
import type { HeldStep } from '../store-engine.ts'
import type { Row, Value } from './driver.ts'

// How records and held versions lie in the tables of `schema.ts`. The last column of a row is the CRC-32 of the others.

/** Columns of `versions` that {@link heldOf} reads. */
export const HELD = 'path, created, updated, origin, data, seq, source, more, sum, id'

/** Columns of `deferred` that it reads, in addition, of a version that waits. */
export const DEFERRED = 'created, updated, origin, data, overrules, sum'

/** Values of steps, one behind the other, as the thread that writes takes them. */
export type Steps = (Value | Row)[]

/** The state of the version that readers see. */
const NEWEST = 0
const NOTHING_SEEN = 1
const OLDER_SEEN = 2

/** Adds a step with a record: key, value and checksum. No value stands for a delete. */
export function addRecord(steps: Steps, { key, value }: EngineOp): void {
  if (value === undefined) steps.push(key, null, null)
  else steps.push(key, value, recordSum(key, value))
}

function recordSum(key: string, value: Uint8Array): number {
  const sum = crc32(key)
  // Of no bytes zlib may find the sum 0, whatever stands before them.
  return value.length === 0 ? sum : crc32(value, sum)
}

/** The value of a record; undefined if it is not what was written. */
export function valueOf(key: string, value: Uint8Array, sum: Value): Uint8Array | undefined {
  return recordSum(key, value) === Number(sum) ? value : undefined
}

/**
 * Adds a step with what is held at a path: all columns of `versions` but the id, those of `deferred` if a version waits, and
 * whether the path is new. No checksum stands for a path that goes.
 */
export function addHeld(steps: Steps, { path, held, old }: HeldStep): void {
  if (held === undefined) {
    steps.push(path, depthOf(path), null, null, null, null, null, null, null, null, null, 0)
    return
  }
  const { entry, seq, from, visibleEntry } = held
  const shown = visibleEntry === undefined ? entry : visibleEntry
  const data = wellFormed(shown?.data ?? null)
  const created = data === null ? ~(shown?.created ?? 0n) : shown!.created
  const updated = shown?.updated ?? 0n
  const origin = shown?.origin ?? ''
  const more = moreOf(held)
  const sum = sumOf([path, created, updated, origin, seq, from, data], more)
  const deferred = visibleEntry === undefined ? null : deferredRow(entry)
  steps.push(
    path,
    depthOf(path),
    created,
    updated,
    origin,
    seq,
    from,
    more,
    sum,
    data,
    deferred,
    old === undefined ? 1 : 0,
  )
}

/** The columns of `deferred` but the id. */
function deferredRow(entry: Entry): Row {
  const { created, updated, origin, overrules = false } = entry
  const data = wellFormed(entry.data)
  const columns = [created, updated, origin, data, BigInt(overrules)]
  return [stampOf(entry), ...columns, crc32(columns.join('\n'))]
}

/** The rest of what is held, packed; null for most versions. */
function moreOf({ entry, visibleEntry, replaced }: Held): Uint8Array | null {
  const state =
    visibleEntry === undefined ? NEWEST : visibleEntry === null ? NOTHING_SEEN : OLDER_SEEN
  const overrules = (visibleEntry ?? entry).overrules === true
  const author = authorTuple(entry)
  if (state === NEWEST && !overrules && replaced === undefined && author === null) return null
  const tuple: Packable[] = [
    state,
    overrules,
    replaced === undefined ? null : replacedTuple(replaced),
    author,
    visibleEntry ? authorTuple(visibleEntry) : null,
  ]
  while (tuple.at(-1) === null) tuple.pop()
  return pack(tuple)
}

/**
 * What is held at a path; undefined if the row is not what was written.
 * @param deferredOf reads the columns {@link DEFERRED} by the id of a row
 */
export function heldOf(row: Row, deferredOf: (id: Value) => Row | undefined): Held | undefined {
  const [path, created, updated, origin, data, seq, source, more, sum, id] = row as [
    ...[
      string,
      bigint,
      bigint,
      string,
      string | null,
      bigint,
      string,
      Uint8Array | null,
      bigint,
      bigint,
    ],
  ]
  if (sumOf([path, created, updated, origin, seq, source, data], more) !== Number(sum))
    return undefined
  const entry = { path, created: data === null ? ~created : created, updated, origin, data }
  const held = { entry, seq: Number(seq), from: source }
  if (more === null) return held
  const [state, overrules, replaced = null, author, olderAuthor] = readTuple(unpack(more), 'more')
  const shown: Entry = withAuthor(
    overrules === true ? { ...entry, overrules } : entry,
    readAuthor(state === NEWEST ? author : olderAuthor),
  )
  const rest = replaced === null ? {} : { replaced: readReplaced(replaced) }
  if (state === NEWEST) return { ...held, entry: shown, ...rest }
  const deferred = deferredOf(id)
  const newest = deferred && deferredEntry(path, deferred)
  const visibleEntry = state === NOTHING_SEEN ? null : shown
  return newest && { ...held, entry: withAuthor(newest, readAuthor(author)), visibleEntry, ...rest }
}

function deferredEntry(path: string, row: Row): Entry | undefined {
  if (crc32(row.slice(0, -1).join('\n')) !== Number(row.at(-1))) return undefined
  const [created, updated, origin, data, overrules] = row as [
    ...[bigint, bigint, string, string | null, bigint],
  ]
  const entry = { path, created, updated, origin, data }
  return overrules === 1n ? { ...entry, overrules: true } : entry
}

function sumOf(columns: readonly (string | bigint | number | null)[], more: Uint8Array | null) {
  const sum = crc32(columns.join('\n'))
  return more === null ? sum : crc32(more, sum)
}

/** Halves of characters can't be stored: they become what UTF-8 has for them. */
function wellFormed(data: string | null): string | null {
  return data === null ? null : (data as string & { toWellFormed(): string }).toWellFormed()
}
