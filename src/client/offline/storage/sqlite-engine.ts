import { serial } from '../../../core/serial.ts'
import { isFull } from '../error.ts'
import {
  byKey,
  type Engine,
  type Row,
  type Step,
  type Table,
  type TableName,
  TABLES,
} from './engine.ts'
import { fromText, toText } from './text.ts'

/** An open SQLite database. An expo-sqlite database needs no adapter. */
export interface SqlDatabase {
  /** Runs statements that have no parameters. */
  execAsync(sql: string): Promise<unknown>
  runAsync(sql: string, parameters: string[]): Promise<unknown>
  /** Resolves to the rows, each an object with a field for each column. */
  getAllAsync(sql: string, parameters: string[]): Promise<unknown[]>
}

/** The size at which the rollback journal is kept. Without this room, nothing could be deleted from a full disk. */
const JOURNAL_BYTES = 2 * 1024 * 1024

// With a write-ahead log, a full disk could fail the checkpoint, and so block all later transactions.
const SETUP = `
  PRAGMA busy_timeout = 5000;
  PRAGMA journal_mode = PERSIST;
  PRAGMA journal_size_limit = ${JOURNAL_BYTES};
  PRAGMA synchronous = FULL;
  PRAGMA fullfsync = ON;
  PRAGMA secure_delete = ON;
  CREATE TABLE IF NOT EXISTS skerry_rows (
    storage TEXT, name TEXT, key TEXT, row TEXT NOT NULL, PRIMARY KEY (storage, name, key)
  );
  CREATE TABLE IF NOT EXISTS skerry_filler (bytes BLOB)`

/** Sends filler through the whole journal. That allocates it, and overwrites the deleted rows in it. */
const FILL_JOURNAL = `UPDATE skerry_filler SET bytes = randomblob(${JOURNAL_BYTES})`

/** Frees the pages that {@link wipeFreePages} has filled. They hold only zeros, and so need no room in the journal. */
const DROP_ZEROS = 'DELETE FROM skerry_filler WHERE rowid > 1'

/** The most zeros in one row, well below SQLite's limit. */
const MAX_ZERO_BYTES = 256 * 1024 * 1024

/** The most characters of a row in one read. Each has up to 4 bytes, and Android fails on results of over 2 MB. */
const PIECE_CHARACTERS = 400_000

const OF_TABLE = 'FROM skerry_rows WHERE storage = ? AND name = ?'

/** One queue for all databases, since expo-sqlite gives several objects the same connection. */
const inOrder = serial()

export async function sqliteEngine(database: SqlDatabase, storage: string): Promise<Engine> {
  await inOrder(() => setUp(database))
  return new SqliteEngine(database, storage)
}

async function setUp(database: SqlDatabase): Promise<void> {
  await outsideTransaction(database, SETUP)
  // The app may have been killed during a wipe.
  await withFastDelete(database, () => database.execAsync(DROP_ZEROS))
  if ((await database.getAllAsync('SELECT 1 FROM skerry_filler', [])).length > 0) return
  const insert = `INSERT INTO skerry_filler VALUES (zeroblob(${JOURNAL_BYTES}))`
  await database.execAsync(`${insert}; ${FILL_JOURNAL}`)
}

/** Runs SQL that fails within a transaction. First ends one that a failed `ROLLBACK` has left open. */
async function outsideTransaction(database: SqlDatabase, sql: string): Promise<void> {
  try {
    await database.execAsync(sql)
  } catch (error) {
    await database.execAsync('ROLLBACK').catch(() => {
      throw error
    })
    await database.execAsync(sql)
  }
}

/** Runs `change` without overwriting the pages that it frees. */
async function withFastDelete<T>(database: SqlDatabase, change: () => Promise<T>): Promise<T> {
  await database.execAsync('PRAGMA secure_delete = FAST')
  try {
    return await change()
  } finally {
    await database.execAsync('PRAGMA secure_delete = ON')
  }
}

/** Overwrites the rows that were deleted on a full disk. Unlike VACUUM, reusing free pages takes no room. */
async function wipeFreePages(database: SqlDatabase): Promise<void> {
  const pragma = async (name: string) =>
    ((await database.getAllAsync(`PRAGMA ${name}`, [])) as Record<string, number>[])[0]![name]!
  const pageBytes = await pragma('page_size')
  try {
    for (let free; (free = await pragma('freelist_count')) > 0;) {
      // An overflow page has a link of 4 bytes. A seventh of a page stays in the row, so the last one is filled
      // exactly.
      const pages = Math.min(free, MAX_ZERO_BYTES / pageBytes)
      const bytes = pages * (pageBytes - 4) + Math.ceil(pageBytes / 7)
      await database.execAsync(`INSERT INTO skerry_filler VALUES (zeroblob(${bytes}))`)
    }
  } finally {
    await withFastDelete(database, () => database.execAsync(DROP_ZEROS))
  }
}

