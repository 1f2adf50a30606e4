import { open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { skerryError } from '../../../core/errors.ts'
import { decodeStream, decodeText, EncodingError } from '../../../runtime/decoding.ts'
import { fileFailure } from '../../file.ts'
import { inputTooLarge, MAX_INPUT } from '../../text.ts'

/** Bytes read from a file at a time. Large reads are faster, since each one is handed to a worker thread. */
const READ_BYTES = 1024 * 1024

const ENCODING_ADVICE =
  "or pass --encoding, such as windows-1252 for Excel's Western CSV, or utf-16 for its Unicode text and PowerShell's >"

/**
 * Reads a whole file, or stdin for `-`, and unpacks gzip.
 * @throws SKERRY_FILE_FAILED, also if it is too large
 */
export async function allBytes(file: string): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  let length = 0
  try {
    for await (const piece of copied(piecesOf(file))) {
      pieces.push(piece)
      length += piece.length
      if (length > MAX_INPUT) throw inputTooLarge(file)
    }
  } catch (error) {
    throw readFailure(file, error)
  }
  return Buffer.concat(pieces)
}

/** @throws SKERRY_FILE_FAILED if the bytes are not text in that encoding */
export function decodeFile(bytes: Buffer, file: string, encoding: string | undefined): string {
  try {
    return decodeText(bytes, encoding)
  } catch (error) {
    throw readFailure(file, error)
  }
}

/** Streams the text of a file, as UTF-8. */
export async function* streamFile(
  file: string,
  encoding: string | undefined,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const text of decodeStream(piecesOf(file), encoding)) yield Buffer.from(text)
  } catch (error) {
    throw readFailure(file, error)
  }
}

function readFailure(file: string, error: unknown): Error {
  if (!(error instanceof EncodingError)) return fileFailure(file, error)
  return skerryError('FILE_FAILED', file, `${error.message}, ${ENCODING_ADVICE}`)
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
  await using handle = await open(file)
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES)
  for (;;) {
    const { bytesRead } = await handle.read(buffer, 0, READ_BYTES)
    if (bytesRead === 0) return
    yield buffer.subarray(0, bytesRead)
  }
}
