import type { Snapshot } from '../core/copy.ts'
import { isGlob, matches } from '../core/path.ts'
import { patternOf } from '../core/query/target.ts'
import { type Engine, MemoryEngine, type Step, type Table, type TableName } from './engine.ts'
import type { Refusal } from './error.ts'
import { overlaid, partsOf, type PendingWrite } from './overlay.ts'
import type { Places } from './places.ts'
import { randomHex } from './platform.ts'
import { dropReceipts, keepReceipts, readReceipts, type ReceiptRow } from './receipts.ts'

/** What a client keeps of itself. */
export interface ClientRecord {
  /** Its id, 32 random hex digits: the origin of what it writes. */
  readonly client: string
  /** The highest stamp that it has minted. */
  readonly mark: bigint
  /** The highest stamp that a node has confirmed: whatever the clock does, none at or below is minted again. */
  readonly delivered: bigint
  /** The node's clock minus this device's, in nanoseconds, when they last met. */
  readonly offset: bigint
}

/** A write that a node refused, and why. */
export interface RefusedWrite {
  readonly write: PendingWrite
  readonly error: Refusal
}

/** What was known of a path or glob. */
export type KeptCopy = Pick<Snapshot, 'value'> & {
  readonly version: string | undefined
  /** Left out if it has only this device's own writes. */
  readonly keptAtMs?: number
}

/** All that waits. */
export interface Outgoing {
  /** The id of the client, under which they are delivered. */
  readonly client: string
  readonly writes: readonly PendingWrite[]
  /** The writes that a node refused, in the order in which they were made. */
  readonly refused: readonly RefusedWrite[]
}

/** What a node has decided on writes. */
export interface Settlement {
  readonly settled: readonly PendingWrite[]
  /** Those of them that the copies of this device lack yet. */
  readonly written: ReadonlySet<PendingWrite>
  readonly receipts?: readonly ReceiptRow[] | undefined
  readonly refused: readonly RefusedWrite[]
}

/** A write in the outbox; its key sorts as its stamp does. */
type OutboxRow = PendingWrite & {
  readonly key: string
  /** Set once a node has it: it stays until the copies of this device have it, too. */
  readonly landed?: true
}

/** Opens an engine, and has its storage begin on it, which fails if it takes no writes. */
export type Connect = (begin: (engine: Engine) => Promise<Engine>) => Promise<Engine>

/** The most copies that are kept; the one longest unchanged goes first. */
const MAX_COPIES = 500

/**
 * Where a client keeps copies and its outbox. Each call is one atomic step, and pages that share a storage see each
 * other's. An engine that was closed by its browser is opened again; if it was emptied, what waits goes into the new one.
 */
export class Storage {
  readonly #connect: Connect
  #make = newRecord
  #opening: Promise<Engine> | undefined
  /** The writes that wait, as far as they were seen. */
  #writes: readonly PendingWrite[] = []
  #closed = false

  constructor(connect: Connect) {
    this.#connect = connect
  }

