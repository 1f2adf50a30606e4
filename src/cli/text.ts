import { skerryError } from '../core/errors.ts'
import { decodeStream, EncodingError } from '../runtime/decoding.ts'

export const NEWLINE = 10

/** Limit on the input that a command holds in memory, in bytes of a file or characters of a text. */
export const MAX_INPUT = 256 * 1024 * 1024

export function inputTooLarge(file: string): Error {
  return skerryError('FILE_FAILED', file, `it has over ${MAX_INPUT / 2 ** 20} MiB; split it`)
}

/**
 * Reads all of stdin as text.
 * @throws SKERRY_JSON_INVALID if it is not UTF-8, SKERRY_FILE_FAILED if it is too large
 */
export async function stdinText(): Promise<string> {
  let text = ''
  try {
    for await (const piece of decodeStream(process.stdin)) {
      text += piece
      if (text.length > MAX_INPUT) throw inputTooLarge('stdin')
    }
  } catch (error) {
    throw error instanceof EncodingError ? skerryError('JSON_INVALID', error.message) : error
  }
  return text
}
