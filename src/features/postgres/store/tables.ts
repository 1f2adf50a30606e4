import { randomUUID } from 'node:crypto'
import { pack, readTuple, unpack } from '../../../core/codec.ts'
import type { EngineOp } from '../../../store/engine.ts'
import { CLOCK_KEY } from '../../../store/layout.ts'
import type { StoreStep } from '../../../store/store-engine.ts'
import {
  type Connection,
  Database,
  DURABLY,
  literal,
  LOCK_TIMED_OUT,
  type Queryable,
} from '../database.ts'
import { codeOf } from '../primary.ts'
import { assertFit, unfitReason } from '../settings.ts'
import type { StoreSettings } from './options.ts'
import { opOf, type Row, rowsOf } from './rows.ts'
import { NEW_KEY, SCHEMA } from './schema.ts'

/** The size at which no further row is added to a statement, or to a page of results. */
const PAGE_BYTES = 2 * 1024 * 1024
const PAGE_ROWS = 4000

/** The largest commit that the log repeats. After a larger one, the other servers copy the store anew. */
const LOGGED_BYTES = 128 * 1024 * 1024

/** The longest wait for the statement that empties a store. */
const EMPTYING_MS = 3_600_000

/** A place in the log of a store, with the id of the commit that ends there. */
export interface Mark {
  readonly position: number
  readonly id: string
}

/** The row of a store in `skerry.stores`. */
export interface Head extends Mark {
  /** An id that distinguishes this store from others with the same name, past or present. */
  readonly life: string
  readonly holder: string
  readonly term: number
  readonly beat: number
}

export interface LoggedCommit {
  readonly parent: string
  readonly end: Mark
  /** Undefined if the commit was too large for the log. */
  readonly ops: EngineOp[] | undefined
}

type HeadRow = Head & { readonly unfit: string | null }

const selectHead = (database: Database): string =>
  `SELECT life, position::float8, id, holder, term::float8, beat::float8, ${unfitReason(database)} AS unfit`

/** Finds the current version of a store's row without passing the others; see `schema.ts`. */
const headWhere = (own: string): string =>
  `FROM skerry.stores s WHERE ${own} ORDER BY s.position DESC, s.beat DESC LIMIT 1`

/**
 * Nearly every commit writes the clock, so its row would gather versions as that of the store does. Each commit
 * therefore gives it a new key: this prefix and the position. The item inside still names the clock's own key. The
 * prefix sorts first, so a row under that own key, as a server of an earlier release writes it, overrules these.
 */
const CLOCK_ROW = '!clock '

/** Keeps queries on the primary keys. Before the first ANALYZE, the planner would read a whole store for each page. */
const BY_KEY =
  'SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off'

const COLUMNS = ['seq', 'pattern', 'path', 'created', 'updated', 'origin', 'data'] as const

// Each removed key is looked up alone: given a list, the planner reads the whole store until its first ANALYZE.
// The items travel as one binary value, since the driver would write an array of them as hexadecimal text.
const WRITE = `WITH removed AS (
    DELETE FROM skerry.records WHERE ctid = ANY (ARRAY(
      SELECT (SELECT ctid FROM skerry.records WHERE store = $1 AND key = gone) FROM unnest($2::text[]) gone
    ))
  ), written AS (
    INSERT INTO skerry.records (store, key, item, ${COLUMNS.join()})
    SELECT $1, key, substr($3::bytea, start, size), seq, pattern, path, created, updated, origin,
      skerry.jsonb_or_null(data)
    FROM json_to_recordset($4) AS given (key text, start int, size int,
      seq bigint, pattern text, path text, created bigint, updated bigint, origin text, data text)
    ON CONFLICT (store, key) DO UPDATE
    SET ${['item', ...COLUMNS].map((name) => `${name} = excluded.${name}`).join()}
  )`

const APPEND = `${WRITE}, older_clock AS (
    DELETE FROM skerry.records WHERE $10 AND store = $1 AND key = (
      SELECT key FROM skerry.records WHERE store = $1 AND key < '${CLOCK_ROW}:' ORDER BY key DESC LIMIT 1
    )
  ), logged AS (
    INSERT INTO skerry.commits VALUES ($1, $5, $6, $7, $8)
  )
  UPDATE skerry.stores SET position = $9, id = $7, beat = beat + ($11 <> '' AND holder = $11)::int
  WHERE store = $1 AND position = $5 AND id = $6 RETURNING id`

