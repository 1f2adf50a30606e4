import { isUtf8 } from 'node:buffer'
import { TextDecoder } from 'node:util'
import { encodingOf, fromLatin1, WINDOWS_1252 } from '../../../core/text.ts'

/** Decoded text, with the guessed code page if it was not Unicode. */
export interface Decoded {
  readonly text: string
  readonly page?: string
}

/**
 * Decodes a user's file as text. If no encoding is given or detected, uses Windows-1252, which is common in Excel CSVs.
 * @param encoding the encoding named by the user
 * @throws TypeError if the bytes are invalid in the chosen encoding
 */
export function decodedFile(bytes: Buffer, encoding?: string): Decoded {
  const name = encoding ?? encodingOf(bytes)
  const isGuessed = encoding === undefined && name === 'utf-8' && !isUtf8(bytes)
  if (isGuessed || name.toLowerCase() === WINDOWS_1252) {
    const text = fromLatin1(bytes.toString('latin1'))
    return isGuessed ? { text, page: WINDOWS_1252 } : { text }
  }
  try {
    return { text: new TextDecoder(name, { fatal: true }).decode(bytes) }
  } catch {
    throw new TypeError(`it is not valid ${name} text`)
  }
}

export function isEncoding(name: string): boolean {
  try {
    return new TextDecoder(name).encoding !== ''
  } catch {
    return false
  }
}
