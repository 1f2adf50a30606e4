import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs'
import type { Row, Value } from './driver.ts'
import { PAGE_BYTES } from './schema.ts'

// Reads the rows of a database without SQLite, which gives up on much of a file where little is damaged. The format is
// the one of https://sqlite.org/fileformat2.html: all numbers are big-endian.

const LOG_HEAD_BYTES = 32
const FRAME_HEAD_BYTES = 24

/** SQLite's page type for a table leaf. */
const LEAF = 13

/** The code for a free page in SQLite's pointer map, a table that records the use of each page. */
const FREE = 2
const MAP_ENTRY_BYTES = 5
const MAPPED = Math.floor(PAGE_BYTES / MAP_ENTRY_BYTES)

/** Maximum bytes of a row stored on its leaf page; the rest is on overflow pages. */
const MOST_LOCAL = PAGE_BYTES - 35
/** Minimum bytes stored on the leaf page for a row that overflows. */
const LEAST_LOCAL = Math.floor(((PAGE_BYTES - 12) * 32) / 255) - 23

/** Integer widths in bytes, by SQLite serial type. */
const INTEGER_BYTES = [0, 1, 2, 3, 4, 6, 8]

/** How often a read is tried before its bytes count as unreadable. */
const TRIES = 4

type Place = readonly [file: number, at: number, length: number]

/** Reads raw database pages, preferring newer copies in the write-ahead log. */
export class Pages {
  readonly #file: number
  readonly #log: number | undefined
  /** The offset of each page's newest copy in the log. */
  readonly #logged = new Map<number, number>()
  readonly #unreadable: Place[] = []
  #lastRead: Place | undefined

  constructor(path: string) {
    this.#file = openSync(path, 'r')
    this.#log = existsSync(`${path}-wal`) ? openSync(`${path}-wal`, 'r') : undefined
    this.#readLog()
  }

