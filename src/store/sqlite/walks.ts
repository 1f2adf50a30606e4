import { depthOf, EVERYTHING, isSubtree, literalPrefix } from '../../core/path.ts'
import type { Order } from '../store-engine.ts'
import type { Connection, Row } from './driver.ts'
import { HELD } from './rows.ts'
import { parentOf } from './schema.ts'

const BATCH = { rows: 50, characters: 64 * 1024 }

const HIGHEST = 2n ** 63n - 1n

export const SELECT = `SELECT ${HELD} FROM versions`

const IS_DEFERRED = 'EXISTS (SELECT 1 FROM deferred WHERE deferred.id = versions.id)'

/** Reads the table `versions` in the given order. Hash order is served by `HashIndex` instead. */
export function rowsBy(
  connection: Connection,
  order: Exclude<Order, { by: 'hash' }>,
): Iterable<Row> {
  switch (order.by) {
    case 'path':
      return byPath(connection, order.pattern, order.after)
    case 'change':
      return connection.rows(
        `SELECT ${HELD} FROM changes CROSS JOIN versions USING (seq, id) WHERE seq > ? ORDER BY seq`,
        order.after,
      )
    case 'creation': {
      const { glob, from = 0n, to = HIGHEST, reverse = false } = order
      const sql = `${SELECT} WHERE ${parentOf('path')} = ? AND created BETWEEN ? AND ?`
      const sorted = `${sql} ORDER BY created ${reverse ? 'DESC' : 'ASC'}`
      return connection.rows(sorted, glob.slice(0, -1), from, to)
    }
    case 'deletion':
      // A version that waits where nothing is seen yet is no tombstone.
      return connection.rows(
        `${SELECT} WHERE data IS NULL AND seq > ? AND NOT ${IS_DEFERRED} ORDER BY seq`,
        order.after,
      )
    case 'due':
      return connection.rows(`SELECT ${HELD} FROM deferred JOIN versions USING (id) ORDER BY due`)
  }
}

function* byPath(connection: Connection, pattern: string, after?: string): Generator<Row, void> {
  const isDeep = pattern === EVERYTHING || isSubtree(pattern)
  const prefix = pattern === EVERYTHING ? '' : literalPrefix(pattern)
  const least = pattern === EVERYTHING ? 1 : depthOf(pattern)
  const behind = after === undefined ? 0 : depthOf(after)
  if (behind > least && !isDeep) return
  for (let depth: number | undefined = Math.max(least, behind); depth !== undefined;) {
    yield* inDepth(connection, depth, prefix, depth === behind ? after! : '')
    depth = isDeep ? nextDepth(connection, depth) : undefined
  }
}

/**
 * Reads the rows whose paths have this depth and prefix, in path order, starting after the path `after`.
 * @param prefix empty, a parent path with its trailing slash, or one complete path
 */
function inDepth(
  connection: Connection,
  depth: number,
  prefix: string,
  after: string,
): Iterable<Row> {
  const from = after > prefix ? after : prefix
  if (prefix === '') return inBatches(connection, 'depth = ? AND path > ?', [depth, from])
  // In the order of characters `0` comes next after the slash.
  const range = [depth, from, `${prefix.slice(0, -1)}0`]
  if (prefix.endsWith('/'))
    return inBatches(connection, 'depth = ? AND path > ? AND path < ?', range)
  if (after >= prefix) return []
  return connection.rows(`${SELECT} WHERE depth = ? AND path = ?`, depth, prefix)
}

/** Reads the rows of a range of paths through the SQL function {@link collect}, twice as fast as by a result set. */
function* inBatches(connection: Connection, range: string, values: Row): Generator<Row, void> {
  if (!collecting.has(connection)) {
    connection.database.function('collect', { varargs: true, useBigIntArguments: true }, collect)
    collecting.add(connection)
  }
  const sql = `SELECT 1 FROM versions INDEXED BY paths WHERE ${range} AND collect(${HELD}) ORDER BY path`
  const batches = connection.rows(sql, ...values)
  try {
    for (let isDone = false; !isDone;) {
      batch = { rows: [], characters: 0 }
      isDone = batches.next().done === true
      yield* batch.rows.splice(0)
    }
  } finally {
    batches.return()
  }
}

const collecting = new WeakSet<Connection>()
let batch = { rows: [] as Row[], characters: 0 }

/** A user-defined SQL function that adds a row to the current batch. Returns 1 once the batch is full, else 0. */
function collect(...row: Row): number {
  const data = row[4]
  if (typeof data === 'string' || data instanceof Uint8Array) batch.characters += data.length
  return Number(batch.rows.push(row) === BATCH.rows || batch.characters > BATCH.characters)
}

function nextDepth(connection: Connection, depth: number): number | undefined {
  const next = connection.get('SELECT min(depth) FROM versions WHERE depth > ?', depth)?.[0]
  return typeof next === 'bigint' ? Number(next) : undefined
}
