import { depthOf } from '../../core/path.ts'
import { RANGE_DELETE_KEY } from '../layout.ts'
import { unpackRangeDelete } from '../range-delete.ts'
import { isVersionStep, LONG_CHARACTERS, type StoreStep } from '../store-engine.ts'
import type { Connection, Row, Value } from './driver.ts'
import { changedChunks, chunkKeys } from './ledgers.ts'
import { createdOf, deferredRow, recordSum, versionRow } from './rows.ts'
import { LIST_NEW } from './schema.ts'
import type { Command } from './calls.ts'

/** Rows per SQL statement. Batching pays because a driver call costs as much as writing a row. */
const STATEMENT_ROWS = 32

/** Outdated rows are removed from the change feed table after this many overwrites or removals. */
const SWEEP_ROWS = 256

/** Caps the change feed cleanup of one commit, beyond its own row count. This keeps small commits short. */
const SMALL_SWEEP_ROWS = 2048

// SQLite rewrites the index of each column that an update sets, so most overwrites leave out `created`.
const COLUMNS = 'updated, origin, seq, source, more, sum, data'
const VERSION = `${'?, '.repeat(10)}CAST(? AS TEXT)`
const OVERWRITE = upserts('versions', VERSION, 'depth, path', COLUMNS)
const CREATE = upserts('versions', VERSION, 'depth, path', `created, ${COLUMNS}`)
// Node may bind an empty blob as NULL.
const PUT = upserts('records', "NULL, ?, coalesce(?, x''), ?", 'key', 'value, sum')

const DELETE_RECORDS = 'DELETE FROM records WHERE key >= ? AND key < ?'

const AT_PATH = 'FROM versions WHERE depth = ? AND path = ?'

/** Translates storage operations into SQL statements. */
export class Commands {
  /** The highest row id assigned so far. Ids only rise, so the in-memory hash index can find new rows by id. */
  #lastId: number
  #outdated = 0
  removed = 0
  /** The memory of the long values in the commands so far. The writer thread can take it over without a copy. */
  readonly buffers: ArrayBuffer[] = []

  constructor(connection: Connection) {
    this.#lastId = connection.number('SELECT max(id) FROM versions')
  }

  /** @param connection shows the database before the steps */
  of(steps: readonly StoreStep[], connection: Connection): Command[] {
    const before = this.#lastId
    const [created, overwritten, put]: [Row[], Row[], Row[]] = [[], [], []]
    const records = new Map<string, Uint8Array | undefined>()
    const rest: Command[] = []
    for (const step of steps) {
      if (!isVersionStep(step)) {
        records.set(step.key, step.value)
        continue
      }
      const { path, held, old } = step
      if (old !== undefined) this.#outdated++
      const chunks = changedChunks(path, step, connection)
      for (const { key, value } of chunks?.puts ?? []) records.set(key, value)
      const count = 'isDamaged' in step ? (chunks?.puts.length ?? 0) : chunks?.count
      if (count !== undefined) rest.push([DELETE_RECORDS, chunkKeys(path, count)])
      if (held === undefined) {
        rest.push([`DELETE ${AT_PATH}`, [depthOf(path), path]])
        this.removed++
        continue
      }
      const rows = old !== undefined && createdOf(old) === createdOf(held) ? overwritten : created
      rows.push(versionRow(++this.#lastId, path, held))
      const data = rows.at(-1)!.at(-1)
      if (data instanceof Uint8Array) this.buffers.push(data.buffer as ArrayBuffer)
      if (held.visibleEntry === undefined) continue
      const row = deferredRow(held.entry)
      const sql = `INSERT INTO deferred SELECT id${', ?'.repeat(row.length)} ${AT_PATH}`
      rest.push([sql, [...row, depthOf(path), path]])
    }
    for (const [key, value] of records) {
      if (value === undefined) rest.push(['DELETE FROM records WHERE key = ?', [key]])
      else put.push([key, this.#sendable(value), recordSum(key, value)])
      if (RANGE_DELETE_KEY.test(key)) rest.push(...rangeDeleteCommands(key, value))
    }
    if (this.#lastId > before) rest.push([LIST_NEW, [before]])
    return CREATE(created).concat(OVERWRITE(overwritten), PUT(put), rest)
  }

  /** Copies a long value for the writer thread. A message would copy it twice, with all that shares its memory. */
  #sendable(value: Uint8Array): Uint8Array {
    if (value.length < LONG_CHARACTERS) return value
    const copy = new Uint8Array(value)
    this.buffers.push(copy.buffer)
    return copy
  }

  /** The statements that delete the next batch of outdated change feed rows, if a cleanup is due. */
  sweep(connection: Connection, steps: number): Command[] {
    if (this.#outdated < SWEEP_ROWS) return []
    const from = connection.number('SELECT swept FROM progress')
    const end = 'SELECT seq FROM changes WHERE seq > ? ORDER BY seq LIMIT 1 OFFSET ?'
    const swept = Math.min(this.#outdated, SMALL_SWEEP_ROWS + steps)
    const to = connection.number(end, from, 2 * swept)
    this.#outdated -= swept
    const sql = `DELETE FROM changes WHERE seq > ? AND seq <= ?
      AND seq IS NOT (SELECT seq FROM versions WHERE id = changes.id)`
    return [
      [sql, [from, to === 0 ? Number.MAX_SAFE_INTEGER : to]],
      ['UPDATE progress SET swept = ?', [to]],
    ]
  }
}

function rangeDeleteCommands(key: string, value: Uint8Array | undefined): Command[] {
  if (value === undefined) return [['DELETE FROM range_deletes WHERE key = ?', [key]]]
  const { pattern, seq, client } = unpackRangeDelete(value)
  // The SQL view can't know which entries an offline client's delete skips, so it shows each until its tombstone is
  // written.
  if (client !== undefined) return []
  const glob = pattern.replace(/[?[]/g, '[$&]')
  // SQLite's `*` matches slashes too, unless the depth rules that out.
  const depth = pattern.endsWith('**') ? null : depthOf(pattern)
  return [['INSERT OR REPLACE INTO range_deletes VALUES (?, ?, ?, ?)', [key, glob, depth, seq]]]
}

/** Builds a function that turns rows into SQL upserts. If a row's `key` exists, its `columns` are updated. */
function upserts(table: string, parameters: string, key: string, columns: string) {
  const update = `ON CONFLICT (${key}) DO UPDATE SET ${columns.replace(/\w+/g, '$& = excluded.$&')}`
  /** The statement for each number of rows. */
  const texts: string[] = []
  return (rows: readonly Row[]): Command[] => {
    const commands: Command[] = []
    for (let at = 0; at < rows.length; at += STATEMENT_ROWS) {
      const some = rows.slice(at, at + STATEMENT_ROWS)
      const sql = (texts[some.length] ??=
        `INSERT INTO ${table} VALUES ${some.map(() => `(${parameters})`).join(', ')} ${update}`)
      commands.push([sql, ([] as Value[]).concat(...some)])
    }
    return commands
  }
}