async function wipeJournal(database: SqlDatabase): Promise<void> {
  // After a spill of the cache, the journal goes on at the next sector, and keeps its old bytes in the gap.
  await database.execAsync('PRAGMA cache_spill = OFF')
  try {
    await database.execAsync(FILL_JOURNAL)
  } finally {
    await database.execAsync('PRAGMA cache_spill = ON')
  }
}

function ignoreFull(error: unknown): void {
  if (!isFull(error)) throw error
}

type Statement = [sql: string, parameters: string[]]

class SqliteEngine implements Engine {
  readonly lasts = true
  readonly readsOnDemand = true
  readonly #database: SqlDatabase
  readonly #storage: string

  constructor(database: SqlDatabase, storage: string) {
    this.#database = database
    this.#storage = storage
  }

  read<T>(_names: readonly TableName[], run: Step<T>): Promise<T> {
    return inOrder(() => this.#transact('BEGIN', run))
  }

  change<T>(_names: readonly TableName[], run: Step<T>): Promise<T> {
    return inOrder(() => this.#change(run))
  }

  purge(_names: readonly TableName[], run: Step<void>): Promise<void> {
    return inOrder(async () => {
      await this.#change(run)
      // A full copy-on-write file system can overwrite nothing, and must still evict.
      await wipeFreePages(this.#database).catch(ignoreFull)
      await wipeJournal(this.#database).catch(ignoreFull)
    })
  }

  close(): void {
    // The database is the app's, and the other storages share it.
  }

  async #change<T>(run: Step<T>): Promise<T> {
    try {
      return await this.#transact('BEGIN IMMEDIATE', run)
    } catch (error) {
      if (!isFull(error)) throw error
    }
    // To overwrite deleted rows, SQLite first copies them into the journal. A full disk has no room for that.
    return withFastDelete(this.#database, () => this.#transact('BEGIN IMMEDIATE', run))
  }

  async #transact<T>(begin: string, run: Step<T>): Promise<T> {
    const database = this.#database
    const writes: Statement[] = []
    const tables = Object.keys(TABLES).map((name) => [name, this.#table(name as TableName, writes)])
    await outsideTransaction(database, begin)
    try {
      const result = await run(Object.fromEntries(tables) as Record<TableName, Table>)
      for (const write of writes) await database.runAsync(...write)
      await database.execAsync('COMMIT')
      return result
    } catch (error) {
      // After some errors SQLite has rolled back by itself, and this fails. Otherwise the next transaction tries again.
      await database.execAsync('ROLLBACK').catch(() => undefined)
      throw error
    }
  }

  /** Keys are stored as JSON, so that no driver can change a number or a NUL character. */
  #table(name: TableName, writes: Statement[]): Table {
    const table = [this.#storage, name]
    const keyOf = (row: Row) => (row as Record<string, string | number>)[TABLES[name]]!
    const piecesAt = (start: number, condition: string, key: string[]) =>
      this.#database.getAllAsync(
        `SELECT key, substr(row, ${start + 1}, ${PIECE_CHARACTERS}) AS piece ${OF_TABLE} ${condition}`,
        [...table, ...key],
      ) as Promise<{ key: string; piece: string }[]>
    const select = async (condition: string, ...key: string[]): Promise<Row[]> => {
      const rows: Row[] = []
      for (const first of await piecesAt(0, condition, key)) {
        const pieces = [first.piece]
        // SQLite counts code points, so a full piece has at least this length.
        while (pieces.at(-1)!.length >= PIECE_CHARACTERS) {
          const [next] = await piecesAt(pieces.length * PIECE_CHARACTERS, 'AND key = ?', [
            first.key,
          ])
          pieces.push(next!.piece)
        }
        rows.push(fromText(pieces.join('')) as Row)
      }
      return rows
    }
    return {
      get: async (key) => (await select('AND key = ?', toText(key)))[0],
      all: async () =>
        (await select(''))
          .map((row): [string | number, Row] => [keyOf(row), row])
          .sort(byKey)
          .map(([, row]) => row),
      put(row) {
        const values = [...table, toText(keyOf(row)), toText(row)]
        writes.push(['INSERT OR REPLACE INTO skerry_rows VALUES (?, ?, ?, ?)', values])
      },
      delete(key) {
        writes.push([`DELETE ${OF_TABLE} AND key = ?`, [...table, toText(key)]])
      },
      clear() {
        writes.push([`DELETE ${OF_TABLE}`, table])
      },
    }
  }
}
