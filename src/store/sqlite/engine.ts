import { getHeapStatistics } from 'node:v8'
import { crc32 } from 'node:zlib'
import { sizeOf } from '../../core/entry.ts'
import { depthOf } from '../../core/path.ts'
import { TURN_MS } from '../../core/time-slice.ts'
import {
  chunkLength,
  type DamageListener,
  type EngineItem,
  type EngineRange,
  type Extent,
  SCAN_CHUNK,
} from '../engine.ts'
import type { StoredVersion } from '../stored-version.ts'
import { versionKey } from '../layout.ts'
import {
  isVersionStep,
  LONG_CHARACTERS,
  type StoreEngine,
  type StoreStep,
  type Walk,
} from '../store-engine.ts'
import type { Connection, Row } from './driver.ts'
import { RecoveringEngine } from './recovery.ts'
import { storedVersionOf, valueOf } from './rows.ts'
import { type Chunks, Cursor } from './snapshots.ts'
import { collections, pathsIn, recordsInBatches, rowsBy, SELECT } from './walks.ts'

/** Size limit of a chunk of scan results: characters for entries, bytes for metadata. */
const CHUNK_SIZE = 256 * 1024

/** The `limit` of a scan from which reading ahead pays. */
const LONG_PAGE = 500

const AT_PATH = `${SELECT} WHERE depth = ? AND path = ?`

/** The column `sum` follows the value, so SQLite would have to read all pages of a long record to reach it. */
const SHORT_SUM = 'iif(length(value) <= 16384, sum, NULL)'

/** The SQLite storage engine. Implements reads, which run on the main thread; the base class does the writes. */
export class SqliteEngine extends RecoveringEngine implements StoreEngine {
  readonly durable = true
  readonly crc32 = crc32
  readonly maxLoadedCharacters = Math.floor(getHeapStatistics().heap_size_limit / 8)
  /** The lengths of long entries by path. The scan for damage after each start finds them. */
  readonly #lengths = new Map<string, number>()
  /** The paths that were found damaged, and not written since. */
  readonly #damaged = new Set<string>()
  #onDamage: DamageListener = () => undefined

  watchDamage(listener: DamageListener): void {
    this.#onDamage = listener
  }

  get(key: string): Uint8Array | undefined {
    try {
      const sql = 'SELECT key, value, sum FROM records WHERE key = ?'
      const row = this.session.snapshots.forRead().get(sql, key)
      return row && this.#item(row)?.[1]
    } catch (error) {
      throw this.readFailed(error)
    }
  }

  sizeOf(key: string): number {
    try {
      const sql = 'SELECT length(value) FROM records WHERE key = ?'
      return this.session.snapshots.forRead().number(sql, key)
    } catch (error) {
      throw this.readFailed(error)
    }
  }

  checksums(from: string, last: string, limit: number): { keys: string; sums: string } | undefined {
    try {
      const [above, first] = lowerBound(from)
      const sql = `SELECT group_concat(key), group_concat(short) FROM (
        SELECT key, ${SHORT_SUM} AS short FROM records WHERE key ${above} ? AND key <= ? ORDER BY key LIMIT ?
      ) HAVING count(*) > 0 AND count(short) = count(*)`
      const row = this.session.snapshots.forRead().get(sql, first, last, BigInt(limit))
      return row && { keys: String(row[0]), sums: String(row[1]) }
    } catch (error) {
      throw this.readFailed(error)
    }
  }

  lengthOf(path: string, least = LONG_CHARACTERS): number {
    const length = this.#lengths.get(path) ?? 0
    return length < least ? 0 : length
  }

