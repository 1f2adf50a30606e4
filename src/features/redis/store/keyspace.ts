import type { Env } from '../../../core/env.ts'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { channelOf, type Client, connect, isRefusal } from '../../../cluster/redis/connection.ts'
import { FairSemaphore } from '../../../core/fair-semaphore.ts'
import type { EngineItem, EngineRange } from '../../../store/engine.ts'
import type { StoredVersion } from '../../../store/stored-version.ts'
import {
  escapePath,
  versionKey,
  INDEX_KIND,
  prefixRange,
  unescapePath,
} from '../../../store/layout.ts'
import { hashKey, tombstoneKey } from '../../../store/index-keys.ts'
import { afterKey, pathOfDeferredKey, seqAndPath } from './layout.ts'
import type { Walk } from '../../../store/store-engine.ts'
import { BulkConnection } from './bulk-connection.ts'
import { type Head, parseHead, type Point, readPage } from './head.ts'
import type { ResolvedRedisOptions } from './options.ts'
import { parseStored, seqOf } from './record.ts'
import {
  type Argument,
  clientWithScripts,
  SCRIPT_KEYS,
  type ScriptName,
  scriptsOf,
} from './scripts.ts'

const LOAD_BATCH = 1000

/** The maximum number of records or changes that one paginated read from Redis returns. */
const PAGE_ITEMS = 1000
/** The size limit of one paginated read from Redis, in bytes. The last item may take the total over this limit. */
const PAGE_BYTES = 1024 * 1024

/** The size of a long record, in bytes. Such a record is fetched by itself, and decoded in its own time slice. */
const LONG_RECORD = 256 * 1024

/** The limit on the bytes of large records being fetched at once. A record above the limit is fetched alone. */
const MAX_TRANSFER_BYTES = 4 * 1024 * 1024

/** The reason for reading a large record. The purposes take turns, so many reads don't hold up a commit. */
type Purpose = 'read' | 'page' | 'commit'

/** The item count of a long reply. Processing such a reply waits for its own time slice. */
const LONG_REPLY = 512

/** The position at which the path begins within an entry's key, counted from 1 as in Lua. */
const PATH_AT = versionKey('a').length
const HASHED_AT = hashKey('0'.repeat(16), 'a').length

/** A prefetched record. A number is the size in bytes of a record too large for the reply. Undefined means none. */
export type Peeked = StoredVersion | number | undefined

/** A placeholder for a long record in a page. `released` is the store's count of releases when the page was read. */
type StandIn = readonly [path: Buffer, seq: Buffer, released: Buffer, size: number]

/** A page of keys and values, with the feed position at the time of the read. */
export interface KeyPage extends Point {
  readonly items: readonly (readonly [key: string, value: Buffer])[]
  readonly last: boolean
}

export interface ChangePage extends Point {
  readonly changes: readonly StoredVersion[]
  readonly last: boolean
  /** The id of the change feed. Sequence numbers are comparable only under the same id. */
  readonly epoch: string
}

/** Runs the store's Redis commands and Lua scripts, and converts every failure to a Skerry error. */
export class Keyspace {
  readonly base: string
  readonly scriptKeys: readonly string[]
  readonly #client: Client
  readonly #bulk: BulkConnection
  readonly #transfers = new FairSemaphore({ total: MAX_TRANSFER_BYTES, each: MAX_TRANSFER_BYTES })
  readonly #timeoutMs: number
  readonly #env: Env
  #closed = false
  #failed: () => void = () => undefined

  constructor({ connection, base, timeoutMs }: ResolvedRedisOptions, env: Env) {
    this.#env = env
    this.base = base
    this.scriptKeys = SCRIPT_KEYS.map((key) => base + key)
    this.#timeoutMs = timeoutMs
    this.#client = clientWithScripts(connection)
    this.#bulk = new BulkConnection(() => clientWithScripts(connection), timeoutMs)
  }

