import {
  pack,
  readBytes,
  readCount,
  readText,
  readTimestamp,
  readTuple,
  unpack,
} from '../../core/codec.ts'
import { covers, EVERYTHING, matches } from '../../core/path.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import type { AdoptedHorizon, Horizon } from '../replication.ts'
import type { GroupContext } from './group-context.ts'
import type { Staging } from './staging.ts'

const HASH_BYTES = 4

/** A row is a path's hash and its tombstone's timestamp. The fixed size lets a search skip decoding. */
const ROW_BYTES = HASH_BYTES + 8

const PAGE_ROWS = 1000

/** Limits the log to 250,000 paths, or 3 MB. */
const MAX_PAGES = 250

const HEAD_KEY = metadataKey(`${RECORD.purged}head`)

const UNSHARED_KEY = metadataKey(`${RECORD.purged}unshared`)

const UNDATED_KEY = metadataKey(`${RECORD.purged}undated`)

type Context = Pick<GroupContext, 'note' | 'hash' | 'horizons' | 'slice'>

interface Head {
  /** The number of the page that is being filled; 0 before the first. */
  page: number
  /** For each pattern, the timestamp up to which purged tombstones may be missing from the log. */
  readonly unlisted: Map<string, bigint>
}

/**
 * Remembers the paths of the last purged tombstones. A device may deliver a write to several nodes, so a returning peer
 * can't tell that nobody else had it. This log tells instead that nobody has deleted it.
 */
export class PurgeLog {
  readonly #group: Pick<Staging, 'metadata' | 'keep'>
  readonly #context: Context
  readonly #maxPages: number

  constructor(group: Pick<Staging, 'metadata' | 'keep'>, context: Context, maxPages = MAX_PAGES) {
    this.#group = group
    this.#context = context
    this.#maxPages = maxPages
  }