  *numbers(): Generator<number, void> {
    const inFile = Math.floor(fstatSync(this.#file).size / PAGE_BYTES)
    for (let page = 1; page <= inFile; page++) yield page
    for (const page of this.#logged.keys()) if (page > inFile) yield page
  }

  /**
   * True if the failed reads still fail while another read succeeds. Otherwise the disk as a whole was or is failing,
   * as with a loose cable, and the bytes are not lost.
   */
  get areFailuresLasting(): boolean {
    if (this.#unreadable.length === 0) return true
    const isReadable = (place: Place) => read(place) !== undefined
    return (
      !this.#unreadable.some(isReadable) &&
      this.#lastRead !== undefined &&
      isReadable(this.#lastRead)
    )
  }

  close(): void {
    closeSync(this.#file)
    if (this.#log !== undefined) closeSync(this.#log)
  }

  /** Yields the readable rows of a SQLite page. A row of a table without an `id` column comes as an empty array. */
  *rows(number: number): Generator<Row, void> {
    const page = this.#page(number)
    const head = number === 1 ? 100 : 0
    if (page?.[head] !== LEAF || this.#isFree(number)) return
    const cells = page.readUInt16BE(head + 3)
    for (let cell = 0; cell < cells; cell++) {
      const found = attempt(() => this.#cell(page, page.readUInt16BE(head + 8 + 2 * cell)))
      if (found !== undefined) yield found
    }
  }

  /** Finds the committed pages in SQLite's write-ahead log. Does not verify them: rows have their own checksums. */
  #readLog(): void {
    const head = this.#log === undefined ? undefined : this.#read(this.#log, 0, LOG_HEAD_BYTES)
    if (head === undefined) return
    let written: [page: number, at: number][] = []
    for (let at = LOG_HEAD_BYTES; ; at += FRAME_HEAD_BYTES + PAGE_BYTES) {
      const frame = this.#read(this.#log!, at, FRAME_HEAD_BYTES)
      // The frame and the log header have the same salt, unless the frame is left from before the log restarted.
      if (frame?.compare(head, 16, 24, 8, 16) !== 0) return
      written.push([frame.readUInt32BE(0), at + FRAME_HEAD_BYTES])
      if (frame.readUInt32BE(4) === 0) continue
      for (const [page, place] of written) this.#logged.set(page, place)
      written = []
    }
  }

  #page(number: number): Buffer | undefined {
    const place = this.#logged.get(number)
    if (place !== undefined) return this.#read(this.#log!, place, PAGE_BYTES)
    return this.#read(this.#file, (number - 1) * PAGE_BYTES, PAGE_BYTES)
  }

  /** Returns undefined if the file is too short or the read fails. */
  #read(...place: Place): Buffer | undefined {
    const bytes = read(place)
    if (bytes === undefined) this.#unreadable.push(place)
    if (bytes?.length !== place[2]) return undefined
    this.#lastRead = place
    return bytes
  }

  /** True for a page on the free list, which may still contain deleted rows. */
  #isFree(number: number): boolean {
    const map = number - ((number - 2) % (MAPPED + 1))
    return this.#page(map)?.[MAP_ENTRY_BYTES * (number - map - 1)] === FREE
  }

  #cell(page: Buffer, start: number): Row {
    const [size, idAt] = varint(page, start)
    const [id, at] = varint(page, idAt)
    const [alias, ...columns] = rowIn(this.#payload(page, at, Number(size)))
    // SQLite stores NULL for a column that is the id of the row.
    return alias === null ? [id, ...columns] : []
  }

  /** Reads the bytes of a row, following SQLite's overflow pages if the row is long. */
  #payload(page: Buffer, at: number, size: number): Buffer {
    if (size <= MOST_LOCAL) return page.subarray(at, at + size)
    const fitting = LEAST_LOCAL + ((size - LEAST_LOCAL) % (PAGE_BYTES - 4))
    const local = fitting <= MOST_LOCAL ? fitting : LEAST_LOCAL
    const pieces = [page.subarray(at, at + local)]
    let next = page.readUInt32BE(at + local)
    for (let left = size - local; left > 0; left -= PAGE_BYTES - 4) {
      const more = this.#page(next)
      if (more === undefined) throw new Error('the end of the row is missing')
      pieces.push(more.subarray(4, 4 + left))
      next = more.readUInt32BE(0)
    }
    return Buffer.concat(pieces)
  }
}

/** Reads `length` bytes at offset `at`, or fewer at the end of the file; undefined if every try fails. */
function read([file, at, length]: Place): Buffer | undefined {
  const bytes = Buffer.allocUnsafe(length)
  for (let tries = 0; tries < TRIES; tries++) {
    const count = attempt(() => readSync(file, bytes, 0, length, at))
    if (count !== undefined) return bytes.subarray(0, count)
  }
  return undefined
}

/** Returns undefined if `run` throws, since parsing corrupt bytes can cause any error. */
function attempt<Result>(run: () => Result): Result | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}

function rowIn(bytes: Buffer): Row {
  const [headBytes, first] = varint(bytes, 0)
  const values: Value[] = []
  let at = Number(headBytes)
  for (let head = first; head < Number(headBytes);) {
    const [kind, next] = varint(bytes, head)
    head = next
    const length = kind < 12n ? (INTEGER_BYTES[Number(kind)] ?? 0) : Number((kind - 12n) / 2n)
    if (at + length > bytes.length) throw new Error('the row is longer than its bytes')
    values.push(valueIn(bytes.subarray(at, at + length), kind))
    at += length
  }
  return values
}

function valueIn(bytes: Buffer, kind: bigint): Value {
  if (kind === 0n) return null
  if (kind === 8n || kind === 9n) return kind - 8n
  if (kind >= 12n) return kind % 2n === 0n ? Uint8Array.from(bytes) : bytes.toString('utf8')
  if (kind > 6n) throw new Error('no such number is stored')
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`))
}

function varint(bytes: Buffer, start: number): [value: bigint, end: number] {
  let value = 0n
  for (let at = start; at < start + 8; at++) {
    const byte = bytes.readUInt8(at)
    value = (value << 7n) | BigInt(byte & 127)
    if (byte < 128) return [value, at + 1]
  }
  return [BigInt.asIntN(64, (value << 8n) | BigInt(bytes.readUInt8(start + 8))), start + 9]
}