  get channel(): string {
    return channelOf(this.#client, `${this.base}news`)
  }

  get client(): Client {
    return this.#client
  }

  async connect(): Promise<void> {
    try {
      await connect(this.#client, this.#timeoutMs)
      // Tests the permission to publish now, since a commit would fail only after its writes. The
      // message is harmless.
      await this.#client.publish(this.channel, 'lease\n')
    } catch (error) {
      throw skerryErrorFrom(error, 'REDIS_UNAVAILABLE', messageOf(error))
    }
  }

  /** Registers callbacks for a reconnect, and for a failed connection or command. */
  follow(events: { readonly back: () => void; readonly failed: () => void }): void {
    this.#failed = events.failed
    this.#client.on('ready', events.back)
    this.#client.on('close', events.failed)
  }

  close(): void {
    this.#closed = true
    this.#client.disconnect()
    this.#bulk.close()
  }

  async head(): Promise<Head | undefined> {
    return parseHead((await this.script('skerryHead', [])) as (string | null)[])
  }

  /** Heartbeat: renews the lease if this server holds it, and reads the store's metadata. */
  async beat(server: string, term: string): Promise<Head | undefined> {
    return parseHead((await this.script('skerryBeat', [server, term])) as (string | null)[])
  }

  /**
   * Reads a path's record. A large one takes a second round trip, so that it holds up no small reply.
   */
  async stored(path: string): Promise<StoredVersion | undefined> {
    const reading = this.try(() =>
      scriptsOf(this.#client)['skerryReadBuffer']!(this.#key('entries'), escapePath(path)),
    ) as Promise<Buffer | number | null>
    const found = await reading
    if (typeof found === 'number') return this.#fetch('read', path, found)
    return found === null ? undefined : parseStored(found)
  }

  /** Reads a path's record without decoding it. */
  async record(path: string, isLong = false): Promise<Buffer | undefined> {
    const read = (client: Client) => client.hgetBuffer(this.#key('entries'), escapePath(path))
    return (await this.#send(read, isLong)) ?? undefined
  }

  /** Reads and decodes a large record of about `bytes`, on the second connection. */
  #fetch(purpose: Purpose, path: string, bytes: number): Promise<StoredVersion | undefined> {
    return this.#inTurn(purpose, bytes, async () => {
      const value = await this.record(path, true)
      return value && this.decode(value)
    })
  }

  /** Bounds the large records in transfer. Redis would otherwise copy all of them into its replies in one go. */
  async #inTurn<T>(purpose: Purpose, bytes: number, read: () => Promise<T>): Promise<T> {
    const release = await this.#transfers.take(purpose, bytes)
    return read().finally(release)
  }

  /** Decodes a stored record. A long one waits for a time slice, so that small requests go first. */
  decode(value: Buffer): StoredVersion | Promise<StoredVersion> {
    const slice = value.length < LONG_RECORD ? undefined : this.#env.nextSlice?.(false)
    return slice?.then(() => parseStored(value)) ?? parseStored(value)
  }

  async data(key: string): Promise<Buffer | undefined> {
    return (await this.try(() => this.#client.hgetBuffer(this.#key('data'), key))) ?? undefined
  }

  /** Reads as many records as fit into short replies, in one round trip. */
  async peek(paths: readonly string[]): Promise<Peeked[]> {
    const pages = Array.from(batchesOf(paths, LOAD_BATCH), (batch) => this.#peek(batch, PAGE_BYTES))
    return (await Promise.all(pages)).flat()
  }

  /** Finds the size of each path's record, in bytes. Paths without a record are left out. */
  async sizesOf(paths: readonly string[]): Promise<Map<string, number>> {
    const sizes = new Map<string, number>()
    for (const batch of batchesOf(new Set(paths), LOAD_BATCH)) {
      for (const [at, size] of (await this.#peek(batch, 0)).entries()) {
        if (typeof size === 'number') sizes.set(batch[at]!, size)
      }
    }
    return sizes
  }

  /** Reads records page by page, so that other commands go between. The pages do not share a snapshot. */
  async storedMany(paths: readonly string[]): Promise<(StoredVersion | undefined)[]> {
    const records: (StoredVersion | undefined)[] = []
    while (records.length < paths.length) {
      const batch = paths.slice(records.length, records.length + LOAD_BATCH)
      const page = await this.#peek(batch, PAGE_BYTES, 'stop')
      for (const record of page) {
        const path = paths[records.length]!
        if (typeof record !== 'number') records.push(record)
        else if (record >= LONG_RECORD) records.push(await this.#fetch('commit', path, record))
        else records.push(await this.record(path).then((value) => value && parseStored(value)))
      }
    }
    return records
  }

  async #peek(paths: readonly string[], bytes: number, whenFull = 'go on'): Promise<Peeked[]> {
    const given = [bytes, whenFull, ...paths.map(escapePath)]
    const values: readonly (Buffer | number)[] = await this.binaryScript('skerryPeek', given)
    return values.map((value) =>
      typeof value === 'number' ? value || undefined : parseStored(value),
    )
  }

  async page({ from, to, limit = PAGE_ITEMS }: EngineRange): Promise<KeyPage> {
    const given = [from, to, Math.min(limit, PAGE_ITEMS), PAGE_BYTES, PATH_AT, HASHED_AT]
    const [point, flat] = readPage(await this.pageScript('skerryPage', given))
    const items: [string, Buffer][] = []
    for (let at = 0; at < flat.length; at += 2) items.push([String(flat[at]), flat[at + 1]!])
    return { ...point, items }
  }

  /** Reads a page of the changes after `seq` up to `upTo`, oldest first. */
  async changes(seq: number, upTo: number, limit = PAGE_ITEMS): Promise<ChangePage> {
    const to = upTo === Infinity ? '+inf' : upTo
    const given = [seq, to, Math.min(limit, PAGE_ITEMS), PAGE_BYTES]
    const [point, flat] = readPage(await this.pageScript('skerryChanges', given))
    const changes: StoredVersion[] = []
    for (let at = 1; at < flat.length; at += 2) changes.push(await this.decode(flat[at]!))
    return { ...point, changes }
  }

  /**
   * Lists the paths whose tombstone was purged, or whose future-dated version became visible. Redis logs these events
   * with serial numbers, and keeps the latest 10,000.
   * @param released only events after this serial number are listed
   */
  async releasedAfter(released: number): Promise<string[]> {
    const range = [`(${released}`, '+inf'] as const
    const found = this.try(() => this.#client.zrangebyscore(this.#key('released'), ...range))
    return (await found).map(unescapePath)
  }

  /** Updates the indexes for the deletes of bulk commits, in short scripts. */
  async indexDeletes(): Promise<void> {
    while ((await this.script('skerryIndexDeletes', [])) === 1);
  }

  /** Scans keys with their values. Pages do not share a snapshot. */
  async *scan({ from, to, limit = Infinity }: EngineRange): AsyncGenerator<readonly EngineItem[]> {
    let next = from
    let left = limit
    while (left > 0) {
      const { items, last } = await this.page({ from: next, to, limit: left })
      if (items.length > 0) yield items
      if (last) return
      left -= items.length
      next = afterKey(items.at(-1)![0])
    }
  }

  /**
   * Scans either future-dated versions, soonest first, or tombstones, in change-feed order. The pages are read
   * separately, so they don't form a consistent snapshot.
   */
  async *walk(walk: Walk): AsyncGenerator<readonly StoredVersion[]> {
    const { by, limit = Infinity } = walk
    if (by !== 'due' && by !== 'deletion') throw new TypeError(`no walk by ${by}`)
    const all = prefixRange(by === 'due' ? INDEX_KIND.deferred : INDEX_KIND.tombstone)
    const from = by === 'due' ? all.from : tombstoneKey((await this.#startOf(walk)) + 1, '')
    for await (const chunk of this.scan({ ...all, from, limit })) {
      const paths = chunk.map(([key]) =>
        by === 'due' ? pathOfDeferredKey(key) : seqAndPath(key).path,
      )
      const found = (await this.storedMany(paths)).filter((stored) => stored !== undefined)
      yield found.filter(({ entry, visibleEntry }) =>
        by === 'due' ? visibleEntry !== undefined : entry.data === null,
      )
    }
  }

  /** Returns the sequence number after which a scan of tombstones begins. */
  async #startOf({ after, newest }: Extract<Walk, { by: 'deletion' }>): Promise<number> {
    if (newest === undefined) return after
    const { from, to } = prefixRange(INDEX_KIND.tombstone)
    const [before] = await this.try(() =>
      this.#client.zrevrangebylex(this.#key('index'), `(${to}`, `[${from}`, 'LIMIT', newest, 1),
    )
    return before === undefined ? after : Math.max(after, seqAndPath(before).seq)
  }

  async script(name: ScriptName, given: readonly Argument[]): Promise<unknown> {
    return this.#run(name, given)
  }

  async binaryScript(name: ScriptName, given: readonly Argument[]): Promise<Buffer[]> {
    return (await this.#run(`${name}Buffer`, given)) as Buffer[]
  }

  /** Runs a script that reads a page. A long reply waits for a time slice, so that small requests go first. */
  async pageScript(name: ScriptName, given: readonly Argument[]): Promise<Buffer[]> {
    const page = await this.binaryScript(name, [...given, LONG_RECORD])
    // Reread the page with all its records if a long one has changed meanwhile. A page must be a consistent snapshot.
    const inOneStep = () => this.binaryScript(name, [...given, Number.MAX_SAFE_INTEGER])
    const reply = (await this.#filled(page)) ?? (await inOneStep())
    if (reply.length > LONG_REPLY) await this.#env.nextSlice?.(false)
    return reply
  }

  /** Fetches the long records that a page leaves out. Resolves to undefined if one of them has changed. */
  async #filled(page: readonly (Buffer | StandIn)[]): Promise<Buffer[] | undefined> {
    const filled: Buffer[] = []
    for (const item of page) {
      const value = Buffer.isBuffer(item) ? item : await this.#recordFor(item)
      if (value === undefined) return undefined
      filled.push(value)
    }
    return filled
  }

  async #recordFor([path, seq, released, size]: StandIn): Promise<Buffer | undefined> {
    const record = await this.#inTurn('page', size, () =>
      this.record(unescapePath(String(path)), true),
    )
    // Compare the count of releases too. A deferred version keeps its sequence number when it becomes visible.
    const head = await this.head()
    const isSame = record && seqOf(record) === Number(seq) && head?.released === Number(released)
    return isSame ? record : undefined
  }

  async try<T>(step: () => Promise<T>): Promise<T> {
    if (this.#closed) throw skerryError('STORE_CLOSED')
    try {
      return await step()
    } catch (error) {
      if (this.#closed) throw skerryError('STORE_CLOSED')
      if (!isRefusal(error)) this.#failed()
      throw error instanceof SkerryError
        ? error
        : skerryErrorFrom(error, 'REDIS_UNAVAILABLE', messageOf(error))
    }
  }

  #run(method: string, given: readonly Argument[]): Promise<unknown> {
    const bytes = given.reduce<number>(
      (sum, each) => sum + (Buffer.isBuffer(each) ? each.length : 0),
      0,
    )
    // Pass one list, since tens of thousands of arguments overflow the stack.
    const run = (client: Client) => scriptsOf(client)[method]!(...this.scriptKeys, given)
    return this.#send(run, bytes > PAGE_BYTES)
  }

  #send<T>(command: (client: Client) => Promise<T>, isLong: boolean): Promise<T> {
    return this.try(() => (isLong ? this.#bulk.send(command, this.#client) : command(this.#client)))
  }

  #key(name: string): string {
    return this.base + name
  }
}

export function* batchesOf<T>(items: Iterable<T>, size: number): Iterable<T[]> {
  let batch: T[] = []
  for (const item of items) {
    if (batch.push(item) < size) continue
    yield batch
    batch = []
  }
  if (batch.length > 0) yield batch
}
