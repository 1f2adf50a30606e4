import type { QueryResult } from 'pg'
import { parseAddress } from './address.ts'
import { Pool, type Taken } from './pool.ts'
import { codeOf, Primary } from './primary.ts'

/** The longest wait for a connection, or for the answer to a statement. */
export const TIMEOUT_MS = 5000

/** The connections of a store: one commits, one follows the log, and one is spare, as for a check of the settings. */
const CONNECTIONS = 3

/** The SQLSTATE at the end of `lock_timeout`. */
export const LOCK_TIMED_OUT = '55P03'

/** The errors of a process that creates a schema, table or function at the same time as another. */
const DUPLICATE = ['23505', '42P06', '42P07', '42710', '42723']

/**
 * An SQL expression that makes the transaction wait for the disk and for synchronous replicas, whatever the default.
 */
export const DURABLY = `set_config('synchronous_commit',
  CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, true)`

export interface Queryable {
  /** Resolves to the rows of the last statement. Only a text without parameters may have several. */
  query<Row>(text: string, parameters?: unknown[]): Promise<Row[]>
}

/**
 * A PostgreSQL, wherever its primary is. Nothing is kept in a session, so a pooler in transaction mode may stand
 * between. Its pool may have a single connection, so code that holds a {@link Connection} must never wait for another,
 * nor for work that needs one. `test/features/postgres/pooler.long.test.ts` runs a store on such a pool.
 */
export class Database implements Queryable {
  /** True if the operator has declared that commits are durable without `fsync`. */
  readonly allowsFsyncOff: boolean
  readonly #pool: Pool

  /** @throws SKERRY_OPTION_INVALID, which names `option` */
  constructor(url: string, option: string, timeoutMs = TIMEOUT_MS, connections = CONNECTIONS) {
    const address = parseAddress(url, option)
    this.allowsFsyncOff = address.allow_fsync_off === 'true'
    this.#pool = new Pool(new Primary(address, timeoutMs), connections, timeoutMs)
  }

  async query<Row>(text: string, parameters?: unknown[]): Promise<Row[]> {
    return (await this.connect()).end<Row>(text, parameters)
  }

  async connect(): Promise<Connection> {
    return new Connection(await this.#pool.take())
  }

  /** Tells whether the schema `skerry` exists, and whether it has a table or index of that name. */
  async has(relation: string): Promise<{ schema: boolean; relation: boolean }> {
    const [found] = await this.query<{ schema: boolean; relation: boolean }>(
      `SELECT to_regnamespace('skerry') IS NOT NULL AS schema, to_regclass('skerry.${relation}') IS NOT NULL AS relation`,
    )
    return found!
  }

  /**
   * Runs `definitions` as one transaction, unless the schema `skerry` has `relation`. Then no permission to create is
   * needed.
   * @param isFirstUse false if this process has used the schema before. If it is gone now, somebody is about to
   * restore it, and a schema in its place would fail that restore.
   */
  async install(relation: string, definitions: string, isFirstUse: boolean, tries = 3) {
    const found = await this.has(relation)
    if (found.relation) return
    if (!found.schema && !isFirstUse)
      throw new Error(
        'the schema skerry is gone; restore it, or run CREATE SCHEMA skerry to begin anew',
      )
    try {
      await this.query(`${found.schema ? '' : 'CREATE SCHEMA skerry;'}${definitions}`)
    } catch (error) {
      if (tries === 1 || !DUPLICATE.includes(codeOf(error))) throw error
      await this.install(relation, definitions, isFirstUse, tries - 1)
    }
  }

  close(): Promise<void> {
    return this.#pool.close()
  }
}

/** A connection taken from the pool. Any failure ends its transaction, and gives it up. */
export class Connection implements Queryable {
  #taken: Taken | undefined

  constructor(taken: Taken) {
    this.#taken = taken
  }

  get isOpen(): boolean {
    return this.#taken !== undefined
  }

  async query<Row>(text: string, parameters?: unknown[]): Promise<Row[]> {
    const client = this.#taken?.client
    if (client === undefined) throw new Error('the transaction has ended')
    // A commit whose wait for replicas was cancelled reports success, with only a warning.
    let isUnconfirmed = false
    const noticed = ({ routine }: { routine: string | undefined }): void => {
      isUnconfirmed ||= routine === 'SyncRepWaitForLSN'
    }
    client.on('notice', noticed)
    try {
      const results: QueryResult | QueryResult[] = await client.query(text, parameters)
      if (isUnconfirmed) throw new Error('no synchronous replica has confirmed the commit')
      return [results].flat().at(-1)!.rows as Row[]
    } catch (error) {
      // A busy store has many of these time-outs, which must not each cost a new login.
      if (codeOf(error) === LOCK_TIMED_OUT) await this.end('ROLLBACK')
      // Without an answer of PostgreSQL, its machine may be gone.
      else this.#release('severity' in (error as object) ? 'broken' : 'lost')
      throw error
    } finally {
      client.off('notice', noticed)
    }
  }

  /** Runs a last statement, and returns the connection to the pool. */
  async end<Row>(text: string, parameters?: unknown[]): Promise<Row[]> {
    const rows = await this.query<Row>(text, parameters)
    this.#release('sound')
    return rows
  }

  destroy(): void {
    this.#release('broken')
  }

  #release(state: Parameters<Taken['release']>[0]): void {
    this.#taken?.release(state)
    this.#taken = undefined
  }
}

/** Makes an SQL expression for any text, for statements that can't have parameters. Base64 needs no quoting. */
export function literal(text: string): string {
  return `convert_from(decode('${Buffer.from(text).toString('base64')}', 'base64'), 'UTF8')`
}
