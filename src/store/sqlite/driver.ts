import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { assertRunsOnNode } from '../../runtime/node.ts'
import { FOUNDATION, SETTINGS, TABLES } from './schema.ts'

/** A value of a SQLite column. Integers are read as bigints. */
export type Value = string | bigint | number | Uint8Array | null

export type Row = readonly Value[]

export interface Statement {
  get(...values: Row): Row | undefined
  iterate(...values: Row): IterableIterator<Row>
  run(...values: Row): { readonly changes: number | bigint }
  columns(): { readonly name: string }[]
  setReturnArrays(isOn: boolean): void
  setReadBigInts(isOn: boolean): void
}

/** The part of Node's `DatabaseSync` that is used here. */
export interface Database {
  readonly isTransaction: boolean
  exec(sql: string): void
  prepare(sql: string): Statement
  function(name: string, options: object, body: (...values: Row) => Value): void
  close(): void
}

/** The module `node:sqlite`, or an npm package with the same API. */
export interface Driver {
  readonly DatabaseSync: new (path: string, options?: { readonly readOnly: boolean }) => Database
  readonly StatementSync: { readonly prototype: object }
}

// A bundle in CommonJS has no `import.meta`.
const load = createRequire(import.meta.url || __filename)

/** Names the SQLite driver for `require`: `node:sqlite` on Node 22.16 or later, otherwise an npm package. */
export function driverName(): string {
  assertRunsOnNode()
  const warn = process.emitWarning.bind(process)
  try {
    // Node 22 warns that the module is experimental.
    process.emitWarning = () => undefined
    const own = process.getBuiltinModule('node:sqlite') as Driver | undefined
    if (own !== undefined && 'setReturnArrays' in own.StatementSync.prototype) return 'node:sqlite'
  } finally {
    process.emitWarning = warn
  }
  try {
    return load.resolve('@photostructure/sqlite')
  } catch (cause) {
    const remedy = 'run `npm install @photostructure/sqlite`, or use Node 22.16 or newer'
    throw new Error(
      `Node ${process.versions.node} has no SQLite, and its driver is not installed; ${remedy}`,
      { cause },
    )
  }
}

let driver: Driver | undefined

export function openDatabase(path: string, readOnly = false): Database {
  driver ??= load(driverName()) as Driver
  return new driver.DatabaseSync(path, { readOnly })
}

/**
 * Opens a database file on the main thread, by attaching it to an in-memory database under the name `data`. Detaching
 * releases the file and its locks at once. For a file opened directly, the npm driver would release them only after
 * garbage collection.
 */
export function connect(path: string, readOnly = false): Connection {
  const settings = `PRAGMA busy_timeout = 5000; PRAGMA fullfsync = ON; PRAGMA temp_store = MEMORY;
    ATTACH '${resolve(path).replaceAll("'", "''")}' AS data;
    PRAGMA data.synchronous = FULL; PRAGMA data.cache_size = -16000`
  return new Connection(openDatabase(':memory:', readOnly), settings, 'data')
}

export function createDatabase(path: string): void {
  new Connection(openDatabase(path), `${SETTINGS} ${FOUNDATION} BEGIN; ${TABLES} COMMIT`).close()
}

/** A SQLite connection that caches prepared statements. */
export class Connection {
  readonly database: Database
  readonly #statements = new Map<string, Statement>()
  readonly #iterators = new Set<IterableIterator<Row>>()
  readonly #schema: string
  #isInTransaction = false

  constructor(database: Database, settings: string, schema = 'main') {
    this.#schema = schema
    this.database = database
    try {
      database.exec(settings)
    } catch (error) {
      database.close()
      throw error
    }
  }

  /** Runs a statement, and returns the number of changed rows. */
  run(sql: string, ...values: Row): number {
    return Number(this.#statement(sql).run(...values).changes)
  }

  get(sql: string, ...values: Row): Row | undefined {
    return this.#statement(sql).get(...values)
  }

  /** Runs a query, and returns the first column of its first row as a number; 0 for NULL or no row. */
  number(sql: string, ...values: Row): number {
    return Number(this.get(sql, ...values)?.[0] ?? 0)
  }

  *rows(sql: string, ...values: Row): Generator<Row, void> {
    const statement = this.#statement(sql)
    // A statement serves one iterator at a time.
    this.#statements.delete(sql)
    const rows = statement.iterate(...values)
    this.#iterators.add(rows)
    try {
      yield* rows
    } finally {
      // A statement that failed stays active until it is reset.
      if (this.#iterators.delete(rows)) rows.return?.()
      this.#statements.set(sql, statement)
    }
  }

  /** Begins a transaction unless one is open. Reads show one snapshot until it ends. */
  begin(kind: 'DEFERRED' | 'IMMEDIATE' = 'DEFERRED'): void {
    if (this.#isInTransaction) return
    this.run(`BEGIN ${kind}`)
    this.#isInTransaction = true
    try {
      // The first read takes the snapshot.
      if (kind === 'DEFERRED') this.get(`PRAGMA ${this.#schema}.schema_version`)
    } catch (error) {
      this.rollback()
      throw error
    }
  }

  commit(): void {
    this.run('COMMIT')
    this.#isInTransaction = false
  }

  rollback(): void {
    if (!this.#isInTransaction) return
    this.#isInTransaction = false
    try {
      this.run('ROLLBACK')
    } catch {
      // SQLite rolls back by itself after most errors of the disk.
    }
  }

  close(): void {
    for (const rows of this.#iterators) rows.return?.()
    this.#iterators.clear()
    this.rollback()
    try {
      if (this.#schema !== 'main') this.database.exec(`DETACH ${this.#schema}`)
    } finally {
      this.database.close()
    }
  }

  #statement(sql: string): Statement {
    let statement = this.#statements.get(sql)
    if (statement !== undefined) return statement
    statement = this.database.prepare(sql)
    statement.setReturnArrays(true)
    statement.setReadBigInts(true)
    this.#statements.set(sql, statement)
    return statement
  }
}
