import { randomBytes } from 'node:crypto'
import { existsSync, type Stats, statSync } from 'node:fs'
import { open, realpath, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { messageOf, SkerryError, skerryErrorFrom } from '../../../../core/errors.ts'
import { PRIVATE_FILE } from '../../../../core/mode.ts'
import { syncUpwards } from '../../../../runtime/fsync.ts'
import { readSecretFile } from '../../../../server/access/secret-file.ts'
import { TokenFileCache } from '../../../../server/tokens/file-cache.ts'
import type { PasswordCost } from '../../../../server/tokens/password.ts'
import { stateFileOf } from '../../../../server/tokens/state-file.ts'
import { checkEdit } from '../../../../server/tokens/token-file.ts'
import { Accounts } from './accounts.ts'
import { withLock } from './lock.ts'
import { readState } from './state.ts'

interface EditOptions {
  readonly cost?: PasswordCost | undefined
  readonly cache?: TokenFileCache
}

/**
 * Edits a token file and its state, or creates them. Nothing is written if the file is invalid before or after.
 * @param change must replace what it changes, since `accounts.file` may be the content in effect
 * @param warn called if the file has users but no state, as after an upgrade or a partial restore
 * @returns what `change` returns
 * @throws SKERRY_TOKEN_FILE_UNCHANGED, SKERRY_TOKEN_FILE_BUSY, SKERRY_FILE_FAILED, and the SkerryErrors of `change`
 */
export async function editAccounts<T>(
  path: string,
  change: (accounts: Accounts) => T,
  warn?: (message: string) => void,
  { cost, cache = new TokenFileCache() }: EditOptions = {},
): Promise<T> {
  try {
    const target = existsSync(path) ? await realpath(path) : path
    return await withLock(target, async (assertHeld) => {
      const original = statSync(target, { throwIfNoEntry: false })
      const text = original ? readSecretFile(target) : '{"tokens":[]}'
      const file = cache.parse(text)
      const state = await readState(target)
      const accounts = new Accounts(file, state, cost)
      const result = applyChange(path, accounts, change)
      const texts = new Map<string, string>()
      const stateText = formatFile(accounts.state)
      // Write the state first, so that no crash leaves a removed user's id free.
      if (stateText !== formatFile(state)) texts.set(stateFileOf(target), stateText)
      const newText = formatFile(accounts.file)
      texts.set(target, newText)
      cache.last = { text: newText, file: accounts.file }
      await replaceAll(texts, original, assertHeld)
      if (state.usedIds.length === 0 && file.people?.length) warn?.(formerUsersWarning(target))
      return result
    })
  } catch (error) {
    if (error instanceof SkerryError) throw error
    throw skerryErrorFrom(error, 'FILE_FAILED', path, messageOf(error))
  }
}

function formatFile(content: object): string {
  return `${JSON.stringify(content, null, 2)}\n`
}

function formerUsersWarning(tokenFile: string): string {
  return (
    'there is no record of the users who were removed before now, so a newcomer with such a name would inherit ' +
    `their data: add those names to "usedIds" in ${stateFileOf(tokenFile)}`
  )
}

function applyChange<T>(path: string, accounts: Accounts, change: (accounts: Accounts) => T): T {
  try {
    const before = accounts.file
    const result = change(accounts)
    checkEdit(before, accounts.file)
    return result
  } catch (error) {
    if (error instanceof SkerryError) throw error
    throw skerryErrorFrom(error, 'TOKEN_FILE_UNCHANGED', path, messageOf(error))
  }
}

/** Replaces each file atomically, in order. All are written before the first is replaced, in case the disk is full. */
async function replaceAll(
  texts: ReadonlyMap<string, string>,
  original: Stats | undefined,
  assertHeld: () => void,
): Promise<void> {
  const suffix = `.${randomBytes(6).toString('hex')}.tmp`
  try {
    for (const [path, text] of texts) await writeLike(original, path + suffix, text)
    for (const path of texts.keys()) {
      assertHeld()
      await rename(path + suffix, path)
      await syncUpwards(dirname(path))
    }
  } catch (error) {
    for (const path of texts.keys()) await rm(path + suffix, { force: true })
    throw error
  }
}

/** Writes a new file with the owner and mode of `original`. */
async function writeLike(original: Stats | undefined, path: string, text: string): Promise<void> {
  const handle = await open(path, 'wx', PRIVATE_FILE)
  try {
    await handle.writeFile(text)
    if (original !== undefined) {
      const { uid, gid } = await handle.stat()
      // The systemd unit forbids chown, even to the same owner.
      if (uid !== original.uid || gid !== original.gid)
        await handle.chown(original.uid, original.gid)
      await handle.chmod(original.mode)
    }
    await handle.sync()
  } finally {
    await handle.close()
  }
}
