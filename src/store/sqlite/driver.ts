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

export function openDatabase(path: string, readOnly = false): Database {
  assertRunsOnNode()
  // Not an import, which would fail before the check where the module is missing.
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  return new DatabaseSync(path, { readOnly }) as unknown as Database
}

/** Opens a database file on the main thread. */
export function connect(path: string, readOnly = false): Connection {
  const settings = `PRAGMA busy_timeout = 5000; PRAGMA fullfsync = ON; PRAGMA temp_store = MEMORY;
    PRAGMA synchronous = FULL; PRAGMA cache_size = -16000`
  return new Connection(openDatabase(path, readOnly), settings)
}

export function createDatabase(path: string): void {
  new Connection(openDatabase(path), `${SETTINGS} ${FOUNDATION} BEGIN; ${TABLES} COMMIT`).close()
}

/** A SQLite connection that caches prepared statements. */
export class Connection {
  readonly database: Database
  readonly #statements = new Map<string, Statement>()
  readonly #iterators = new Set<IterableIterator<Row>>()
  #isInTransaction = false

  constructor(database: Database, settings: string) {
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
      if (kind === 'DEFERRED') this.get('PRAGMA schema_version')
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
    this.database.close()
  }

  [Symbol.dispose](): void {
    this.close()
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
