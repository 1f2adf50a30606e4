import {
  collectionOf,
  depthOf,
  EVERYTHING,
  isGlob,
  isSubtree,
  literalPrefix,
} from '../../core/path.ts'
import type { CreationRange } from '../creation-index.ts'
import { mergedByCreation } from '../creation-merge.ts'
import type { Order } from '../store-engine.ts'
import type { Connection, Row, Value } from './driver.ts'
import { isWholeRow, SUMMED_COLUMNS, VERSION_COLUMNS } from './rows.ts'
import { parentOf } from './schema.ts'
import { hasGaps, Skips, textAfterAll } from './skips.ts'

const BATCH = { rows: 50, characters: 64 * 1024 }

const MAX_CREATIONS_AHEAD = 64

const HIGHEST = 2n ** 63n - 1n

export const SELECT = `SELECT ${VERSION_COLUMNS} FROM versions`

const IS_DEFERRED = 'EXISTS (SELECT 1 FROM deferred WHERE deferred.id = versions.id)'

/** Reads the table `versions` in the given order. Hash order is served by `HashIndex` instead. */
export function rowsBy(
  connection: Connection,
  order: Exclude<Order, { by: 'hash' }>,
): Iterable<Row> {
  switch (order.by) {
    case 'path':
      return byPath(connection, order, (range, values, skips) =>
        collected(connection, scanOf(range, `collect(${VERSION_COLUMNS})`), values, skips),
      )
    case 'change':
      return connection.rows(
        `SELECT ${VERSION_COLUMNS} FROM changes CROSS JOIN versions USING (seq, id) WHERE seq > ? ORDER BY seq`,
        order.after,
      )
    case 'creation': {
      const { glob, from = 0n, to = HIGHEST, reverse = false } = order
      const sql = `${SELECT} WHERE ${parentOf('path')} = ? AND created BETWEEN ? AND ?`
      const sorted = `${sql} ORDER BY created ${reverse ? 'DESC' : 'ASC'}`
      return connection.rows(sorted, glob.slice(0, -1), from, to)
    }
    case 'creations':
      return byCreation(connection, order)
    case 'deletion':
      // A deferred version at a path without a visible entry is not a tombstone.
      return connection.rows(
        `${SELECT} WHERE data IS NULL AND seq > ? AND NOT ${IS_DEFERRED} ORDER BY seq`,
        Math.max(order.after, seqBeforeNewest(connection, order.newest)),
      )
    case 'due':
      return connection.rows(
        `SELECT ${VERSION_COLUMNS} FROM deferred JOIN versions USING (id) ORDER BY due`,
      )
  }
}

/** Returns the sequence number of the tombstone before the newest `count` ones; 0 if there is none. */
function seqBeforeNewest(connection: Connection, count: number | undefined): number {
  if (count === undefined) return 0
  const sql = 'SELECT seq FROM versions WHERE data IS NULL ORDER BY seq DESC LIMIT 1 OFFSET ?'
  return Number(connection.get(sql, BigInt(count))?.[0] ?? 0)
}

/** Merges the creation times of several folders. Reads a row only when its turn comes, since rows may be large. */
function* byCreation(
  connection: Connection,
  order: Extract<Order, { by: 'creations' }>,
): Generator<Row, void> {
  const lists = order.globs.map((glob) => creationsIn(connection, glob, order))
  for (const [, id] of mergedByCreation(lists, ([created]) => created as bigint, order.reverse))
    yield connection.get(`${SELECT} WHERE id = ?`, id!)!
}

/** Lists the creation times and row ids of a folder in growing batches, so that no statement stays open. */
function* creationsIn(
  connection: Connection,
  glob: string,
  { from = 0n, to = HIGHEST, reverse = false }: CreationRange,
): Generator<Row, void> {
  if (from > to) return
  const [beyond, direction] = reverse ? ['<', 'DESC'] : ['>', 'ASC']
  const select = `SELECT created, id FROM versions WHERE ${parentOf('path')} = ?1`
  // SQLite seeks by the id only if the time is fixed, and an import may give many rows the same time.
  const sql = `${select} AND created = ?2 AND id ${beyond} ?3
    UNION ALL ${select} AND created ${beyond} ?2 AND ?4 ${beyond}= created
    ORDER BY created ${direction}, id ${direction} LIMIT ?5`
  const [folder, end] = [glob.slice(0, -1), reverse ? from : to]
  let last: Row = reverse ? [to, HIGHEST] : [from, -1n]
  for (let limit = 1; ; limit = Math.min(4 * limit, MAX_CREATIONS_AHEAD)) {
    const rows = [...connection.rows(sql, folder, ...last, end, BigInt(limit))]
    yield* rows
    if (rows.length < limit) return
    last = rows.at(-1)!
  }
}

/** See `StoreEngine.collections`. Skips from folder to folder in the index of paths. */
export function collections(
  connection: Connection,
  glob: string,
  limit: number,
): string[] | undefined {
  const sql = 'SELECT min(path) FROM versions WHERE depth = ? AND path >= ?'
  const prefix = literalPrefix(glob)
  const found: string[] = []
  for (let from = prefix; ; from = textAfterAll(literalPrefix(found.at(-1)!))!) {
    const path = connection.get(sql, depthOf(glob), from)?.[0]
    if (typeof path !== 'string' || !path.startsWith(prefix)) return found
    if (found.push(collectionOf(path)) > limit) return undefined
  }
}

type PathOrder = Extract<Order, { by: 'path' }>

/** Reads the rows that meet the condition `range`. With `skips`, it ends at the row after which that wants to skip. */
type RangeReader<Item> = (range: string, values: Row, skips?: Skips) => Iterable<Item>

