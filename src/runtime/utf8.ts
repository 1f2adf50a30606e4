import { isAscii, isUtf8, transcode } from 'node:buffer'
import { piecesOf, type Steps } from '../core/turns.ts'

/** The size from which UTF-8 is decoded by ICU, which is three times as fast as V8 on non-ASCII text. */
export const TRANSCODED_BYTES = 256 * 1024

/** Encodes a long text as UTF-8, into memory that belongs to the result alone. */
export function bytesOf(text: string, room = Math.ceil(1.1 * text.length)): Buffer {
  // Guess the size, since measuring is slow. With under 4 bytes left, the text may be truncated: measure and retry.
  const bytes = Buffer.allocUnsafeSlow(room)
  const length = bytes.write(text)
  return room - length >= 4 ? bytes.subarray(0, length) : bytesOf(text, Buffer.byteLength(text) + 4)
}

/** Encodes like {@link bytesOf}, with pauses. */
export function* encodingUtf8(text: string): Steps<Buffer> {
  let [length, at] = [0, 0]
  for (const piece of piecesOf(text)) yield void (length += Buffer.byteLength(piece))
  const bytes = Buffer.allocUnsafeSlow(length)
  for (const piece of piecesOf(text)) yield void (at += bytes.write(piece, at))
  return bytes
}

/** Caches the UTF-16 bytes from {@link transcodeAhead} until {@link textOf} makes a string of them. */
const transcoded = new WeakMap<Uint8Array, Buffer>()

/** Converts long non-ASCII UTF-8 to UTF-16 for a later {@link textOf}. Returns true if the caller should pause. */
export function transcodeAhead(bytes: Uint8Array): boolean {
  if (bytes.length < TRANSCODED_BYTES) return false
  if (!transcoded.has(bytes) && !isAscii(bytes) && isUtf8(bytes))
    transcoded.set(bytes, transcode(bytes, 'utf8', 'utf16le'))
  return transcoded.has(bytes)
}

/** Decodes UTF-8 with the same result as `Buffer.toString`, but faster for large non-ASCII text. */
export function textOf(bytes: Uint8Array): string {
  if (!transcodeAhead(bytes)) return bufferOf(bytes).toString()
  const text = transcoded.get(bytes)!.toString('utf16le')
  transcoded.delete(bytes)
  return text
}

export function* decodingUtf8(bytes: Uint8Array): Steps<string> {
  if (transcodeAhead(bytes)) yield
  return textOf(bytes)
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
