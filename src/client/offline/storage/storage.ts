import { clientError } from '../../error.ts'
import type { Platform } from '../../platform.ts'
import type { PendingWrite } from '../../writes.ts'
import { ReusedError } from '../error.ts'
import { byTimestamp } from '../parts.ts'
import { Timer } from '../timer.ts'
import type { ChunkCipher, Engine, Row, Step, Table, TableName } from './engine.ts'
import {
  CLIENT_KEY,
  type ClientRecord,
  ENCRYPTED_KEY,
  outboxRowOf,
  rowsIn,
  STORAGE_MAP_KEY,
  type Tables,
} from './schema.ts'

/** The longest time for which removed data stays in a log. Each compaction rewrites all rows, which wears flash. */
const COMPACT_AFTER_MS = 3_600_000

/** Limit on the retries of a transaction, in case its storage stays closed. */
const MAX_REOPENS = 10

/**
 * Opens a storage engine and passes it to `begin`, which initialises it. `begin` rejects if the engine can't write.
 * @param onKeyMissing called if an encrypted database lacks this client's key. It throws to leave the database as it is.
 */
export type Connect = (
  begin: (engine: Engine) => Promise<Engine>,
  onKeyMissing?: () => void,
) => Promise<Engine>

/** Runs a write to the storage, and again after making room for it. */
export type WithEviction = <T>(write: () => Promise<T>) => Promise<T>

export type Transaction<T> = (tables: Tables) => Promise<T>

/**
 * One database of a device, shared between browser tabs. A database closed by the browser is reopened; if it was
 * wiped, the pending writes are stored again.
 */
export class Storage {
  /** Called when a transaction finds that another tab has erased the storage. */
  onErased: (() => void) | undefined
  /** Called when a transaction finds that the storage has passed to another token. */
  onReused: (() => void) | undefined
  /** Called after this tab may have changed rows of the table `record`. Without keys, any row may have changed. */
  onRecordsChanged: ((keys?: readonly string[]) => void) | undefined
  /** Called first in each transaction, which it may refuse by throwing. */
  beforeTransaction: (() => void) | undefined
  /** An in-memory copy of the pending writes, used to restore them if the browser wipes the database. */
  backup: readonly PendingWrite[] = []
  /** Set when another tab announces an erase. If the database is then reopened empty, the browser has not wiped it. */
  mayBeErased = false
  /** See {@link Engine.readsOnDemand}. False until the storage is open. */
  readsOnDemand = false
  readonly withEviction: WithEviction
  readonly #platform: Platform
  readonly #connect: Connect
  readonly #compactTimer: Timer
  readonly #compactionFailed: ((error: unknown) => void) | undefined
  #hasLog = false
  #firstClient: string | undefined
  /** See {@link originOf}. */
  #origin: string | undefined
  #opening: Promise<Engine> | undefined
  #opened: Engine | undefined
  #isClosed = false

  constructor(
    platform: Platform,
    connect: Connect,
    withEviction: WithEviction = (write) => write(),
    compactionFailed?: (error: unknown) => void,
  ) {
    this.#compactionFailed = compactionFailed
    this.#platform = platform
    this.#connect = (begin) =>
      connect(begin, () => {
        // Storing the erased key again would lock the next user out. Without a session, the next user is opening it.
        if (this.mayBeErased && this.onErased) this.#throwErased()
      })
    this.#compactTimer = new Timer(platform)
    this.withEviction = withEviction
  }

  /** Distinguishes open storages with the same name. Storages that early releases created have no id. */
  get id(): string | undefined {
    return this.#firstClient
  }

