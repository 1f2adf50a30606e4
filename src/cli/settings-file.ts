import { readFileSync } from 'node:fs'
import { messageOf, skerryError } from '../core/errors.ts'
import { isRecord } from '../core/value.ts'
import { decodeText } from '../runtime/decoding.ts'
import { parseSecretJson } from '../server/access/secret-json.ts'

/**
 * Reads the JSON object in the file that a flag names. No error quotes it, since it may hold a password.
 * @throws SKERRY_OPTION_INVALID
 */
export function readSettingsFile(flag: string, file: string): Record<string, unknown> {
  let values: unknown
  try {
    values = parseSecretJson(decodeText(readFileSync(file)))
  } catch (error) {
    const why = `it must be a readable JSON file: ${messageOf(error)}`
    throw skerryError('OPTION_INVALID', flag, file, why)
  }
  if (isRecord(values)) return values
  throw skerryError('OPTION_INVALID', flag, file, 'it must hold a JSON object')
}
