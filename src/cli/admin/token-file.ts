import { type Command, Option } from 'commander'
import { hash, randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { open, realpath, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { syncUpwards } from '../../runtime/fsync.ts'
import type { TokenFile } from '../../server/tokens/schema.ts'
import { fileFailure } from '../file.ts'

// What the commands `token`, `person` and `enroll` share.

export interface FileFlags {
  readonly tokenFile: string
}

export const collect = (value: string, before: string[] = []): string[] => [...before, value]

/** Adds a command that works on a token file. */
export function fileCommand(parent: Command, name: string, description: string): Command {
  const file = new Option('--token-file <file>', 'the token file').default(
    process.env['SKERRY_TOKEN_FILE'] ?? 'tokens.json',
  )
  return parent.command(name).description(description).addOption(file)
}

export function newToken(): { token: string; sha256: string } {
  const token = randomBytes(32).toString('hex')
  return { token, sha256: hash('sha256', token) }
}

/** @throws SKERRY_FILE_FAILED if the token file is missing */
export function assertThere(file: string): void {
  if (existsSync(file)) return
  throw skerryError(
    'FILE_FAILED',
    file,
    'there is no such file; name the right one by --token-file',
  )
}

/** @throws SKERRY_FILE_FAILED if the file is missing or has a mistake */
export async function readTokenFile(file: string): Promise<TokenFile> {
  // Loaded on demand: the parser pulls in the schema validator.
  const { readSecretFile } = await import('../../server/access/secret-file.ts')
  const { parseTokenFile } = await import('../../server/tokens/token-file.ts')
  assertThere(file)
  try {
    return parseTokenFile(readSecretFile(file))
  } catch (error) {
    throw fileFailure(file, error)
  }
}

/**
 * Changes a token file, or creates it. It stays as it was if it has a mistake before or after the change.
 * @returns its content before the change
 */
export async function editTokenFile(
  file: string,
  change: (content: TokenFile) => TokenFile,
): Promise<TokenFile> {
  const { checkTokenFile } = await import('../../server/tokens/token-file.ts')
  let before: TokenFile = { tokens: [] }
  await replace(file, async () => {
    if (existsSync(file)) before = await readTokenFile(file)
    const after = change(before)
    try {
      checkTokenFile(after)
    } catch (error) {
      throw skerryErrorFrom(error, 'TOKEN_FILE_UNCHANGED', file, messageOf(error))
    }
    return `${JSON.stringify(after, null, 2)}\n`
  }).catch((error: unknown) => {
    throw fileFailure(file, error)
  })
  return before
}

/** Replaces a file atomically, keeping owner and mode. The temporary file also locks out concurrent commands. */
async function replace(file: string, text: () => Promise<string>): Promise<void> {
  const target = existsSync(file) ? await realpath(file) : file
  const draft = `${target}.lock`
  const handle = await open(draft, 'wx', 0o600)
  try {
    await handle.writeFile(await text())
    if (existsSync(target)) {
      const { uid, gid, mode } = await stat(target)
      await handle.chown(uid, gid)
      await handle.chmod(mode)
    }
    await handle.sync()
    await handle.close()
    await rename(draft, target)
  } catch (error) {
    await handle.close()
    await rm(draft)
    throw error
  }
  await syncUpwards(dirname(target))
}
