import { readBytes, readCount, readText, readTuple, unpack } from '../../core/codec.ts'
import { crc32 as portableCrc32 } from '../../core/crc32.ts'
import { skerryError } from '../../core/errors.ts'
import { LENGTH_BYTES } from '../disk/backup.ts'
import { checkedValue, type Crc32 } from '../disk/checksum.ts'
import type { EngineItem } from '../engine.ts'

// Reads the format that `store/disk/backup.ts` describes and writes.

/** The default section name, for a backup that contains a single database. */
const ONLY_PART = 'store'

/** Frames above this size are refused, so that a foreign file cannot exhaust the memory. */
const MAX_FRAME_BYTES = 512 * 1024 * 1024

/**
 * A chunk of records from one database in a backup, with the keys that were skipped as damaged. Each database begins
 * with an empty chunk, so that empty databases appear too.
 */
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
    if (part === undefined) throw skerryError('BACKUP_INVALID', 'it has data after its end')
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

/** Passes the bytes of a backup through, and verifies its records and shows them to `visit` on the way. */
export async function* passVerified(
  bytes: AsyncIterable<Uint8Array>,
  crc32: Crc32 | undefined,
  visit: (piece: BackupPiece) => void,
): AsyncGenerator<Uint8Array> {
  const read: Uint8Array[] = []
  async function* reading(): AsyncGenerator<Uint8Array> {
    for await (const piece of bytes) {
      read.push(piece)
      yield piece
    }
  }
  for await (const piece of backupPieces(reading(), crc32)) {
    visit(piece)
    yield* read.splice(0)
  }
  yield* read
}

/** Verifies the checksum of a backup frame, and decodes the frame. Frames of older releases have no checksum. */
function contentOf(payload: Uint8Array, crc32: Crc32): unknown {
  const value = checkedValue('', payload, crc32)
  if (value === undefined) throw skerryError('BACKUP_INVALID', 'its checksum does not match')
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
  if (length > 0) throw skerryError('BACKUP_INVALID', 'it is truncated within a record')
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
