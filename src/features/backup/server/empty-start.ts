import { access } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { messageOf, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { isOfEmptyStart, MANIFEST_FILE } from '../../../server/backup/backup.ts'
import { parseRunFolder, RUNS } from '../continuous/names.ts'
import { openBucket } from './open-bucket.ts'
import { type DatedBackup, datedBackups, datedFolders } from './rotation.ts'

const MOVE_AWAY = "move the backups out of 'backup.dir' (--backup-dir)"
const OTHER_PREFIX = "give 'backup.to' (--backup-to) another prefix or folder"

/**
 * Refuses a new store beside backups. Its disk may only be unmounted, and its backups would pass for the newest data.
 * @throws SKERRY_EMPTY_START, SKERRY_FILE_FAILED
 */
export async function assertNoBackups(dir: string): Promise<void> {
  const name = await findBackupToRestore(dir).catch((error: NodeJS.ErrnoException) => {
    // A file holds no backups, and the schedule reports it.
    if (error.code === 'ENOTDIR') return undefined
    throw skerryErrorFrom(error, 'FILE_FAILED', dir, messageOf(error))
  })
  if (name !== undefined) throw skerryError('EMPTY_START', join(resolve(dir), name), MOVE_AWAY)
}

/**
 * Does the same for a continuous backup. A bucket that does not answer may have one.
 * @throws SKERRY_EMPTY_START, SKERRY_EMPTY_START_UNCHECKED
 */
export async function assertNoRuns(to: string): Promise<void> {
  const bucket = await openBucket(to)
  let folders: string[]
  try {
    folders = await bucket.list(RUNS)
  } catch (error) {
    throw skerryErrorFrom(error, 'EMPTY_START_UNCHECKED', messageOf(error), to)
  } finally {
    bucket.close()
  }
  if (folders.some(parseRunFolder)) throw skerryError('EMPTY_START', to, OTHER_PREFIX)
}

async function findBackupToRestore(dir: string): Promise<string | undefined> {
  const all = await datedBackups(dir)
  const best = all.findLast(({ manifest }) => !isOfEmptyStart(manifest)) ?? all.at(-1)
  return best?.name ?? findUnreadableBackup(dir)
}

/** Finds a backup whose manifest is damaged or belongs to another user. An unfinished one has no manifest. */
async function findUnreadableBackup(dir: string): Promise<string | undefined> {
  for (const name of (await datedFolders(dir)).toReversed()) {
    const mayBeFinished = await access(join(dir, name, MANIFEST_FILE)).then(
      () => true,
      (error: NodeJS.ErrnoException) => error.code !== 'ENOENT',
    )
    if (mayBeFinished) return name
  }
  return undefined
}

/**
 * Lists the folders for the field `beforeEmptyStart` of the next backup of `epoch`, oldest first.
 * @param beganEmpty true if that epoch has begun without data
 */
export function listBeforeEmptyStart(
  all: readonly DatedBackup[],
  epoch: string,
  beganEmpty: boolean,
): string[] {
  const own = all.filter(({ manifest }) => manifest.epoch === epoch)
  const names = own.flatMap(({ manifest }) => manifest.beforeEmptyStart ?? [])
  const last = all.at(-1)
  // Only the first backup decides. A later one would mistake an empty start in between for earlier data.
  if (own.length === 0 && beganEmpty && last) {
    // After several empty starts, the last backup is nearly empty itself.
    names.push(...(last.manifest.beforeEmptyStart?.slice(0, 1) ?? []), last.name)
  }
  return all.map(({ name }) => name).filter((name) => names.includes(name))
}