/** Finds the backend that holds the lock of a store. */
const holderWhere = (own: string): string =>
  `FROM pg_stat_activity WHERE backend_xid = (SELECT xmax ${headWhere(own)})`

/** How long a backend has waited for its client. One that waits for replicas is not stuck, and has another kind of wait. */
const SILENT_MS = `CASE WHEN wait_event_type = 'Client'
  THEN 1000 * extract(epoch FROM clock_timestamp() - state_change) ELSE 0 END`

/** Without the permission to end a backend, the wait for the lock times out and reports it. */
const endStuck = (own: string, leaseMs: number): string => `DO $$ BEGIN
    PERFORM pg_terminate_backend(pid) ${holderWhere(own)} AND ${SILENT_MS} >= ${leaseMs};
  EXCEPTION WHEN insufficient_privilege THEN NULL; END $$`

/**
 * The statements on the rows of one store. Those that may run under its lock take their connection as a parameter.
 * The others ask the pool for one, so the holder of the lock must not wait for them.
 */
export class Tables {
  readonly database: Database
  readonly #settings: StoreSettings
  /** The condition that selects the store. A name has no character that needs quoting. */
  readonly #own: string
  /** How far this server has trimmed the log in its term. Trimming from 0 would pass all rows that a snapshot keeps. */
  #trimmed = { term: 0, position: 0 }

  constructor(settings: StoreSettings) {
    this.database = new Database(settings.url, 'postgres', settings.timeoutMs)
    this.#settings = settings
    this.#own = `store = '${settings.name}'`
  }

  /** Creates the tables if they are missing and `mayCreate` is true. Resolves to true if they exist then. */
  async install(mayCreate: boolean): Promise<boolean> {
    if (!mayCreate && !(await this.database.has('stores')).relation) return false
    await this.database.install('stores', SCHEMA, true)
    await this.database.install('stores_by_version', NEW_KEY, true)
    return true
  }

