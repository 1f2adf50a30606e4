import { isUtf8 } from 'node:buffer'
import { text as textOf } from 'node:stream/consumers'
import { TextDecoder } from 'node:util'
import { skerryError } from '../core/errors.ts'
import { encodingOf } from '../core/text.ts'

/** The error text for an unsupported encoding, which most often comes from a spreadsheet or an old editor. */
const ENCODING_ADVICE =
  'is text neither in UTF-8 nor in UTF-16; save it as UTF-8, and nothing is misread'

export const NEWLINE = 10

const UTF8_BOM = [0xef, 0xbb, 0xbf]

/**
 * Converts a stream of UTF-8 or UTF-16 to UTF-8 chunks of whole characters. Removes any byte order mark.
 * @throws TypeError for any other encoding, which would be stored garbled
 */
export async function* utf8Of(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let decoder: TextDecoder | undefined
  /** The first bytes of a character split across chunks. */
  let rest: Uint8Array = new Uint8Array()
  let lines = 0
  let isStart = true
  for await (const piece of pieces) {
    decoder ??= decoderFor(piece)
    if (decoder.encoding !== 'utf-8') {
      yield Buffer.from(decode(decoder, piece, 0, true))
      continue
    }
    const bytes = rest.length === 0 ? piece : Buffer.concat([rest, piece])
    const whole = bytes.subarray(0, endOfCharacters(bytes))
    // Copy, since the next chunk may reuse the buffer.
    rest = Uint8Array.from(bytes.subarray(whole.length))
    // UTF-8 is only validated, which is faster than decoding it.
    if (!isUtf8(whole)) throw otherEncoding(decoder, whole, lines)
    lines += newlinesIn(whole)
    const hasMark = isStart && UTF8_BOM.every((byte, at) => whole[at] === byte)
    isStart &&= whole.length === 0
    yield hasMark ? whole.subarray(UTF8_BOM.length) : whole
  }
  if (decoder !== undefined) yield Buffer.from(decode(decoder, rest, lines))
}

/** Decodes a stream of bytes to strings, detecting the encoding as {@link utf8Of} does. */
export async function* decoded(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  for await (const bytes of utf8Of(pieces)) yield Buffer.from(bytes).toString()
}

/** Decodes a whole file from UTF-8 or UTF-16. Throws a TypeError for other encodings. */
export function decodedText(bytes: Uint8Array): string {
  return decode(decoderFor(bytes), bytes, 0)
}

function decoderFor(start: Uint8Array): TextDecoder {
  return new TextDecoder(encodingOf(start), { fatal: true })
}

function decode(decoder: TextDecoder, bytes: Uint8Array, lines: number, stream = false): string {
  try {
    return decoder.decode(bytes, { stream })
  } catch {
    throw otherEncoding(decoder, bytes, lines)
  }
}

/**
 * Reads all of stdin as text.
 * @throws SKERRY_JSON_INVALID if its encoding is not known
 */
export async function stdinText(): Promise<string> {
  try {
    return await textOf(decoded(process.stdin))
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    throw skerryError('JSON_INVALID', error.message)
  }
}

/** Makes the error for text in a wrong encoding, naming the line. `lines` is the line count before `bytes`. */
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

/** Finds the end of the last complete UTF-8 character. */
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
