import {
  channelOf,
  type Client,
  connect,
  mastersOf,
  type RedisOptions,
} from '../../../cluster/redis/connection.ts'
import { newClient } from '../../../cluster/redis/driver.ts'
import { messageOf, skerryError } from '../../../core/errors.ts'
import type { EngineItem } from '../../../store/engine.ts'
import { isIndex } from '../../../store/items.ts'
import { KIND, pathOfVersionKey, unpackStored } from '../../../store/layout.ts'
import type { StoredVersion } from '../../../store/stored-version.ts'
import { type Head, parseHead } from './head.ts'

// Reads the form in which releases up to 0.8.0 kept a store on Redis. Its keys begin with `<prefix>:{<name>}:`.
//
//   head      hash        identity, clock and lease
//   entries   hash        by escaped path: the sequence number, a space, and the record of `packStored`
//   feed      sorted set  the fields of `entries`, by sequence number
//   index     sorted set  the storage keys of `store/layout.ts`, in lexical order
//   data      hash        the values of those keys, except entries. An empty value may be left out.
//   news      channel     each running server subscribes to it
//
// The other keys, `released` and `postponed`, repeat what the entries say.

/** The most fields, and the most bytes beyond the first field, that one reply of Redis has. */
const PAGE_FIELDS = 1000
const PAGE_BYTES = 4 * 1024 * 1024

const HEAD_KEY = /^(.+):\{(.+)\}:head$/

export interface StoreName {
  readonly prefix: string
  readonly name: string
}

/** Reads one store on Redis. It sends no command that writes. Each method may throw SKERRY_REDIS_UNAVAILABLE. */
export class RedisSource {
  readonly #client: Client
  readonly #base: string

  /** @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN, SKERRY_REDIS_UNAVAILABLE */
  static async open(connection: RedisOptions, store: StoreName): Promise<RedisSource> {
    const client = newClient(connection)
    await answered(connect(client, connection.timeoutMs))
    return new RedisSource(client, store)
  }

  constructor(client: Client, { prefix, name }: StoreName) {
    this.#client = client
    this.#base = `${prefix}:{${name}}:`
  }

  async readHead(): Promise<Head | undefined> {
    return parseHead(await answered(this.#client.hgetall(`${this.#base}head`)))
  }

  /** Finds all stores in this database of Redis. */
  async listStores(): Promise<StoreName[]> {
    const stores = new Map<string, StoreName>()
    for (const master of mastersOf(this.#client)) {
      let cursor = '0'
      do {
        const scan = master.scan(cursor, 'MATCH', '*:{*}:head', 'COUNT', PAGE_FIELDS)
        const [next, keys] = await answered(scan)
        for (const key of keys) {
          const [, prefix, name] = HEAD_KEY.exec(key) ?? []
          // On Redis Cluster, a registry has a key of this form too.
          if (prefix && name && (await answered(this.#client.hexists(key, 'nodeId'))))
            stores.set(key, { prefix, name })
        }
        cursor = next
      } while (cursor !== '0')
    }
    return [...stores.values()]
  }

  /** True if a server of the store is connected, with or without the lease. */
  async hasServers(): Promise<boolean> {
    const client = this.#client
    const channel = channelOf(client, `${this.#base}news`)
    // Each node of a Redis Cluster counts only its own subscribers.
    for (const node of 'nodes' in client ? client.nodes('all') : [client]) {
      const [, subscribers] = await answered(node.pubsub('NUMSUB', channel))
      if (Number(subscribers) > 0) return true
    }
    return false
  }

  /**
   * Streams the newest version of each path, in the order of the feed.
   * @throws SKERRY_REDIS_STORE_DAMAGED
   */
  async *versions(): AsyncGenerator<StoredVersion[]> {
    let count = 0
    for await (const items of this.#fields('entries', this.#members('feed'))) {
      yield items.map(([path, record]) => parseRecord(path, record))
      count += items.length
    }
    if (count !== (await answered(this.#client.hlen(`${this.#base}entries`))))
      throw skerryError('REDIS_STORE_DAMAGED', `'${this.#base}feed' lacks entries`)
  }

  /**
   * Streams all records other than entries and indexes: withheld versions, horizons, peers' positions and metadata.
   * @throws SKERRY_REDIS_STORE_DAMAGED
   */
  async *records(): AsyncGenerator<EngineItem[]> {
    const exists = (key: string) => answered(this.#client.exists(this.#base + key))
    const hasData = await exists('data')
    if (hasData && !(await exists('index')))
      throw skerryError('REDIS_STORE_DAMAGED', `'${this.#base}index' is gone`)
    const isRecord = (key: string) => !isIndex(key) && pathOfVersionKey(key) === undefined
    for await (const items of this.#fields('data', this.#members('index', isRecord))) {
      // Only a metadata record can be empty.
      if (items.some(([key, value]) => value.length === 0 && !(hasData && key[0] === KIND.note)))
        throw skerryError('REDIS_STORE_DAMAGED', `'${this.#base}data' lacks records`)
      yield items
    }
  }

  close(): void {
    this.#client.disconnect()
  }

  /** Streams the members of a sorted set. `HSCAN` of the hashes would repeat fields, and not bound its replies. */
  async *#members(set: string, isWanted = (_: string) => true): AsyncGenerator<string[]> {
    for (let from = 0; ; from += PAGE_FIELDS) {
      const last = from + PAGE_FIELDS - 1
      const members = await answered(this.#client.zrange(this.#base + set, `${from}`, `${last}`))
      yield members.filter(isWanted)
      if (members.length < PAGE_FIELDS) return
    }
  }

  /** Streams the named fields of a hash, in pages of bounded size. A missing field has an empty value. */
  async *#fields(hash: string, pages: AsyncIterable<string[]>): AsyncGenerator<EngineItem[]> {
    const key = this.#base + hash
    for await (const fields of pages) {
      const sizes = await answered(Promise.all(fields.map((one) => this.#client.hstrlen(key, one))))
      for (let from = 0; from < fields.length;) {
        let to = from + 1
        let bytes = 0
        while (to < fields.length && bytes + sizes[to]! <= PAGE_BYTES) bytes += sizes[to++]!
        const some = fields.slice(from, to)
        const values = await answered(this.#client.hmgetBuffer(key, ...some))
        yield some.map((field, at) => [field, values[at] ?? new Uint8Array(0)])
        from = to
      }
    }
  }
}

function parseRecord(path: string, record: Uint8Array): StoredVersion {
  const space = record.indexOf(0x20)
  if (space < 1) throw skerryError('REDIS_STORE_DAMAGED', `the entry '${path}' is gone`)
  // The number inside the record is provisional: Redis numbered the changes as it committed them.
  const seq = Number(String.fromCharCode(...record.subarray(0, space)))
  return { ...unpackStored(record.subarray(space + 1)), seq }
}

async function answered<T>(reply: Promise<T>): Promise<T> {
  try {
    return await reply
  } catch (error) {
    // The error of a refused `AUTH` has the password among its fields, so it is not kept as the cause.
    throw skerryError('REDIS_UNAVAILABLE', messageOf(error))
  }
}
