import {
  pack,
  type Packable,
  readText,
  readTimestamp,
  readTuple,
  unpack,
} from '../../core/codec.ts'
import { compare } from '../../core/entry.ts'
import type { Overwrite } from '../../core/merge/merge.ts'
import { EVERYTHING, intersect } from '../../core/path.ts'
import type { EngineOp } from '../engine.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'

// Records the writes that were replaced here before they were passed on, in the commit that replaces them. The log has
// 256 records, by the hash of the path. A full record loses detail, but still covers every overwrite.

const ROWS_PER_RECORD = 16
const MAX_KEY_CHARACTERS = 200

interface LogContext {
  hash(text: string): string
  note(key: string): Uint8Array | undefined
}

/** Returns the operations that add overwrites to the log. */
export function overwriteOps(added: readonly Overwrite[], context: LogContext): EngineOp[] {
  const records = new Map<string, Overwrite[]>()
  for (const row of added) {
    const key = metadataKey(RECORD.overwrites + context.hash(row.path).slice(0, 2))
    records.getOrInsert(key, []).push(row)
  }
  return [...records].map(([key, rows]) => {
    const all = [...rowsIn(context.note(key)), ...rows]
    return { key, value: pack(compacted(all, ROWS_PER_RECORD).map(overwriteTuple)) }
  })
}

export async function loadOverwrites(store: {
  notes(prefix: string): Promise<readonly { readonly value: Uint8Array }[]>
}): Promise<Overwrite[]> {
  return (await store.notes(RECORD.overwrites)).flatMap(({ value }) => rowsIn(value))
}

/** Narrows overwrites to the given paths and globs. */
export function within(rows: readonly Overwrite[], patterns: readonly string[]): Overwrite[] {
  return rows.flatMap((row) => {
    const paths = new Set(patterns.flatMap((pattern) => intersect(pattern, row.path) ?? []))
    return [...paths].map((path) => ({ ...row, path }))
  })
}

/**
 * Keeps the newest `limit` distinct rows. Older ones become one period for each path, then for each first segment, with
 * the same limit. The rest become one period for all paths.
 */
export function compacted(rows: readonly Overwrite[], limit: number): Overwrite[] {
  const detailed = new Map<string, Overwrite>()
  const periods = new Map<string, Overwrite>()
  for (const row of rows.toSorted((a, b) => compare(b.last, a.last))) {
    const id = overwriteTuple(row).join()
    const hasDetails = row.replaced && (row.replaced.key?.length ?? 0) <= MAX_KEY_CHARACTERS
    if (hasDetails && (detailed.has(id) || detailed.size < limit)) {
      detailed.set(id, row)
      continue
    }
    const path =
      [row.path, row.path.replace(/\/.*/s, '/**')].find(
        (each, level) => periods.has(each) || periods.size < (level + 1) * limit,
      ) ?? EVERYTHING
    const { first, last } = periods.get(path) ?? row
    periods.set(path, { path, first: first < row.first ? first : row.first, last })
  }
  return [...detailed.values(), ...periods.values()]
}

export function overwriteTuple({ path, first, last, replaced }: Overwrite): Packable[] {
  if (replaced === undefined) return [path, first, last]
  const { stamp, origin, key = null, isAddition } = replaced
  return [path, first, last, stamp, origin, key, isAddition]
}

export function readOverwrite(value: unknown): Overwrite {
  const [path, first, last, stamp, origin, key, isAddition] = readTuple(value, 'overwrite')
  return {
    path: readText(path, 'path'),
    first: readTimestamp(first, 'timestamp'),
    last: readTimestamp(last, 'timestamp'),
    ...(stamp !== undefined && {
      replaced: {
        stamp: readTimestamp(stamp, 'timestamp'),
        origin: readText(origin, 'origin'),
        key: key === null ? undefined : readText(key, 'field'),
        isAddition: isAddition === true,
      },
    }),
  }
}

function rowsIn(bytes: Uint8Array | undefined): Overwrite[] {
  return bytes ? readTuple(unpack(bytes), 'overwrites').map(readOverwrite) : []
}