  /** Opens it; a new one gets a record. Resolves to whether what it keeps is there after the end of the page. */
  async open(make: () => ClientRecord = newRecord): Promise<boolean> {
    this.#make = make
    return (await this.#engine()).lasts
  }

  /** Adds the write that `mint` makes of the newest record, and keeps the record that comes with it. */
  async append(
    mint: (record: ClientRecord) => [ClientRecord, PendingWrite],
  ): Promise<PendingWrite> {
    const write = await this.#change(['record', 'outbox'], async ({ record, outbox }) => {
      const [next, made] = mint(await recordIn(record))
      record.put({ ...next, key: 0 })
      outbox.put(rowOf(made))
      return made
    })
    this.#writes = [...this.#writes, write]
    return write
  }

  /** Changes record and outbox together. */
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

  /** Takes writes out, which a node has decided on, and notes those that were refused. */
  settle({ settled, written, refused: failed, receipts = [] }: Settlement): Promise<void> {
    const names = ['record', 'outbox', 'refused'] as const
    const settle: Step<void> = async ({ record, outbox, refused }) => {
      // A stamp that was refused may be far ahead, and must not hold the clock there.
      const taken = settled.filter((write) => !failed.some((each) => each.write === write))
      record.put({ ...confirmed(await recordIn(record), taken), key: 0 })
      await keepReceipts(record, receipts)
      for (const write of settled) {
        if (written.has(write)) outbox.put({ ...rowOf(write), landed: true })
        else outbox.delete(keyOf(write))
      }
      for (const { write, error } of failed) {
        refused.put({ key: keyOf(write), write: plain(write), error })
      }
    }
    // A node that gets them again knows them.
    return this.#change(names, settle, true)
  }

  /**
   * Puts refused writes back into the outbox. A node has taken in later ones of this client by then, and takes the
   * writes of one name only in order, so they go under a new one.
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
   * Readies the outbox for another storage: its writes keep the client's name, and the client gets a new one. Under
   * the old name a later write would tell nodes that those before it are settled.
   */
  release(name: string): Promise<readonly PendingWrite[]> {
    return this.#change(['record', 'outbox'], async ({ record, outbox }) => {
      const before = await recordIn(record)
      const { client } = before
      const rows = ((await outbox.all()) as OutboxRow[]).filter(({ landed }) => !landed)
      const writes = rows.map((row) => ({ client, outbox: client, ...plain(row) }))
      if (writes.length > 0) record.put({ ...before, client: name, key: 0 })
      for (const write of writes) outbox.put(rowOf(write))
      return writes
    })
  }

  /** Puts released writes into the outbox, all or none. False while another write here has one of their stamps. */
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

  /** The receipts for the additions among the writes; `client` is the name of those without one. */
  async receipts(writes: readonly PendingWrite[], client?: string): Promise<ReceiptRow[]> {
    const additions = writes.flatMap(partsOf).filter(({ kind }) => kind === 'add')
    if (additions.length === 0) return []
    return this.#read(['record'], ({ record }) => readReceipts(record, additions, client))
  }

  /** Forgets what was refused. */
  dismiss(chosen: (refused: RefusedWrite) => boolean = () => true): Promise<void> {
    return this.#change(['refused'], async ({ refused }) => {
      for (const row of (await refused.all()) as RefusedRow[]) {
        if (chosen(row)) refused.delete(row.key)
      }
    })
  }

  /** The writes in the order of their stamps, and what was refused. */
  async outgoing(): Promise<Outgoing> {
    const names = ['record', 'outbox', 'refused'] as const
    const found = await this.#read(names, async ({ record, outbox, refused }) => {
      const [{ client }, rows, failed] = await Promise.all([
        recordIn(record),
        outbox.all() as Promise<OutboxRow[]>,
        refused.all() as Promise<RefusedRow[]>,
      ])
      const writes = rows.filter(({ landed }) => !landed).map(plain)
      return { client, writes, refused: failed.map(({ write, error }) => ({ write, error })) }
    })
    this.#writes = found.writes
    return found
  }

  /** What was known of a path or glob, what nodes have of this device since included. */
  copy(pattern: string): Promise<KeptCopy | undefined> {
    return this.#read(['copies', 'outbox'], async ({ copies, outbox }) => {
      const [copy, rows] = await Promise.all([copies.get(pattern), outbox.all()])
      if (copy !== undefined) return completed(pattern, copy as KeptCopy, landedIn(rows))
      // Of what was never kept, this device knows what it wrote itself.
      const blank = { value: isGlob(pattern) ? [] : null, version: undefined }
      const known = completed(pattern, blank, landedIn(rows))
      return known === blank ? undefined : known
    })
  }

  /** Keeps copies, and has each that there is take over what nodes have of this device since. */
  keepCopies(kept: ReadonlyMap<string, KeptCopy>): Promise<void> {
    const keep: Step<void> = async ({ copies, outbox }) => {
      const [rows, patterns] = await Promise.all([outbox.all(), copies.keys() as Promise<string[]>])
      const landed = landedIn(rows)
      const put = (pattern: string, copy: KeptCopy): void => {
        copies.put({ pattern, ...copy, keptAtMs: Date.now() })
      }
      for (const [pattern, copy] of kept) put(pattern, completed(pattern, copy, landed))
      const others = patterns.filter((pattern) => !kept.has(pattern))
      // Answers to searches go first, so that many of them don't displace a whole list.
      others.sort((a, b) => Number(a === patternOf(a)) - Number(b === patternOf(b)))
      const excess = others.length + kept.size - MAX_COPIES
      for (const pattern of others.splice(0, Math.max(0, excess))) copies.delete(pattern)
      for (const pattern of others) {
        if (!landed.flatMap(partsOf).some(({ path }) => concerns(path, pattern))) continue
        const copy = (await copies.get(pattern)) as KeptCopy
        const next = completed(pattern, copy, landed)
        if (next !== copy) put(pattern, next)
      }
      for (const write of landed) outbox.delete(keyOf(write))
    }
    return this.#change(['copies', 'outbox'], keep, true)
  }

  /** Changes what is known of whose storage is which; the first storage of a device keeps that. */
  async arrange(change: (places: Places) => Places): Promise<Places> {
    let places: Places | undefined
    try {
      await this.#change(['record'], async ({ record }) => {
        const found = (await record.get('places')) as { places: Places } | undefined
        places = change(found?.places ?? {})
        if (JSON.stringify(places) !== JSON.stringify(found?.places)) {
          record.put({ key: 'places', places })
        }
      })
    } catch (error) {
      // Without room to note it, it holds as long as the page.
      if (places === undefined) throw error
    }
    return places!
  }

  /** Removes copies and what was refused. */
  forget(): Promise<void> {
    return this.#clear(['refused', 'copies'])
  }

  /** Removes the writes that wait and the receipts, too. */
  async erase(): Promise<void> {
    this.#writes = []
    await this.#clear(['outbox', 'refused', 'copies'])
    await this.#change(['record'], async ({ record }) => {
      const before = await recordIn(record)
      // Without its receipts the client can't go on counting under its name.
      if (await dropReceipts(record)) record.put({ ...before, client: this.#make().client, key: 0 })
    })
  }

  close(): void {
    this.#closed = true
    void this.#opening?.then((engine) => engine.close()).catch(() => undefined)
  }

  #clear(names: readonly TableName[]): Promise<void> {
    return this.#change(names, async (tables) => {
      for (const name of names) tables[name].clear()
    })
  }

  #change<T>(names: readonly TableName[], step: Step<T>, isRepeatable = false): Promise<T> {
    return this.#run((engine) => engine.change(names, step, isRepeatable))
  }

  #read<T>(names: readonly TableName[], step: Step<T>): Promise<T> {
    return this.#run((engine) => engine.read(names, step))
  }

  /** Takes a step, on an engine that is opened again if it turns out to be closed: nothing has begun then. */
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
      const opening = this.#connect((engine) => this.#begin(engine))
      this.#opening = opening
      // The next step tries again.
      opening.catch(() => {
        if (this.#opening === opening) this.#opening = undefined
      })
    }
    return this.#opening
  }

  async #begin(engine: Engine): Promise<Engine> {
    const writes = this.#writes
    await engine.change(['record', 'outbox'], async ({ record, outbox }) => {
      if ((await record.get(0)) !== undefined) return
      const made = this.#make()
      // What is written next is newer.
      record.put({ ...made, mark: writes.at(-1)?.stamp ?? made.mark, key: 0 })
      for (const write of writes) outbox.put(rowOf(write))
    })
    return engine
  }
}

