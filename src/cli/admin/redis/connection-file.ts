import { readFile } from 'node:fs/promises'
import type { RedisOptions } from '../../../cluster/redis/connection.ts'
import { messageOf, skerryError, skerryErrorFrom } from '../../../core/errors.ts'

/**
 * Reads the settings that an address can't express, such as a client certificate. The connection checks their names.
 * @throws SKERRY_FILE_FAILED, SKERRY_OPTION_INVALID
 */
export async function readConnectionFile(file: string): Promise<RedisOptions> {
  const text = await readFile(file, 'utf8').catch((error: unknown) => {
    throw skerryErrorFrom(error, 'FILE_FAILED', file, messageOf(error))
  })
  const invalid = skerryError('OPTION_INVALID', '--connection', file, 'it must hold a JSON object')
  let options: unknown
  try {
    options = JSON.parse(text)
  } catch {
    // The parser's message quotes the text, which may have a password.
    throw invalid
  }
  if (typeof options !== 'object' || options === null || Array.isArray(options)) throw invalid
  return options
}
