import {
  type Packable,
  pack,
  readBytes,
  readCount,
  readText,
  readTuple,
  unpack,
} from '../../core/codec.ts'
import { crc32 as portableCrc32 } from '../../core/crc32.ts'
import { skerryError } from '../../core/errors.ts'
import { EVERYTHING } from '../../core/path.ts'
import { checkedValue, type Crc32, withChecksum } from './checksum.ts'
import type { Engine, EngineItem } from '../engine.ts'
import type { Held } from '../held.ts'
import { itemOf } from '../items.ts'
import { prefixRange } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'

// A backup is a snapshot of an engine, in frames: a big-endian length of four bytes, a checksum, and a MessagePack tuple of
// [key, value] pairs. A third member of a pair names damaged keys nearby. The last frame has the number of pairs, so a cut
// is noticed. A node's backup is several of these, after a frame with their names.

/** The default section name, for a backup that contains a single database. */
const ONLY_PART = 'store'

/** Frames above this size are refused, so that a foreign file cannot exhaust the memory. */
const MAX_FRAME_BYTES = 512 * 1024 * 1024

const FRAME_BYTES = 256 * 1024

const LENGTH_BYTES = 4

/** The bytes of a backup of all that the engine holds now. Later writes are not in it. */
export async function* backupBytes(
  engine: Pick<Engine, 'scan'> & Partial<Pick<StoreEngine, 'walk'>>,
): AsyncGenerator<Uint8Array> {
  let items = 0
  let pairs: Packable[][] = []
  let bytes = 0
  let missing: string[] = []
  const close = (): Uint8Array => {
    if (missing.length > 0) pairs.at(-1)!.push(missing)
    const closed = frame(pairs)
    pairs = []
    bytes = 0
    missing = []
    return closed
  }
  const damaged = (key: string): unknown => missing.push(key)
  const records = engine.scan({ ...prefixRange(''), damaged })
  const held = engine.walk?.({ by: 'path', pattern: EVERYTHING, damaged })
  for await (const chunk of itemsOf(held ?? [], records)) {
    for (const [key, value] of chunk) {
      // A frame closes late, so a last pair is left to carry damaged keys.
      if (bytes >= FRAME_BYTES) yield close()
      pairs.push([key, value])
      bytes += key.length + value.length
      items++
    }
  }
  if (pairs.length > 0) yield close()
  yield frame(items)
}

/** Reads the entries, then the metadata. Both scans have begun already, so they show the same snapshot. */
async function* itemsOf(
  held: AsyncIterable<readonly Held[]> | [],
  records: AsyncIterable<readonly EngineItem[]>,
): AsyncGenerator<readonly EngineItem[]> {
  try {
    for await (const chunk of held) yield chunk.map(itemOf)
    yield* records
  } finally {
    await records[Symbol.asyncIterator]().return?.()
  }
}

/** Concatenates the backups of several engines into one stream. */
export async function* joinedBackup(
  parts: readonly (readonly [name: string, bytes: AsyncIterable<Uint8Array>])[],
): AsyncGenerator<Uint8Array> {
  yield frame(parts.map(([name]) => name).join(' '))
  for (const [, bytes] of parts) yield* bytes
}

/** A chunk of one backup section, with the keys skipped as damaged. Each section starts with an empty chunk. */
export type BackupPiece = readonly [
  part: string,
  items: readonly EngineItem[],
  missing: readonly string[],
]

/**
 * Reads a backup, frame by frame.
 * @param crc32 a faster CRC-32 implementation, if available
 * @throws SKERRY_BACKUP_INVALID if the input is truncated, or not a backup
 */
export async function* backupPieces(
  bytes: AsyncIterable<Uint8Array>,
  crc32: Crc32 = portableCrc32,
): AsyncGenerator<BackupPiece> {
  let names: readonly string[] | undefined
  let at = 0
  let items = 0
  for await (const payload of frames(bytes)) {
    const content = contentOf(payload, crc32)
    if (names === undefined) {
      names = typeof content === 'string' ? content.split(' ') : [ONLY_PART]
      yield [names[0]!, [], []]
      if (typeof content === 'string') continue
    }
    const part = names[at]
    if (part === undefined) throw skerryError('BACKUP_INVALID', 'it goes on behind its end')
    if (Array.isArray(content)) {
      const missing: string[] = []
      const chunk = content.map((pair) => readItem(pair, missing))
      items += chunk.length
      yield [part, chunk, missing]
      continue
    }
    if (readCount(content, 'count') !== items) {
      throw skerryError('BACKUP_INVALID', 'records are missing from it')
    }
    items = 0
    at++
    if (at < names.length) yield [names[at]!, [], []]
  }
  if (at !== names?.length) throw skerryError('BACKUP_INVALID', 'it ends too early')
}

/** The content of a frame. Backups of releases without checksums are taken as they are. */
function contentOf(payload: Uint8Array, crc32: Crc32): unknown {
  const value = checkedValue('', payload, crc32)
  if (value === undefined) throw skerryError('BACKUP_INVALID', 'its bytes are not as written')
  return unpack(value)
}

/** Decodes one key-value record of a backup. Appends to `missing` the keys that the backup skipped as damaged. */
function readItem(pair: unknown, missing: string[]): EngineItem {
  const item = readTuple(pair, 'record')
  const [key, value, damaged] = item
  readText(key, 'key')
  readBytes(value, 'value')
  // Avoid a copy in the common case: a backup may have millions of records.
  if (damaged === undefined) return item as unknown as EngineItem
  for (const each of readTuple(damaged, 'damaged')) missing.push(readText(each, 'key'))
  return [key as string, value as Uint8Array]
}

function frame(content: Packable): Uint8Array {
  const payload = withChecksum('', pack(content), portableCrc32)
  const framed = new Uint8Array(LENGTH_BYTES + payload.length)
  new DataView(framed.buffer).setUint32(0, payload.length)
  framed.set(payload, LENGTH_BYTES)
  return framed
}

async function* frames(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let pieces: Uint8Array[] = []
  let length = 0
  let needed = LENGTH_BYTES
  for await (const piece of bytes) {
    pieces.push(piece)
    length += piece.length
    // Join the pieces only once a frame is complete, or a large one would be copied again and again.
    if (length < needed) continue
    let rest = join(pieces, length)
    for (; rest.length >= (needed = frameBytes(rest)); rest = rest.subarray(needed)) {
      yield rest.subarray(LENGTH_BYTES, needed)
    }
    pieces = [rest]
    length = rest.length
  }
  if (length > 0) throw skerryError('BACKUP_INVALID', 'it ends within a record')
}

function frameBytes(bytes: Uint8Array): number {
  if (bytes.length < LENGTH_BYTES) return LENGTH_BYTES
  const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)
  if (length > MAX_FRAME_BYTES) throw skerryError('BACKUP_INVALID', 'it is not a backup of a node')
  return LENGTH_BYTES + length
}

function join(pieces: readonly Uint8Array[], length: number): Uint8Array {
  const joined = new Uint8Array(length)
  let at = 0
  for (const piece of pieces) {
    joined.set(piece, at)
    at += piece.length
  }
  return joined
}
