import { serial } from '../../../core/serial.ts'
import { type Engine, type Step, type Table, type TableName } from './engine.ts'
import type { OverruledWrite, PendingWrite, RefusedWrite } from '../../writes.ts'
import { isFull } from '../error.ts'
import { byStamp, partsOf } from '../parts.ts'
import type { StorageMap } from '../session/storage-map.ts'
import { ClientError, clientError } from '../../error.ts'
import type { Platform } from '../../platform.ts'
import { keepReceipts, readReceipts, type ReceiptRow } from '../outbox/receipts.ts'

export interface ClientRecord {
  /** The client id: 32 random hex digits that identify this device as the author of its writes. */
  readonly client: string
  /** The highest timestamp that this client has given to a write. */
  readonly mark: bigint
  /** The highest timestamp of a write that a node has acknowledged. New timestamps must be above it. */
  readonly delivered: bigint
  /** The node's clock minus this device's at the last connection, in nanoseconds. */
  readonly offset: bigint
  /** The client id with which this record was made. A tab that finds another knows that the storage was erased. */
  readonly firstClient?: string
}

export interface Outgoing {
  readonly client: string
  readonly writes: readonly PendingWrite[]
  /** The refused writes, oldest first. */
  readonly refused: readonly RefusedWrite[]
}

export interface Settlement {
  readonly settled: readonly PendingWrite[]
  /** The writes that the server accepted. They stay in the client's queue until its table of entries has them. */
  readonly written: ReadonlySet<PendingWrite>
  readonly overruled?: readonly OverruledWrite[]
  readonly receipts?: readonly ReceiptRow[] | undefined
  /** True to wait for the disk, and so to learn if it is full. */
  readonly mustSync?: boolean
  /** The refused writes. One that is only a part of a batch names that batch. */
  readonly refused: readonly (RefusedWrite & { readonly batch?: PendingWrite })[]
}

/** A stored pending write. Sorting the rows by `key` puts them in timestamp order. */
type OutboxRow = PendingWrite & {
  readonly key: string
  /** True once a node has accepted this write. The write stays in the outbox until the table of entries has it. */
  readonly landed?: true
}

/** Opens a storage engine and passes it to `begin`, which initialises it. `begin` rejects if the engine can't write. */
export type Connect = (begin: (engine: Engine) => Promise<Engine>) => Promise<Engine>

/** Runs a write to the storage, and again after making room for it. */
export type WithEviction = <T>(write: () => Promise<T>) => Promise<T>

/** Builds a write, and advances the client's clock. */
type Mint = (record: ClientRecord) => [ClientRecord, PendingWrite]

/** Limit on the overruled writes that wait to be dismissed. An app that never looks must not fill the disk. */
const MAX_OVERRULED = 10_000

/**
 * A client's entries and outbox, shared between browser tabs. Each call is one transaction. A database closed by
 * the browser is reopened; if it was wiped, the pending writes are stored again.
 */
export class Storage {
  /** Called when a transaction finds that another tab has erased the storage. */
  onErased: (() => void) | undefined
  readonly withEviction: WithEviction
  readonly #connect: Connect
  readonly #inOrder = serial()
  /** The writes that wait for the running append, and will share the next transaction. */
  #group: { mints: Mint[]; done: Promise<Promise<PendingWrite>[]> } | undefined
  #firstClient: string | undefined
  #newRecord: () => ClientRecord
  #opening: Promise<Engine> | undefined
  /** An in-memory copy of the undelivered writes, used to restore them if the browser wipes the database. */
  #writes: readonly PendingWrite[] = []
  #closed = false

  constructor(
    { randomHex }: Platform,
    connect: Connect,
    withEviction: WithEviction = (write) => write(),
  ) {
    this.#newRecord = () => ({ client: randomHex(32), mark: 0n, delivered: 0n, offset: 0n })
    this.#connect = connect
    this.withEviction = withEviction
  }