  /** Opens or creates the storage, and accepts any erase or reuse so far. Resolves to whether it is durable. */
  open(): Promise<boolean> {
    return this.withEviction(async () => {
      // The storage may have been erased since its engine was opened.
      if (this.#opening !== undefined || this.mayBeErased)
        await this.#run((engine) => this.#initialise(engine, true))
      return (await this.#engine()).lasts
    })
  }

  async isDurable(): Promise<boolean> {
    return (await this.#engine()).lasts
  }

  /** Gives the storage a new client record if `isEmpty` holds. From then on, tabs that had it open can't change it. */
  async reuse(isEmpty: Transaction<boolean>): Promise<boolean> {
    await this.open()
    if (this.putsAtOnce) await this.repeatPuts()
    return this.change(['record', 'outbox', 'refused', 'copies'], async (tables) => {
      if (!(await isEmpty(tables))) return false
      tables.client.put({ ...newRecord(this.#platform.randomHex(32)), reusedFrom: this.#origin! })
      return true
    })
  }

  async holdsBlobs(): Promise<boolean> {
    return (await this.#engine()).holdsBlobs === true
  }

  /** Undefined if the storage is not encrypted. */
  async chunkCipher(): Promise<ChunkCipher | undefined> {
    return ((await this.#engine()) as { chunkCipher?: ChunkCipher }).chunkCipher
  }

  read<T>(names: readonly TableName[], run: Transaction<T>): Promise<T> {
    return this.#run((engine) => engine.read(names, this.#typed(run)))
  }

  /**
   * Runs a write transaction, and evicts for it if the device is full.
   * @param isRepeatable see {@link Engine.change}
   * @throws SKERRY_CLIENT_ERASED if `names` has `record`, and another tab has erased the storage
   */
  change<T>(names: readonly TableName[], run: Transaction<T>, isRepeatable = false): Promise<T> {
    return this.withEviction(() => this.changeIfRoom(names, run, isRepeatable))
  }

  /** Like {@link change}, but evicts nothing. */
  changeIfRoom<T>(
    names: readonly TableName[],
    run: Transaction<T>,
    isRepeatable = false,
  ): Promise<T> {
    const keys: string[] = []
    const checked = this.#typed(async (tables) => {
      if (names.includes('record')) await this.clientIn(tables)
      return run(tables)
    }, keys)
    return this.#run((engine) => engine.change(names, checked, isRepeatable)).finally(() =>
      this.onRecordsChanged?.(keys),
    )
  }

  /** Changes the rows of the table `record` that belong to all users of the device, and so outlive an erase. */
  changeShared<T>(run: Transaction<T>): Promise<T> {
    return this.withEviction(() =>
      this.#run((engine) => engine.change(['record'], this.#typed(run))),
    )
  }

  /** True if the storage is open, and is of a kind that has {@link Engine.putAtOnce}. */
  get putsAtOnce(): boolean {
    return this.#opened?.putAtOnce !== undefined
  }

  /** Returns false if the row is certainly not stored. It can't check for an erase, so the row's reader must. */
  putAtOnce(row: Row): boolean {
    if (!this.putsAtOnce || this.mayBeErased) return false
    try {
      this.#opened!.putAtOnce!(row)
      return true
    } catch {
      // The database is closed. The next transaction reopens it, or reports why it can't.
      return false
    }
  }

  /** See {@link Engine.repeatPuts}. */
  repeatPuts(): Promise<void> {
    return this.#run(async (engine) => engine.repeatPuts?.())
  }

  /** Deletes rows, as {@link Engine.purge} does. */
  async purge(names: readonly TableName[], run: Transaction<void>): Promise<void> {
    const keys: string[] = []
    const step = this.#typed(run, keys)
    const purge = (engine: Engine) => {
      // An erase must cover those rows too.
      engine.repeatPuts?.()
      return engine.purge?.(names, step) ?? engine.change(names, step)
    }
    try {
      if (this.#opening !== undefined) return await this.#run(purge)
      // Skip the initialisation, which needs room.
      const engine = await this.#connect((bare) => Promise.resolve(bare))
      await purge(engine).finally(() => engine.close())
    } finally {
      this.onRecordsChanged?.(keys)
    }
  }

  /**
   * Reads the client record within a transaction.
   * @throws SKERRY_CLIENT_ERASED, ReusedError
   */
  async clientIn({ client }: Tables): Promise<ClientRecord> {
    const record = await client.get(CLIENT_KEY)
    if (record !== undefined && record.firstClient === this.#firstClient) {
      this.mayBeErased = false
      return record
    }
    if (record === undefined || originOf(record) !== this.#origin) return this.#throwErased()
    this.backup = []
    this.onReused?.()
    throw new ReusedError()
  }

  /** @throws as {@link clientIn} does */
  async check(): Promise<void> {
    await this.read(['record'], (tables) => this.clientIn(tables))
  }

  #throwErased(): never {
    this.backup = []
    this.onErased?.()
    throw clientError('CLIENT_ERASED')
  }

  /**
   * Removes all of the user's rows, even on a full device. Other tabs can't bring them back.
   * @param spare runs first in the same transaction. It returns the keys of rows to keep, or throws to keep all.
   */
  async erase(spare?: Transaction<ReadonlySet<string | number>>): Promise<void> {
    this.backup = []
    await this.purge(['record', 'outbox', 'refused', 'copies'], async (tables) => {
      const { records, outbox, refused, clear } = tables
      const spared = await spare?.(tables)
      for (const rows of [records, outbox, refused] as (typeof records)[])
        for (const { key } of await rows.all())
          if (key !== STORAGE_MAP_KEY && key !== ENCRYPTED_KEY && !spared?.has(key))
            rows.delete(key)
      // An encrypted storage does not list damaged writes.
      if (!spared?.size) for (const table of ['outbox', 'refused'] as const) clear(table)
      clear('copies')
    })
  }

  /** Bounds the time for which data that was just removed can be read from the storage's files. */
  compactSoon(): void {
    if (this.#hasLog && !this.#isClosed)
      this.#compactTimer.set(COMPACT_AFTER_MS, () => void this.#compact())
  }

  /** Runs a scheduled compaction now. */
  async compactIfDue(): Promise<void> {
    if (this.#compactTimer.isSet) await this.#compact()
  }

  async #compact(): Promise<void> {
    this.#compactTimer.cancel()
    // The disk may lack room for the copy. The timer or the next start then tries again.
    await this.#run(async (engine) => engine.compactLog?.()).catch((error: unknown) => {
      this.#compactionFailed?.(error)
      this.compactSoon()
    })
  }

  /** Resolves once an engine that is still opening has been closed too. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#compactTimer.cancel()
    await this.#opening?.then((engine) => engine.close()).catch(() => undefined)
  }

  /** Runs a transaction. If the storage engine has been closed, reopens it and tries again. */
  async #run<T>(step: (engine: Engine) => Promise<T>, reopens = MAX_REOPENS): Promise<T> {
    const opening = this.#engine()
    try {
      return await step(await opening)
    } catch (error) {
      if (this.#isClosed || reopens === 0 || (error as Error).name !== 'InvalidStateError')
        throw error
      if (this.#opening === opening) this.#opening = undefined
      // On a full disk, each write ahead of this transaction may close the log, however many there are.
      const { byFailedWrite } = error as { byFailedWrite?: boolean }
      return this.#run(step, byFailedWrite ? reopens : reopens - 1)
    }
  }

  /** @param keys gets the keys of the rows that the transaction writes in the table `record` */
  #typed<T>(run: Transaction<T>, keys?: string[]): Step<T> {
    return async (tables) => {
      this.beforeTransaction?.()
      return run(rowsIn(keys ? { ...tables, record: trackWrites(tables.record, keys) } : tables))
    }
  }

  #engine(): Promise<Engine> {
    if (this.#opening === undefined) {
      const opening = this.#connect((engine) => this.#initialise(engine))
      this.#opening = opening
      // After a failure, the next transaction opens the engine again.
      opening.catch(() => {
        if (this.#opening === opening) this.#opening = undefined
      })
    }
    return this.#opening
  }

  async #initialise(engine: Engine, startsAnew = false): Promise<Engine> {
    const writes = startsAnew ? [] : this.backup
    const create = this.#typed(async ({ client, outbox, refused }) => {
      const found = await client.get(CLIENT_KEY)
      if (this.mayBeErased && !startsAnew) return
      // A database that the browser had closed may have been reused meanwhile. The next transaction must notice that.
      if (found && !startsAnew && originOf(found) === this.#origin) return
      const record = found ?? newRecord(this.#platform.randomHex(32))
      this.#firstClient = record.firstClient
      this.#origin = originOf(record)
      if (found !== undefined) return
      // Keep the clock above the restored writes, and those that an erase has spared.
      const spared = [...(await outbox.all()), ...(await refused.all()).map(({ write }) => write)]
      const mark = [...writes, ...spared].sort(byTimestamp).at(-1)?.stamp ?? 0n
      client.put({ ...record, mark })
      for (const write of writes) outbox.put(outboxRowOf(write))
    })
    await engine.change(['record', 'outbox', 'refused'], create)
    // The browser may have wiped the database while it was closed.
    this.onRecordsChanged?.()
    this.#opened = engine
    this.#hasLog = engine.compactLog !== undefined
    this.readsOnDemand = engine.readsOnDemand === true
    return engine
  }
}

/** Wraps the table `record`, and adds the key of each row that is put or deleted to `keys`. */
function trackWrites(table: Table, keys: string[]): Table {
  return {
    get: (key) => table.get(key),
    all: () => table.all(),
    clear: () => table.clear(),
    put(row) {
      keys.push(String((row as { key: unknown }).key))
      table.put(row)
    },
    delete(key) {
      keys.push(String(key))
      table.delete(key)
    },
  }
}

function newRecord(id: string): ClientRecord & { key: typeof CLIENT_KEY } {
  return { client: id, mark: 0n, delivered: 0n, offset: 0n, firstClient: id, key: CLIENT_KEY }
}

/** Identifies a storage from its creation to its erase, across all reuses. */
function originOf({ reusedFrom, firstClient }: ClientRecord): string {
  return reusedFrom ?? firstClient ?? ''
}