  async find(): Promise<Head | undefined> {
    return (await this.database.query<HeadRow>(this.#head))[0]
  }

  async head(): Promise<Head> {
    return this.#checked(await this.database.query(this.#head))
  }

  /** Creates the store with its first contents, atomically. Does nothing if the store exists. */
  async create(life: string, contents: AsyncIterable<StoreStep[]> | []): Promise<void> {
    const transaction = await this.database.connect()
    try {
      // No index keeps a name unique, so servers that start together take turns.
      await transaction.query(
        `${this.#begin}; SELECT pg_advisory_xact_lock(hashtext('skerry ${this.#settings.name}'))`,
      )
      const created = await transaction.query(
        `INSERT INTO skerry.stores (store, life, id) SELECT $1, $2, $2
        WHERE NOT EXISTS (SELECT FROM skerry.stores WHERE ${this.#own}) RETURNING id`,
        [this.#settings.name, life],
      )
      for await (const steps of created.length > 0 ? contents : [])
        await this.#write(transaction, pagesOf(rowsOf(steps)))
      await transaction.end('COMMIT')
    } finally {
      transaction.destroy()
    }
  }

  /**
   * Replaces the records, and begins the log anew at `id`, atomically. To the other servers, that is a database which
   * has gone back in time.
   */
  async replace(id: string, contents: AsyncIterable<StoreStep[]>): Promise<void> {
    const patient = new Tables({ ...this.#settings, timeoutMs: EMPTYING_MS })
    const { transaction } = await patient.lock()
    try {
      await transaction.query(
        `DELETE FROM skerry.records WHERE ${this.#own}; DELETE FROM skerry.commits WHERE ${this.#own};
        UPDATE skerry.stores SET position = 0, id = ${literal(id)}, holder = '' WHERE ${this.#own}`,
      )
      for await (const steps of contents) await this.#write(transaction, pagesOf(rowsOf(steps)))
      await transaction.end('COMMIT')
    } finally {
      transaction.destroy()
      await patient.database.close()
    }
  }

  async record(key: string): Promise<Uint8Array | undefined> {
    const sql = `SELECT item FROM skerry.records WHERE ${this.#own} AND key = $1`
    const [row] = await this.database.query<Pick<Row, 'item'>>(sql, [key])
    return row && opOf(row.item).value
  }

  /**
   * Begins a transaction that has the store to itself. Ends that of a server which has been silent for a lease.
   * The wait is cut into attempts, since a pooler may have no second connection from which to watch that server.
   */
  async lock(): Promise<{ transaction: Connection; head: Head }> {
    const { leaseMs, timeoutMs } = this.#settings
    const untilMs = performance.now() + timeoutMs
    const leastMs = Math.ceil(leaseMs / 10)
    let prepare = `SET LOCAL lock_timeout = ${leastMs}`
    for (;;) {
      try {
        return await this.#tryLock(prepare)
      } catch (error) {
        const leftMs = Math.ceil(untilMs - performance.now())
        if (codeOf(error) !== LOCK_TIMED_OUT || leftMs <= 0) throw error
        // Each attempt queues anew, so it waits until the holder can have been silent for a lease.
        const waitMs = `greatest(${leastMs}, ${leaseMs} - (SELECT ${SILENT_MS} ${holderWhere(this.#own)}))`
        prepare = `${endStuck(this.#own, leaseMs)};
          SELECT set_config('lock_timeout', least(${leftMs}, ${waitMs})::int::text, true)`
      }
    }
  }

  /** @param prepare the statements that limit the wait for the lock */
  async #tryLock(prepare: string): Promise<{ transaction: Connection; head: Head }> {
    const transaction = await this.database.connect()
    try {
      const rows = await transaction.query<HeadRow>(`${this.#begin}; ${prepare};
        WITH head AS (${selectHead(this.database)} ${headWhere(this.#own)} FOR UPDATE)
        SELECT *, set_config('lock_timeout', '${this.#settings.timeoutMs}', true) FROM head`)
      return { transaction, head: this.#checked(rows) }
    } catch (error) {
      transaction.destroy()
      throw error
    }
  }

  /**
   * Writes the steps to the records and the log, provided that the log ends at `from`. Resolves to its new end.
   * @param server the server that writes. If it holds the lease, the commit renews that. Otherwise a server that has
   * waited for the lock behind a slow commit would take the lease of a holder that has just proved to be alive.
   */
  async append(
    transaction: Queryable,
    from: Mark,
    steps: readonly StoreStep[],
    server = '',
  ): Promise<Mark> {
    const rows = rowsOf(steps)
    const items = pack(rows.map(({ item }) => item))
    const end = { position: from.position + items.length, id: randomUUID() }
    const clock = rows.find(({ key, isRemoved }) => key === CLOCK_KEY && !isRemoved)
    const others = rows.filter((row) => row !== clock)
    const pages = pagesOf(others)
    if (clock) {
      const key = CLOCK_ROW + `${end.position}`.padStart(16, '0')
      pages.at(-1)!.push({ ...clock, key }, { ...clock, isRemoved: true })
    }
    await this.#write(transaction, pages.slice(0, -1))
    const moved = await transaction.query(APPEND, [
      ...this.#parameters(pages.at(-1)!),
      ...[from.position, from.id, end.id, items.length > LOGGED_BYTES ? null : items, end.position],
      ...[clock !== undefined, server],
    ])
    if (moved.length === 0) throw new Error('another server has committed meanwhile')
    return end
  }

  /** Reads the next page of the log. It is empty if the log no longer reaches back so far. */
  async commitsAt(from: number, to: number, via: Queryable): Promise<LoggedCommit[]> {
    type Logged = Mark & { parent: string; items: Uint8Array | null }
    const rows = await via.query<Logged>(`${BY_KEY};
      SELECT position::float8, parent, id, items FROM skerry.commits c WHERE ${this.#own}
      AND position >= ${from} AND position < ${Math.min(to, from + PAGE_BYTES)} ORDER BY c.position`)
    return rows.map(({ position, parent, id, items }) => ({
      parent,
      end: { position: position + (items?.length ?? 0), id },
      ops: items ? (readTuple(unpack(items), 'commit') as Uint8Array[]).map(opOf) : undefined,
    }))
  }

  /** Tells whether the log has ever ended at `mark`; undefined if it no longer reaches back so far. */
  async includes({ position, id }: Mark, via: Queryable) {
    const [row] = await via.query<{ includes: boolean | null }>(
      `SELECT CASE WHEN position <= $1 THEN id = $2 ELSE (
        SELECT parent = $2 FROM skerry.commits WHERE ${this.#own} AND position <= $1 ORDER BY position DESC LIMIT 1
      ) END AS includes ${headWhere(this.#own)}`,
      [position, id],
    )
    return row?.includes ?? undefined
  }

  /** Reads all records in pages. Each page shows another moment. */
  async *records(): AsyncGenerator<EngineOp[]> {
    for (let after = ''; ;) {
      const rows = await this.database.query<Pick<Row, 'key' | 'item'>>(`${BY_KEY};
        SELECT key, item FROM (
          SELECT key, item, sum(length(item)) OVER (ORDER BY key) - length(item) AS before FROM skerry.records
          WHERE ${this.#own} AND key > ${literal(after)} ORDER BY key LIMIT ${PAGE_ROWS}
        ) page WHERE before < ${PAGE_BYTES} ORDER BY key`)
      if (rows.length === 0) return
      yield rows.map(({ item }) => opOf(item))
      after = rows.at(-1)!.key
    }
  }

  /** Takes or renews the lease, and trims the log. */
  async beat(transaction: Queryable, { holder, term, position, beat }: Head): Promise<void> {
    const from = this.#trimmed.term === term ? this.#trimmed.position : 0
    const to = position - this.#settings.logBytes
    await transaction.query(
      `WITH trimmed AS (DELETE FROM skerry.commits WHERE ${this.#own} AND position >= $3 AND position < $4)
      UPDATE skerry.stores SET holder = $1, term = $2, beat = beat + 1
      WHERE ${this.#own} AND position = $5 AND beat = $6`,
      [holder, term, from, to, position, beat],
    )
    this.#trimmed = { term, position: to }
  }

  async resign(holder: string): Promise<void> {
    const sql = `UPDATE skerry.stores SET holder = '' WHERE ${this.#own} AND holder = $1`
    await this.database.query(sql, [holder])
  }

  get #head(): string {
    return `${BY_KEY}; ${selectHead(this.database)} ${headWhere(this.#own)}`
  }

  get #begin(): string {
    // Without the timeout, each attempt that a server abandons would leave a backend waiting.
    return `BEGIN ISOLATION LEVEL READ COMMITTED; ${BY_KEY}; SET LOCAL client_min_messages = warning;
      SET LOCAL lock_timeout = ${this.#settings.timeoutMs}; SELECT ${DURABLY}`
  }

  #checked([head]: HeadRow[]): Head {
    if (head === undefined) throw new Error(`the database has no store '${this.#settings.name}'`)
    assertFit(head)
    return head
  }

  async #write(transaction: Queryable, pages: readonly Row[][]): Promise<void> {
    for (const page of pages) await transaction.query(`${WRITE} SELECT`, this.#parameters(page))
  }

  #parameters(rows: readonly Row[]): unknown[] {
    const removed = rows.filter((row) => row.isRemoved).map((row) => row.key)
    const written = rows.filter((row) => !row.isRemoved)
    let end = 1
    const given = written.map(({ key, item: { length: size }, columns }) => {
      return { key, start: (end += size) - size, size, ...columns }
    })
    const items = Buffer.concat(written.map((row) => row.item))
    return [this.#settings.name, removed, items, JSON.stringify(given)]
  }
}

function pagesOf(rows: readonly Row[]): Row[][] {
  const pages: Row[][] = [[]]
  let bytes = 0
  for (const row of rows) {
    if (bytes >= PAGE_BYTES || pages.at(-1)!.length === PAGE_ROWS) {
      pages.push([])
      bytes = 0
    }
    pages.at(-1)!.push(row)
    bytes += row.item.length
  }
  return pages
}