function scanOf(range: string, collector: string): string {
  return `SELECT 1 FROM versions INDEXED BY paths WHERE ${range} AND ${collector} ORDER BY path`
}

function* byPath<Item>(
  connection: Connection,
  order: PathOrder,
  read: RangeReader<Item>,
): Generator<Item, void> {
  const { pattern, after } = order
  const isDeep = pattern === EVERYTHING || isSubtree(pattern)
  const least = pattern === EVERYTHING ? 1 : depthOf(pattern)
  const behind = after === undefined ? 0 : depthOf(after)
  if (behind > least && !isDeep) return
  for (let depth: number | undefined = Math.max(least, behind); depth !== undefined;) {
    yield* inDepth(read, depth, order, depth === behind ? after! : '')
    depth = isDeep ? nextDepth(connection, depth) : undefined
  }
}

/** Reads the rows of this depth that may match `pattern`, in path order, starting after the path `after`. */
function* inDepth<Item>(
  read: RangeReader<Item>,
  depth: number,
  { pattern, visibleOnly }: PathOrder,
  after: string,
): Generator<Item, void> {
  const prefix = literalPrefix(pattern)
  const visible = visibleOnly ? 'data IS NOT NULL AND ' : ''
  // The prefix is a path itself in `users/42` and `log/2026*`.
  if (after < prefix && !prefix.endsWith('/'))
    yield* read(`${visible}depth = ? AND path = ?`, [depth, prefix])
  if (!isGlob(pattern)) return
  const to = textAfterAll(prefix)
  const upper = to === undefined ? [] : [to]
  const skips = hasGaps(pattern) ? new Skips(pattern) : undefined
  let from: string | undefined = after > prefix ? after : prefix
  for (let above = '>'; from !== undefined; above = '>=') {
    const range = `${visible}depth = ? AND path ${above} ?${to === undefined ? '' : ' AND path < ?'}`
    yield* read(range, [depth, from, ...upper], skips)
    from = skips?.take()
  }
}

/** Reads the columns `key, value, sum` of a range of records in key order. It reads up to a batch ahead. */
export function recordsInBatches(
  connection: Connection,
  range: string,
  values: Row,
): Generator<Row, void> {
  const sql = `SELECT 1 FROM records INDEXED BY keys WHERE ${range} AND collect(key, value, sum) ORDER BY key`
  return collected(connection, sql, values)
}

/**
 * Yields the rows that a query passes to the SQL function {@link collect}, twice as fast as by a result set.
 * @param skips ends the query at the row after which it wants to skip
 */
function* collected(
  connection: Connection,
  sql: string,
  values: Row,
  skips?: Skips,
): Generator<Row, void> {
  defineCollectors(connection)
  const batches = connection.rows(sql, ...values)
  try {
    for (let isDone = false; !isDone;) {
      batch = { rows: [], characters: 0, skips }
      isDone = batches.next().done === true || skips?.next !== undefined
      yield* batch.rows.splice(0)
    }
  } finally {
    batches.return()
  }
}

const collecting = new WeakSet<Connection>()

function defineCollectors(connection: Connection): void {
  if (collecting.has(connection)) return
  connection.database.function('collect', { varargs: true, useBigIntArguments: true }, collect)
  connection.database.function('collect_path', { useBigIntArguments: true }, collectPath)
  collecting.add(connection)
}

let batch = { rows: [] as Row[], characters: 0, skips: undefined as Skips | undefined }

/** A user-defined SQL function that adds a row to the current batch. Returns 1 to end the batch, else 0. */
function collect(...row: Row): number {
  // The value of a record, or the data of a version.
  const data = row.length === 3 ? row[1] : row[4]
  if (typeof data === 'string' || data instanceof Uint8Array) batch.characters += data.length
  const isFull = batch.rows.push(row) === BATCH.rows || batch.characters > BATCH.characters
  return Number(batch.skips?.see(row[0]) === true || isFull)
}

/** A batch of the paths of whole rows. It ends at a row that must be decoded to know that. */
export interface PathBatch {
  readonly whole: string[]
  unproven?: string
}

/** Lists the paths with visible entries that may match a pattern. It checks each row's checksum, but decodes none. */
export function pathsIn(connection: Connection, pattern: string): Iterable<PathBatch> {
  defineCollectors(connection)
  const order: PathOrder = { by: 'path', pattern, visibleOnly: true }
  return byPath(connection, order, function* (range, values, skips) {
    const sql = scanOf(range, `collect_path(path, ${SUMMED_COLUMNS})`)
    const batches = connection.rows(sql, ...values)
    try {
      for (let isDone = false; !isDone;) {
        pathBatch = { whole: [], characters: 0, skips }
        isDone = batches.next().done === true || skips?.next !== undefined
        yield pathBatch
      }
    } finally {
      batches.return()
    }
  })
}

let pathBatch: PathBatch & { characters: number; skips?: Skips | undefined }

/** A user-defined SQL function that adds a path to the current batch. Returns 1 to end the batch, else 0. */
function collectPath(path: Value, joined: Value, more: Value, sum: Value): number {
  const isSkipping = pathBatch.skips?.see(path) === true
  if (!isWholeRow(joined, more, sum)) {
    pathBatch.unproven = String(path)
    return 1
  }
  pathBatch.whole.push(path as string)
  pathBatch.characters += (joined as string).length
  return Number(isSkipping || pathBatch.characters > BATCH.characters)
}

function nextDepth(connection: Connection, depth: number): number | undefined {
  const next = connection.get('SELECT min(depth) FROM versions WHERE depth > ?', depth)?.[0]
  return typeof next === 'bigint' ? Number(next) : undefined
}
