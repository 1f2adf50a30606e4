import { TextDecoder } from 'node:util'

/** The error for bytes that are not text in the expected encoding. */
export class EncodingError extends Error {
  constructor(encoding: string, evidence = '') {
    super(`it is not ${encoding.toUpperCase()} text${evidence}; save it as UTF-8`)
  }
}

/**
 * Decodes a user's file, and drops its byte order mark.
 * @throws EncodingError
 */
export function decodeText(bytes: Uint8Array, encoding?: string): string {
  const decode = createDecoder(encoding)
  return decode(bytes) + decode()
}

/**
 * Decodes a user's file piece by piece, as {@link decodeText} does.
 * @throws EncodingError
 */
export async function* decodeStream(
  pieces: AsyncIterable<Uint8Array>,
  encoding?: string,
): AsyncGenerator<string> {
  const decode = createDecoder(encoding)
  for await (const piece of pieces) yield decode(piece)
  yield decode()
}

/** Returns a function that decodes the next piece. A call without a piece ends the text. */
function createDecoder(encoding = 'utf-8'): (piece?: Uint8Array) => string {
  const decoder = new TextDecoder(encoding, { fatal: true })
  return (piece) => {
    let text: string
    try {
      text = decoder.decode(piece, { stream: piece !== undefined })
    } catch {
      throw new EncodingError(decoder.encoding)
    }
    // UTF-16 can be valid in another encoding, with a NUL beside each letter.
    if (text.includes('\0')) throw new EncodingError(decoder.encoding, ', since it has a NUL byte')
    // UTF-16 in the other byte order is valid too, apart from its mark.
    if (decoder.encoding === 'utf-16le' && text.startsWith('\ufffe'))
      throw new EncodingError(decoder.encoding, ' but UTF-16BE')
    return text
  }
}