  override write(steps: readonly StoreStep[], shown?: () => void): Promise<void> {
    for (const step of steps) {
      if (!isVersionStep(step)) continue
      this.#lengths.delete(step.path)
      this.#measure(step.held)
    }
    if (this.#damaged.size === 0) return super.write(steps, shown)
    // At a damaged path, rewrite all chunks of the addition log: the stored ones may not match the cached version.
    const paths = new Set(
      steps.flatMap((step) =>
        isVersionStep(step) && this.#damaged.has(step.path) ? step.path : [],
      ),
    )
    const distrusted = steps.map((step) =>
      isVersionStep(step) && paths.has(step.path)
        ? { ...step, old: undefined, isDamaged: true }
        : step,
    )
    return super.write(distrusted, () => {
      for (const path of paths) this.#damaged.delete(path)
      shown?.()
    })
  }

  held(path: string): StoredVersion | undefined {
    try {
      const connection = this.session.snapshots.forRead()
      const row = connection.get(AT_PATH, depthOf(path), path)
      return row && this.#stored(row, connection)
    } catch (error) {
      throw this.readFailed(error)
    }
  }

  scan(range: EngineRange): AsyncIterable<readonly EngineItem[]> {
    const { from, to, reverse, damaged, limit = 0 } = range
    const [above, first] = lowerBound(from)
    const [below, last] = to.endsWith('\0') ? ['<=', to.slice(0, -1)] : ['<', to]
    const keys = `key ${above} ? AND key ${below} ?`
    const sql = `SELECT key, value, sum FROM records WHERE ${keys}
      ORDER BY key ${reverse === true ? 'DESC' : 'ASC'}`
    const { current } = this.session.snapshots
    const rows =
      limit >= LONG_PAGE && reverse !== true
        ? recordsInBatches(current, keys, [first, last])
        : current.rows(sql, first, last)
    const size = ([key, value]: EngineItem) => key.length + value.length
    return this.#cursor(chunksOf(rows, (row) => this.#item(row, damaged), size, range))
  }

  walk(walk: Walk): AsyncIterable<readonly StoredVersion[]> {
    const connection = this.session.snapshots.current
    const rows =
      walk.by === 'hash' ? this.session.hashes.rows(connection, walk) : rowsBy(connection, walk)
    const decode = (row: Row) => this.#stored(row, connection, walk.damaged)
    return this.#cursor(chunksOf(rows, decode, ({ entry }) => sizeOf(entry), walk))
  }

  paths(pattern: string): AsyncIterable<readonly string[]> {
    return this.#cursor(this.#pathChunks(this.session.snapshots.current, pattern))
  }

  *#pathChunks(connection: Connection, pattern: string): Chunks<string> {
    let chunk: string[] = []
    let fromMs = performance.now()
    for (const { whole, unproven } of pathsIn(connection, pattern)) {
      chunk.push(...whole)
      if (unproven !== undefined && this.#isWhole(unproven, connection)) chunk.push(unproven)
      if (chunk.length < SCAN_CHUNK && performance.now() - fromMs < TURN_MS) continue
      yield chunk
      chunk = []
      fromMs = performance.now()
    }
    return chunk
  }

  /** Decodes the record of a path that a scan has met, and reports it if it is damaged. */
  #isWhole(path: string, connection: Connection): boolean {
    const row = connection.get(AT_PATH, depthOf(path), path)
    // Without a row, the damage is in the path itself.
    if (row === undefined) this.#reportDamage(versionKey(path))
    return row !== undefined && this.#stored(row, connection) !== undefined
  }

  collections(glob: string, limit: number): string[] | undefined {
    try {
      return collections(this.session.snapshots.forRead(), glob, limit)
    } catch (error) {
      throw this.readFailed(error)
    }
  }

  #cursor<Item>(chunks: Chunks<Item>): Cursor<Item> {
    return new Cursor(this.session.snapshots, chunks, (error) => this.readFailed(error))
  }

  #item(row: Row, damaged?: DamageListener): EngineItem | undefined {
    const [key, value] = [String(row[0]), valueOf(row)]
    return value === undefined ? this.#reportDamage(key, damaged) : [key, value]
  }

  #stored(row: Row, connection: Connection, damaged?: DamageListener): StoredVersion | undefined {
    const stored = storedVersionOf(row, connection)
    this.#measure(stored)
    if (stored === undefined) this.#damaged.add(String(row[0]))
    return stored ?? this.#reportDamage(versionKey(String(row[0])), damaged)
  }

  #measure(stored: StoredVersion | undefined): void {
    if (stored === undefined) return
    const length = sizeOf(stored.entry)
    if (length >= LONG_CHARACTERS) this.#lengths.set(stored.entry.path, length)
  }

  #reportDamage(key: string, reader?: DamageListener): undefined {
    this.#onDamage(key)
    reader?.(key)
  }
}

/** A driver may end a text at its first NUL. */
function lowerBound(from: string): [operator: string, key: string] {
  return from.endsWith('\0') ? ['>', from.slice(0, -1)] : ['>=', from]
}

/** Decodes rows and yields them in chunks, skipping damaged rows. `rows` can end a chunk by yielding undefined. */
function* chunksOf<Item>(
  rows: Iterable<Row | undefined>,
  decode: (row: Row) => Item | undefined,
  sizeOfItem: (item: Item) => number,
  extent: Extent,
): Chunks<Item> {
  const { limit = Infinity } = extent
  let [chunk, size, read, fromMs] = [[] as Item[], 0, 0, performance.now()]
  for (const row of limit > 0 ? rows : []) {
    // Pause when the time slice is over. Garbage collection can make even small rows slow.
    if (performance.now() - fromMs >= TURN_MS) {
      yield []
      fromMs = performance.now()
    }
    const item = row && decode(row)
    if (item !== undefined) {
      chunk.push(item)
      size += sizeOfItem(item)
      if (++read === limit) break
    }
    const hasRoom = chunk.length < chunkLength(extent, read - chunk.length) && size < CHUNK_SIZE
    if (row !== undefined && hasRoom) continue
    yield chunk
    chunk = []
    size = 0
    fromMs = performance.now()
  }
  return chunk
}
