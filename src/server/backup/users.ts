import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { open, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { PRIVATE_FILE } from '../../core/mode.ts'
import { decodeText } from '../../runtime/decoding.ts'
import { syncUpwards } from '../../runtime/fsync.ts'
import { giveToOwner, makePrivateDirectory } from '../../store/sqlite/files.ts'
import { parseSecretJson } from '../access/secret-json.ts'
import { stateFileOf } from '../tokens/state-file.ts'
import { type ByteTransform, STATE_FILE, TOKEN_FILE, type UserChecksums } from './backup.ts'

// The token file and its state lie beside a backup's records, and never in the stream that a token can download.

export interface UserFiles {
  readonly tokens: Uint8Array
  readonly state: Uint8Array | undefined
}

/**
 * Reads a node's token file and state, with each plain token replaced by its hash. Throws if one is broken, since its
 * copy must not displace a good one.
 */
export async function readUserFiles(tokenFile: string): Promise<UserFiles> {
  const { digestOf, parseTokenFile } = await import('../tokens/token-file.ts')
  const hashTokens = (bytes: Buffer) => {
    const file = parseTokenFile(decodeText(bytes))
    if (!file.tokens?.some(({ token }) => token !== undefined)) return bytes
    const tokens = file.tokens.map((one) => ({ ...one, token: undefined, sha256: digestOf(one) }))
    return Buffer.from(`${JSON.stringify({ ...file, tokens }, null, 2)}\n`)
  }
  // An edit replaces the state first, so in this order the state is never the older one.
  const tokens = await readChecked(tokenFile, hashTokens)
  const stateFile = stateFileOf(tokenFile)
  return {
    tokens,
    state: existsSync(stateFile) ? await readChecked(stateFile, checkState) : undefined,
  }
}

function checkState(bytes: Buffer): Buffer {
  parseSecretJson(decodeText(bytes))
  return bytes
}

async function readChecked(file: string, check: (bytes: Buffer) => Buffer): Promise<Buffer> {
  try {
    return check(await readFile(file))
  } catch (error) {
    throw skerryErrorFrom(error, 'FILE_FAILED', file, messageOf(error))
  }
}

export async function addToBackup(
  folder: string,
  { tokens, state }: UserFiles,
  encrypt: ByteTransform | undefined,
): Promise<UserChecksums> {
  const add = async (name: string, plain: Uint8Array) => {
    const bytes = encrypt ? await buffer(encrypt(Readable.from([plain]))) : plain
    const file = join(folder, encrypt ? `${name}.age` : name)
    await writeFile(file, bytes, { flush: true, mode: PRIVATE_FILE })
    return hash('sha256', bytes)
  }
  return {
    tokens: await add(TOKEN_FILE, tokens),
    ...(state && { state: await add(STATE_FILE, state) }),
  }
}

/**
 * @param decrypt `by hand` if the operator has run `age -d`, of whose output the manifest has no checksum
 * @throws SKERRY_BACKUP_INVALID
 */
export async function readFromBackup(
  folder: string,
  { tokens, state }: UserChecksums,
  decrypt: ByteTransform | 'by hand' | undefined,
): Promise<UserFiles> {
  const read = async (name: string, sha256: string) => {
    try {
      if (decrypt === 'by hand') return await readFile(join(folder, name))
      const bytes = await readFile(join(folder, decrypt ? `${name}.age` : name))
      if (hash('sha256', bytes) !== sha256)
        throw new Error('it has changed since the backup was taken')
      return decrypt ? await buffer(decrypt(Readable.from(bytes))) : bytes
    } catch (error) {
      const remedy =
        decrypt === 'by hand'
          ? `decrypt ${name}.age too`
          : 'leave out --token-file to get only the data'
      throw skerryErrorFrom(error, 'BACKUP_INVALID', `${name}: ${messageOf(error)}; ${remedy}`)
    }
  }
  return {
    tokens: await read(TOKEN_FILE, tokens),
    state: state === undefined ? undefined : await read(STATE_FILE, state),
  }
}

/** @throws SKERRY_OPTION_INVALID if the token file or its state exists */
export function assertNoUserFiles(tokenFile: string): void {
  for (const file of [tokenFile, stateFileOf(tokenFile)]) {
    if (!existsSync(file)) continue
    const why = `'${file}' exists, so nothing was restored. To keep its users, leave out --token-file. To get those of the backup, move it away`
    throw skerryError('OPTION_INVALID', '--token-file', tokenFile, why)
  }
}

/** Creates a token file and its state, and then runs `commit`. After a failure, it removes the files that it made. */
export async function createUserFiles(
  tokenFile: string,
  { tokens, state }: UserFiles,
  commit: () => Promise<void>,
): Promise<void> {
  const created: string[] = []
  const create = async (file: string, bytes: Uint8Array) => {
    try {
      makePrivateDirectory(dirname(file))
      const handle = await open(file, 'wx', PRIVATE_FILE)
      created.push(file)
      try {
        await handle.writeFile(bytes)
        await handle.sync()
      } finally {
        await handle.close()
      }
      giveToOwner(file)
      await syncUpwards(dirname(file))
    } catch (error) {
      throw skerryErrorFrom(error, 'FILE_FAILED', file, messageOf(error))
    }
  }
  try {
    // Write the state first, so that no crash leaves a removed user's id free.
    if (state) await create(stateFileOf(tokenFile), state)
    await create(tokenFile, tokens)
    await commit()
  } catch (error) {
    for (const file of created) await rm(file, { force: true })
    throw error
  }
}
