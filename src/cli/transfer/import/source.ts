import { open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { skerryError } from '../../../core/errors.ts'
import { fileFailure } from '../../file.ts'
import { utf8Of } from '../../text.ts'

/** Bytes read from a file at a time. Large reads are faster, since each one is handed to a worker thread. */
const READ_BYTES = 1024 * 1024

/**
 * Reads a whole file, or stdin for `-`, and unpacks gzip.
 * @throws SKERRY_FILE_FAILED if it has more than `most` bytes
 */
export async function allBytes(file: string, most: number): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  let length = 0
  for await (const piece of readable(file, copied)) {
    pieces.push(piece)
    length += piece.length
    if (length > most) {
      throw skerryError('FILE_FAILED', file, `it has over ${most} bytes; split it`)
    }
  }
  return Buffer.concat(pieces)
}

/** Streams a file as UTF-8. Chunks share a buffer, so use or copy each before asking for the next. */
export function bytesOf(file: string): AsyncGenerator<Uint8Array> {
  return readable(file, utf8Of)
}

async function* readable<T>(
  file: string,
  read: (pieces: AsyncIterable<Uint8Array>) => AsyncGenerator<T>,
): AsyncGenerator<T> {
  try {
    yield* read(piecesOf(file))
  } catch (error) {
    throw fileFailure(file, error)
  }
}

async function* piecesOf(file: string): AsyncGenerator<Uint8Array> {
  const source: AsyncIterable<Uint8Array> = file === '-' ? process.stdin : plainPieces(file)
  const pieces = source[Symbol.asyncIterator]()
  try {
    const first = await pieces.next()
    if (first.done === true) return
    const all = from(first.value, pieces)
    // An error in either stream surfaces through the iteration.
    if (isCompressed(first.value)) yield* pipeline(copied(all), createGunzip(), () => undefined)
    else yield* all
  } finally {
    await pieces.return?.()
  }
}

function isCompressed([first, second]: Uint8Array): boolean {
  return first === 0x1f && second === 0x8b
}

async function* from(
  first: Uint8Array,
  others: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield first
  for (let next = await others.next(); next.done !== true; next = await others.next()) {
    yield next.value
  }
}

async function* copied(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) yield Uint8Array.from(piece)
}

/** Reads every chunk into the same buffer; a stream would allocate one for each. */
async function* plainPieces(file: string): AsyncGenerator<Uint8Array> {
  const handle = await open(file)
  try {
    const buffer = Buffer.allocUnsafeSlow(READ_BYTES)
    for (;;) {
      const { bytesRead } = await handle.read(buffer, 0, READ_BYTES)
      if (bytesRead === 0) return
      yield buffer.subarray(0, bytesRead)
    }
  } finally {
    await handle.close()
  }
}