type RefusedRow = RefusedWrite & { readonly key: string | number }

/** Keeps everything until the process ends. */
export class MemoryStorage extends Storage {
  constructor() {
    super((begin) => begin(new MemoryEngine()))
  }
}

/** A record for a new storage. */
export function newRecord(): ClientRecord {
  return { client: randomHex(32), mark: 0n, delivered: 0n, offset: 0n }
}

async function recordIn(table: Table): Promise<ClientRecord> {
  return (await table.get(0)) as ClientRecord
}

/** The record once a node has decided on writes. */
function confirmed(record: ClientRecord, settled: readonly PendingWrite[]): ClientRecord {
  const last = settled.at(-1)?.stamp ?? 0n
  return last > record.delivered ? { ...record, delivered: last } : record
}

function landedIn(rows: readonly unknown[]): readonly OutboxRow[] {
  return (rows as OutboxRow[]).filter(({ landed }) => landed)
}

/** The copy with what nodes have taken in of this device; it follows from no version of the node's then. */
function completed(pattern: string, copy: KeptCopy, landed: readonly OutboxRow[]): KeptCopy {
  const value = overlaid(pattern, copy.value, landed.flatMap(partsOf))
  return value === copy.value ? copy : { ...copy, value, version: undefined }
}

function concerns(path: string, pattern: string): boolean {
  return isGlob(path) || matches(patternOf(pattern), path)
}

function rowOf(write: PendingWrite): OutboxRow {
  return { key: keyOf(write), ...plain(write) }
}

function plain({ kind, path, data, stamp, client, outbox }: PendingWrite): PendingWrite {
  return { kind, path, data, stamp, ...(client && { client }), ...(outbox && { outbox }) }
}

function keyOf({ stamp }: PendingWrite): string {
  return stamp.toString(16).padStart(16, '0')
}
