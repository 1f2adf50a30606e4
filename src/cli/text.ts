import { isUtf8 } from 'node:buffer'
import { text as textOf } from 'node:stream/consumers'
import { TextDecoder } from 'node:util'
import { SkerryError, skerryError } from '../core/errors.ts'
import { encodingOf } from '../core/text.ts'

/** Advice for an unsupported encoding, most often from a spreadsheet or an old editor. */
const ENCODING_ADVICE =
  'is text neither in UTF-8 nor in UTF-16; save it as UTF-8, and nothing is misread'

export const NEWLINE = 10

const UTF8_BOM = [0xef, 0xbb, 0xbf]

const LATER_CHUNKS = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, and drops the mark.
 * @throws TypeError for any other encoding, which would be stored garbled
 */
export function decoded(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  return converted(pieces, decodedPiece)
}

/** Like {@link decoded}, but yields UTF-8 bytes, which take a third of the time to pass on. */
export function utf8Of(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  return converted(pieces, checkedPiece)
}

/** A chunk of encoded text; in UTF-8 it ends at a character boundary. */
interface Chunk {
  readonly decoder: TextDecoder
  readonly bytes: Uint8Array
  /** Number of earlier lines, for error messages. */
  readonly lines: number
  readonly isLast?: boolean
}

async function* converted<T>(
  pieces: AsyncIterable<Uint8Array>,
  convert: (chunk: Chunk) => T,
): AsyncGenerator<T> {
  let decoder: TextDecoder | undefined
  /** The first bytes of a character split across chunks. */
  let rest: Uint8Array = new Uint8Array()
  let lines = 0
  for await (const piece of pieces) {
    decoder ??= new TextDecoder(encodingOf(piece), { fatal: true })
    const bytes = rest.length === 0 ? piece : Buffer.concat([rest, piece])
    const end = decoder.encoding === 'utf-8' ? endOfCharacters(bytes) : bytes.length
    // Copy, since the next chunk may reuse the buffer.
    rest = Uint8Array.from(bytes.subarray(end))
    yield convert({ decoder, bytes: bytes.subarray(0, end), lines })
    // UTF-8 chunks are decoded separately, which is faster. Only the first may have a byte order mark.
    if (end > 0 && decoder.encoding === 'utf-8') decoder = LATER_CHUNKS
    lines += newlinesIn(bytes.subarray(0, end))
  }
  if (decoder !== undefined) yield convert({ decoder, bytes: rest, lines, isLast: true })
}

function checkedPiece(chunk: Chunk): Uint8Array {
  const { decoder, bytes, lines } = chunk
  if (decoder.encoding !== 'utf-8') return Buffer.from(decodedPiece(chunk))
  if (!isUtf8(bytes)) throw otherEncoding(decoder, bytes, lines)
  const hasMark = !decoder.ignoreBOM && UTF8_BOM.every((byte, at) => bytes[at] === byte)
  return hasMark ? bytes.subarray(UTF8_BOM.length) : bytes
}

function decodedPiece({ decoder, bytes, lines, isLast = false }: Chunk): string {
  try {
    return decoder.decode(bytes, { stream: decoder.encoding !== 'utf-8' && !isLast })
  } catch {
    throw otherEncoding(decoder, bytes, lines)
  }
}

export function decodedText(bytes: Uint8Array): string {
  const decoder = new TextDecoder(encodingOf(bytes), { fatal: true })
  try {
    return decoder.decode(bytes)
  } catch {
    throw otherEncoding(decoder, bytes, 0)
  }
}

/**
 * All of stdin as text.
 * @throws SKERRY_JSON_INVALID if its encoding is not known
 */
export async function stdinText(): Promise<string> {
  try {
    return await textOf(decoded(process.stdin))
  } catch (error) {
    if (error instanceof SkerryError || !(error instanceof TypeError)) throw error
    throw skerryError('JSON_INVALID', error.message)
  }
}

/** Makes the error for undecodable bytes, with their line number; `lines` counts the earlier lines. */
function otherEncoding({ encoding }: TextDecoder, bytes: Uint8Array, lines: number): TypeError {
  if (encoding !== 'utf-8') return new TypeError(`it ${ENCODING_ADVICE}`)
  let from = 0
  for (let line = lines + 1; ; line++) {
    const end = bytes.indexOf(NEWLINE, from)
    if (end < 0 || !isUtf8(bytes.subarray(from, end)))
      return new TypeError(`line ${line} ${ENCODING_ADVICE}`)
    from = end + 1
  }
}

function endOfCharacters(bytes: Uint8Array): number {
  for (let back = 1; back <= 3 && back <= bytes.length; back++) {
    const byte = bytes[bytes.length - back]!
    if (byte < 0x80) break
    // The lead byte gives the character's length.
    if (byte >= 0xc0) {
      const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2
      return length > back ? bytes.length - back : bytes.length
    }
  }
  return bytes.length
}

function newlinesIn(bytes: Uint8Array): number {
  let count = 0
  for (let at = bytes.indexOf(NEWLINE); at >= 0; at = bytes.indexOf(NEWLINE, at + 1)) count++
  return count
}