  /** @param raise stages the GC horizons that result from this purge */
  add(purged: readonly { path: string; stamp: bigint }[], raise: () => void): void {
    if (purged.length === 0) return
    const head = this.#head()
    const page = new Uint8Array(PAGE_ROWS * ROW_BYTES)
    const view = new DataView(page.buffer)
    const last = this.#page(head.page, head)
    page.set(last)
    let end = last.length
    head.page ||= 1
    for (const { path, stamp } of purged) {
      if (end === page.length) {
        this.#group.keep({ key: this.#keyOf(head.page++), value: pack([page]) })
        const dropped = this.#page(head.page - this.#maxPages, head)
        for (const row of rowsIn(dropped)) markUnlisted(head, EVERYTHING, row.stamp)
        end = 0
      }
      view.setInt32(end, this.#hashOf(path))
      view.setBigInt64(end + HASH_BYTES, stamp)
      end += ROW_BYTES
    }
    this.#group.keep({ key: this.#keyOf(head.page), value: pack([page.subarray(0, end)]) })
    raise()
    this.#save(head)
  }

  /** Dates the purges of paths that are not replicated. Rows for those would displace the ones that peers need. */
  addUnshared(purged: readonly { stamp: bigint }[]): void {
    const before = this.unsharedHorizon
    const newest = purged.reduce((most, { stamp }) => (stamp > most ? stamp : most), before)
    if (newest > before) this.#group.keep({ key: UNSHARED_KEY, value: pack([newest]) })
  }

  /** The newest timestamp among the purged tombstones of paths that were not replicated; 0 if there is none. */
  get unsharedHorizon(): bigint {
    return readTimestamp(this.#read(UNSHARED_KEY)?.[0] ?? 0n, 'timestamp')
  }

  /** Records once up to which timestamp an earlier release may have purged tombstones without dating them. */
  beginDating(undated: bigint): void {
    if (this.undatedHorizon === undefined)
      this.#group.keep({ key: UNDATED_KEY, value: pack([undated]) })
  }

  /** The timestamp that {@link beginDating} has recorded, if any. */
  get undatedHorizon(): bigint | undefined {
    const record = this.#read(UNDATED_KEY)
    return record && readTimestamp(record[0], 'timestamp')
  }

  /**
   * Records that a peer has purged tombstones, whose paths this node may not know.
   * @param raise stages these GC horizons
   */
  adopt(taken: readonly AdoptedHorizon[], raise: () => void): void {
    if (taken.every(({ stamp }) => stamp === 0n)) return raise()
    const head = this.#head()
    const before = this.#context.horizons(this.#group)
    for (const { key, stamp, hadDeletes } of taken) {
      // Peers also send back the horizons that they have from this node.
      const isKnown = before.some((own) => own.stamp >= stamp && covers(own.key, key))
      if (!hadDeletes && !isKnown) markUnlisted(head, key, stamp)
    }
    raise()
    if (this.#checksum() !== checksumOf(before)) this.#save(head)
  }

  /** Returns a function that bounds the timestamps of the purged tombstones of each of these paths. */
  async horizonsOf(paths: Iterable<string>): Promise<(path: string) => bigint> {
    const { slice } = this.#context
    const head = this.#head()
    const newest = new Map(Array.from(paths, (path) => [this.#hashOf(path), 0n]))
    for (let age = 0; age < Math.min(head.page, this.#maxPages); age++) {
      if (slice.isOver) await slice.next()
      for (const { hash, stamp } of rowsIn(this.#page(head.page - age, head), newest))
        if (stamp > newest.get(hash)!) newest.set(hash, stamp)
    }
    return (path) => {
      let bound = newest.get(this.#hashOf(path))!
      for (const [key, stamp] of head.unlisted)
        if (stamp > bound && matches(key, path)) bound = stamp
      return bound
    }
  }

  #head(): Head {
    const [page = 0, checksum = 0n, unlisted = []] = this.#read(HEAD_KEY) ?? []
    const head = { page: readCount(page, 'page'), unlisted: new Map<string, bigint>() }
    for (const pair of readTuple(unlisted, 'horizons')) {
      const [key, stamp] = readTuple(pair, 'horizon')
      head.unlisted.set(readText(key, 'key'), readTimestamp(stamp, 'timestamp'))
    }
    // An earlier release moves the horizons without logging its purges.
    if (readTimestamp(checksum, 'checksum') !== this.#checksum()) this.#markAllUnlisted(head)
    return head
  }

  /** Reads a page. If a damaged disk has lost it, marks all purges so far as unlisted. */
  #page(page: number, head: Head): Uint8Array {
    if (page <= 0) return new Uint8Array()
    const record = this.#read(this.#keyOf(page))
    if (record !== undefined) return readBytes(record[0], 'purge log')
    this.#markAllUnlisted(head)
    return new Uint8Array()
  }

  #markAllUnlisted(head: Head): void {
    for (const { key, stamp } of this.#context.horizons(this.#group)) markUnlisted(head, key, stamp)
  }

  #checksum(): bigint {
    return checksumOf(this.#context.horizons(this.#group))
  }

  #read(key: string): readonly unknown[] | undefined {
    const bytes = this.#group.metadata.get(key)?.value ?? this.#context.note(key)
    return bytes && readTuple(unpack(bytes), 'purge log')
  }

  #save({ page, unlisted }: Head): void {
    this.#group.keep({ key: HEAD_KEY, value: pack([page, this.#checksum(), [...unlisted]]) })
  }

  #keyOf(page: number): string {
    return metadataKey(`${RECORD.purged}${page % this.#maxPages}`)
  }

  #hashOf(path: string): number {
    return parseInt(this.#context.hash(path).slice(0, 8), 16) | 0
  }
}

function markUnlisted(head: Head, key: string, stamp: bigint): void {
  if (stamp > (head.unlisted.get(key) ?? 0n)) head.unlisted.set(key, stamp)
}

/** Includes the sequence numbers, since the purge of an old tombstone that arrived late raises no timestamp. */
function checksumOf(horizons: readonly Horizon[]): bigint {
  const total = horizons.reduce((sum, { stamp, seq }) => sum + stamp + BigInt(seq), 0n)
  return BigInt.asIntN(64, total)
}

/** @param wanted the path hashes to look for; default: all */
function rowsIn(page: Uint8Array, wanted?: ReadonlyMap<number, unknown>) {
  const view = new DataView(page.buffer, page.byteOffset, page.length)
  const rows: { hash: number; stamp: bigint }[] = []
  for (let at = 0; at < page.length; at += ROW_BYTES) {
    const hash = view.getInt32(at)
    if (wanted?.has(hash) !== false) rows.push({ hash, stamp: view.getBigInt64(at + HASH_BYTES) })
  }
  return rows
}
