import { skerryError } from '../../../core/errors.ts'
import { allBytes, decodeFile } from '../../transfer/import/source.ts'

/** Joins a user's salt and hash with the project's parameters, to the form that the node takes. */
export type FirebaseHash = (salt: string, hash: string) => string

/**
 * Reads the `hash_config` that Firebase's console shows. It is a file, since the signer key is a secret.
 * @throws SKERRY_FILE_FAILED, SKERRY_OPTION_INVALID
 */
export async function readFirebaseConfig(file: string): Promise<FirebaseHash> {
  const text = decodeFile(await allBytes(file), file, undefined)
  const setting = (name: string, pattern: string): string => {
    const [, value] = new RegExp(String.raw`\b${name}"?\s*:\s*"?(${pattern})`).exec(text) ?? []
    if (value !== undefined) return value
    const why = `it lacks ${name}; save the whole hash_config of Firebase's console in it`
    throw skerryError('OPTION_INVALID', '--firebase-config', file, why)
  }
  const signer = setting('base64_signer_key', '[\\w+/=-]+')
  const separator = setting('base64_salt_separator', '[\\w+/=-]+')
  const cost = `n=${setting('mem_cost', '\\d+')},r=${setting('rounds', '\\d+')},p=1`
  return (salt, hash) => `$fbscrypt$v=1,${cost},ss=${separator},sk=${signer}$${salt}$${hash}`
}