  /** Opens or creates the storage; resolves to whether it is durable. */
  async open(make = this.#newRecord): Promise<boolean> {
    this.#newRecord = make
    return this.withEviction(async () => {
      // The storage may have been erased since its engine was opened.
      if (this.#opening !== undefined) await this.#run((engine) => this.#initialise(engine, []))
      return (await this.#engine()).lasts
    })
  }

  async holdsBlobs(): Promise<boolean> {
    return (await this.#engine()).holdsBlobs === true
  }

  /**
   * Adds a write to the outbox, together with the client's clock. Appends take turns, so that none overtakes one that
   * waits for room. Those that wait share a transaction.
   */
  async append(mint: Mint): Promise<PendingWrite> {
    if (this.#group === undefined) {
      const mints: Mint[] = []
      this.#group = { mints, done: this.#inOrder(() => this.#appendGroup(mints)) }
    }
    const { mints, done } = this.#group
    const at = mints.push(mint) - 1
    return (await done)[at]!
  }

  async #appendGroup(mints: readonly Mint[]): Promise<Promise<PendingWrite>[]> {
    this.#group = undefined
    try {
      return (await this.#appendAll(mints)).map((write) => Promise.resolve(write))
    } catch (error) {
      if (mints.length === 1) throw error
    }
    // One write that is too large must not fail the others.
    const inOrder = serial()
    const each = mints.map((mint) => inOrder(async () => (await this.#appendAll([mint]))[0]!))
    await Promise.allSettled(each)
    return each
  }

  async #appendAll(mints: readonly Mint[]): Promise<PendingWrite[]> {
    const writes = await this.#change(['record', 'outbox'], async ({ record, outbox }) => {
      let next = await recordIn(record)
      const made = mints.map((mint) => {
        const minted = mint(next)
        next = minted[0]
        return minted[1]
      })
      record.put({ ...next, key: 0 })
      for (const write of made) outbox.put(rowOf(write))
      return made
    })
    this.#writes = [...this.#writes, ...writes]
    return writes
  }

  /** Updates the client record and the pending writes in one transaction. */
  rewrite(
    change: (
      record: ClientRecord,
      writes: readonly PendingWrite[],
    ) => [ClientRecord, readonly PendingWrite[]],
  ): Promise<void> {
    return this.#change(['record', 'outbox'], async ({ record, outbox }) => {
      const before = await recordIn(record)
      const found = ((await outbox.all()) as OutboxRow[]).filter(({ landed }) => !landed)
      const [next, writes] = change(before, found)
      record.put({ ...next, key: 0 })
      if (writes === found) return
      for (const { key } of found) outbox.delete(key)
      for (const write of writes) outbox.put(rowOf(write))
    })
  }

  /** Takes answered writes out of the outbox. That works on a full device too, or it could never get room again. */
  async settle({
    settled,
    written,
    refused: failed,
    receipts = [],
    overruled = [],
    mustSync = false,
  }: Settlement): Promise<void> {
    const names = ['record', 'outbox', 'refused'] as const
    let hasRoom = true
    const settle: Step<void> = async ({ record, outbox, refused }) => {
      const stored = (await Promise.all(
        failed.map(({ write, batch = write }) => outbox.get(keyOf(batch))),
      )) as (OutboxRow | undefined)[]
      // A refused stamp may be far ahead, and must not raise `delivered`.
      const taken = settled.filter((write) => !failed.some((each) => each.write === write))
      record.put({ ...confirmed(await recordIn(record), taken), key: 0 })
      await keepReceipts(record, receipts)
      const earlier = overruled.length > 0 ? await overruledIn(record) : []
      for (const { key } of earlier.slice(0, overruled.length - MAX_OVERRULED)) record.delete(key)
      for (const lost of overruled) record.put({ key: `overruled ${keyOf(lost.write)}`, ...lost })
      for (const write of settled) {
        if (hasRoom && written.has(write)) outbox.put({ ...rowOf(write), landed: true })
        else outbox.delete(keyOf(write))
      }
      for (const [at, { write, error }] of failed.entries()) {
        // Another tab may have settled, moved or renamed the write meanwhile. A stale copy would be delivered twice.
        const row = stored[at]
        if (row === undefined || row.landed) continue
        const named = { ...write, ...(row.outbox && { outbox: row.outbox }) }
        refused.put({ key: keyOf(write), write: withoutRowFields(named), error })
      }
    }
    try {
      // Safe to lose in a crash, since nodes recognise redelivered writes. They remember only the latest losses.
      await this.#change(names, settle, overruled.length === 0 && !mustSync)
    } catch (error) {
      if (!isFull(error)) throw error
      // The saved entries have given way by now, so none lacks these writes.
      hasRoom = false
      const undone = [...failed, ...overruled].map(({ write }) => write.stamp)
      await this.#purge(['outbox'], async ({ outbox }) => {
        const rows = await Promise.all([...written].map((write) => outbox.get(keyOf(write))))
        // A batch has one row, which is the only copy of a part that waits.
        for (const row of rows as (OutboxRow | undefined)[])
          if (row && !partsOf(row).some(({ stamp }) => undone.includes(stamp)))
            outbox.delete(row.key)
      })
      await this.#changeOnce(names, settle).catch((again: unknown) => {
        // Only a write that did not take effect needs a row.
        if (undone.length > 0 || !isFull(again)) throw again
      })
    }
  }

  /**
   * Moves the chosen refused writes back into the outbox, under the new client id `client`. Under the old id, the node
   * would skip them as duplicates, since it has already seen later timestamps from that id.
   */
  requeue(chosen: (refused: RefusedWrite) => boolean, client: string): Promise<number> {
    return this.#change(['outbox', 'refused'], async ({ outbox, refused }) => {
      const found = ((await refused.all()) as RefusedRow[]).filter(chosen)
      for (const { key, write } of found) {
        outbox.put(rowOf({ ...write, client }))
        refused.delete(key)
      }
      return found.length
    })
  }

  /**
   * Prepares all pending and refused writes for a move to another user's storage, and returns them. They keep their
   * client id, while this storage switches to a new one. The refused ones become pending, as by {@link requeue}.
   *
   * Two storages must not write under one id. The server would skip the writes with lower timestamps as duplicates.
   */
  release(newId: () => string): Promise<readonly PendingWrite[]> {
    return this.#change(['record', 'outbox', 'refused'], async ({ record, outbox, refused }) => {
      const before = await recordIn(record)
      const { client } = before
      const rows = ((await outbox.all()) as OutboxRow[]).filter(({ landed }) => !landed)
      const failed = (await refused.all()) as RefusedRow[]
      const retryId = newId()
      const writes = [...rows, ...failed.map(({ write }) => ({ ...write, client: retryId }))]
        .sort(byStamp)
        .map((write) => ({ client, outbox: client, ...withoutRowFields(write) }))
      if (writes.length > 0) record.put({ ...before, client: newId(), key: 0 })
      for (const { key } of failed) refused.delete(key)
      for (const write of writes) outbox.put(rowOf(write))
      return writes
    })
  }

  /** Removes writes that another storage has adopted, also if a tab has had them refused meanwhile. */
  remove(writes: readonly PendingWrite[]): Promise<void> {
    return this.#change(['record', 'outbox', 'refused'], async ({ outbox, refused }) => {
      for (const write of writes) outbox.delete(keyOf(write))
      for (const part of writes.flatMap(partsOf)) refused.delete(keyOf(part))
    })
  }

  /**
   * Atomically adds another user's pending writes to this user's queue. Returns false and adds nothing if a different
   * queued or refused write has the same timestamp as one of them.
   */
  adopt(writes: readonly PendingWrite[], receipts: readonly ReceiptRow[]): Promise<boolean> {
    return this.#change(['record', 'outbox', 'refused'], async ({ record, outbox, refused }) => {
      const before = await recordIn(record)
      const rows = (await outbox.all()) as OutboxRow[]
      const failed = ((await refused.all()) as RefusedRow[]).map(({ write }) => write)
      const held = new Map([...rows, ...failed].map((write) => [write.stamp, write.outbox]))
      const fresh = writes.filter((write) => held.get(write.stamp) !== write.outbox)
      if (fresh.some(({ stamp }) => held.has(stamp))) return false
      if (fresh.length > 0) await keepReceipts(record, receipts)
      for (const write of fresh) outbox.put(rowOf(write))
      const mark = fresh.at(-1)?.stamp ?? 0n
      if (mark > before.mark) record.put({ ...before, mark, key: 0 })
      return true
    })
  }

  /**
   * Reads the server's saved confirmations of earlier counter increments, for the paths that `writes` increment.
   * @param client the client id for writes that carry none
   */
  async receipts(writes: readonly PendingWrite[], client?: string): Promise<ReceiptRow[]> {
    const additions = writes.flatMap(partsOf).filter(({ kind }) => kind === 'add')
    if (additions.length === 0) return []
    return this.#read(['record'], ({ record }) => readReceipts(record, additions, client))
  }

  dismiss(chosen: (kept: RefusedWrite | OverruledWrite) => boolean): Promise<void> {
    return this.#change(['record', 'refused'], async ({ record, refused }) => {
      for (const row of await overruledIn(record)) if (chosen(row)) record.delete(row.key)
      for (const row of (await refused.all()) as RefusedRow[]) {
        if (chosen(row)) refused.delete(row.key)
      }
    })
  }

  async outgoing(): Promise<Outgoing> {
    const names = ['record', 'outbox', 'refused'] as const
    const found = await this.#read(names, async ({ record, outbox, refused }) => {
      const [{ client }, rows, failed] = await Promise.all([
        this.#assertNotErased(record),
        outbox.all() as Promise<OutboxRow[]>,
        refused.all() as Promise<RefusedRow[]>,
      ])
      const writes = rows.filter(({ landed }) => !landed).map(withoutRowFields)
      return { client, writes, refused: failed.map(({ write, error }) => ({ write, error })) }
    })
    this.#writes = found.writes
    return found
  }

  /** Reads the delivered writes that are still of use: those that the table of entries lacks, and those that lost. */
  delivered(): Promise<{ landed: PendingWrite[]; overruled: OverruledWrite[] }> {
    return this.#read(['record', 'outbox'], async ({ record, outbox }) => ({
      landed: ((await outbox.all()) as OutboxRow[]).filter(({ landed }) => landed),
      overruled: (await overruledIn(record)).map(({ write, partly }) => ({ write, partly })),
    }))
  }

  /** Reads the rows in which the table of entries is saved. */
  copies(): Promise<unknown[]> {
    return this.#read(['copies'], ({ copies }) => copies.all())
  }

  /** Changes those rows, and takes the writes that they now include out of the outbox. Makes no room for itself. */
  async changeCopies<T>(
    landed: readonly PendingWrite[],
    change: (copies: Table) => Promise<T>,
  ): Promise<T> {
    // Leave the record and the outbox free if possible, so that no write waits for a large load. The checks for an
    // erase are therefore transactions of their own, and the second takes back a save that came just after one.
    const check = () => this.readRecords((record) => this.#assertNotErased(record))
    await check()
    const result = await this.#changeOnce(
      landed.length > 0 ? ['copies', 'outbox'] : ['copies'],
      (tables) => {
        for (const write of landed) tables.outbox.delete(keyOf(write))
        return change(tables.copies)
      },
    )
    await check().catch(async (error: unknown) => {
      if (error instanceof ClientError)
        await this.#purge(['copies'], async ({ copies }) => copies.clear())
      throw error
    })
    return result
  }

  /** Frees the room of the saved entries, and of the delivered writes that they lack. False if there were none. */
  async dropCopies(): Promise<boolean> {
    let hadAny = false
    await this.#purge(['copies', 'outbox'], async ({ copies, outbox }) => {
      const landed = ((await outbox.all()) as OutboxRow[]).filter((row) => row.landed)
      hadAny = landed.length + (await copies.all()).length > 0
      for (const { key } of landed) outbox.delete(key)
      copies.clear()
    })
    return hadAny
  }

  /** Reads the table `record`, in which files have their rows too. */
  readRecords<T>(read: (record: Table) => Promise<T>): Promise<T> {
    return this.#read(['record'], ({ record }) => read(record))
  }

  /** Changes that table. Makes no room for itself. */
  changeRecords<T>(change: (record: Table) => Promise<T>): Promise<T> {
    return this.#changeOnce(['record'], ({ record }) => change(record))
  }

  /** Updates the stored map from users to their local database names, and returns the new map. */
  async updateStorageMap(change: (places: StorageMap) => StorageMap): Promise<StorageMap> {
    // If the save fails, the choice still applies for this page.
    return (await this.#updatePlaces(change)).places
  }

  async #updatePlaces(change: (places: StorageMap) => StorageMap) {
    let places: StorageMap | undefined
    const update: Step<void> = async ({ record }) => {
      const found = await placesIn(record)
      places = change(found)
      if (JSON.stringify(places) !== JSON.stringify(found)) record.put({ key: 'places', places })
    }
    try {
      await this.withEviction(() => this.#run((engine) => engine.change(['record'], update)))
      return { places: places!, isSaved: true }
    } catch (error) {
      if (places === undefined) throw error
      return { places, isSaved: false }
    }
  }

  async forget(): Promise<void> {
    await this.dismiss(() => true)
    await this.#purge(['copies'], async ({ copies }) => copies.clear())
  }

  /** Removes the user's entries, writes and client id, even on a full device. Other tabs can't bring them back. */
  erase(): Promise<void> {
    this.#writes = []
    return this.#purge(['record', 'outbox', 'refused', 'copies'], async (tables) => {
      const rows = (await tables.record.all()) as { key: string | number }[]
      // The map of storages belongs to all users of the device.
      for (const { key } of rows) if (key !== 'places') tables.record.delete(key)
      for (const table of [tables.outbox, tables.refused, tables.copies]) table.clear()
    })
  }

  /** Takes the names of a storage's user out of the map. On a full device that others use too, they stay. */
  async unassign(name: string): Promise<void> {
    const others = (places: StorageMap): StorageMap =>
      Object.fromEntries(Object.entries(places).filter(([, each]) => each !== name))
    let isShared = false
    await this.purgeRecords(async (record) => {
      isShared = Object.keys(others(await placesIn(record))).length > 0
      if (!isShared) record.delete('places')
    })
    if (isShared && (await this.#updatePlaces(others)).isSaved)
      await this.purgeRecords(() => Promise.resolve())
  }

  /** Deletes rows of the table `record`, as {@link Engine.purge} does. */
  purgeRecords(remove: (record: Table) => Promise<void>): Promise<void> {
    return this.#purge(['record'], ({ record }) => remove(record))
  }

  close(): void {
    this.#closed = true
    void this.#opening?.then((engine) => engine.close()).catch(() => undefined)
  }

  async #purge(names: readonly TableName[], step: Step<void>): Promise<void> {
    const purge = (engine: Engine) => engine.purge?.(names, step) ?? engine.change(names, step)
    if (this.#opening !== undefined) return this.#run(purge)
    // Skip the initialisation, which needs room.
    const engine = await this.#connect((bare) => Promise.resolve(bare))
    await purge(engine).finally(() => engine.close())
  }

  #change<T>(names: readonly TableName[], step: Step<T>, isRepeatable = false): Promise<T> {
    return this.withEviction(() => this.#changeOnce(names, step, isRepeatable))
  }

  #changeOnce<T>(names: readonly TableName[], step: Step<T>, isRepeatable = false): Promise<T> {
    const checked: Step<T> = async (tables) => {
      if (names.includes('record')) await this.#assertNotErased(tables.record)
      return step(tables)
    }
    return this.#run((engine) => engine.change(names, checked, isRepeatable))
  }

  async #assertNotErased(table: Table): Promise<ClientRecord> {
    const record = (await table.get(0)) as ClientRecord | undefined
    if (record !== undefined && record.firstClient === this.#firstClient) return record
    this.#writes = []
    this.onErased?.()
    throw clientError('CLIENT_ERASED')
  }

  #read<T>(names: readonly TableName[], step: Step<T>): Promise<T> {
    return this.#run((engine) => engine.read(names, step))
  }

  /** Runs a transaction. If the storage engine has been closed, reopens it and tries once more. */
  async #run<T>(step: (engine: Engine) => Promise<T>): Promise<T> {
    const opening = this.#engine()
    try {
      return await step(await opening)
    } catch (error) {
      if (this.#closed || (error as Error).name !== 'InvalidStateError') throw error
      if (this.#opening === opening) this.#opening = undefined
      return step(await this.#engine())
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

  async #initialise(engine: Engine, writes = this.#writes): Promise<Engine> {
    await engine.change(['record', 'outbox'], async ({ record, outbox }) => {
      const found = (await record.get(0)) as ClientRecord | undefined
      this.#firstClient = found?.firstClient
      if (found !== undefined) return
      const made = this.#newRecord()
      const firstClient = (this.#firstClient = made.client)
      // Keep the clock above the restored writes.
      record.put({ ...made, firstClient, mark: writes.at(-1)?.stamp ?? made.mark, key: 0 })
      for (const write of writes) outbox.put(rowOf(write))
    })
    return engine
  }
}

type RefusedRow = RefusedWrite & { readonly key: string | number }

async function recordIn(table: Table): Promise<ClientRecord> {
  return (await table.get(0)) as ClientRecord
}

async function placesIn(table: Table): Promise<StorageMap> {
  return ((await table.get('places')) as { places: StorageMap } | undefined)?.places ?? {}
}

function confirmed(record: ClientRecord, settled: readonly PendingWrite[]): ClientRecord {
  const last = settled.at(-1)?.stamp ?? 0n
  return last > record.delivered ? { ...record, delivered: last } : record
}

async function overruledIn(record: Table): Promise<(OverruledWrite & { key: string })[]> {
  const rows = (await record.all()) as (OverruledWrite & { key: string })[]
  return rows.filter((row) => 'partly' in row)
}

function rowOf(write: PendingWrite): OutboxRow {
  return { key: keyOf(write), ...withoutRowFields(write) }
}

function withoutRowFields(write: PendingWrite): PendingWrite {
  const { kind, path, data, stamp, setBack, client, outbox } = write
  return {
    kind,
    path,
    data,
    stamp,
    ...(setBack && { setBack }),
    ...(client && { client }),
    ...(outbox && { outbox }),
  }
}

function keyOf({ stamp }: PendingWrite): string {
  return stamp.toString(16).padStart(16, '0')
}
