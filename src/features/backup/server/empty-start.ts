import { join, resolve } from 'node:path'
import { messageOf, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { isOfEmptyStart } from '../../../server/backup/backup.ts'
import { type DatedBackup, datedBackups } from './rotation.ts'

/**
 * Refuses a new store beside backups. Its disk may only be unmounted, and its backups would pass for the newest data.
 * @throws SKERRY_EMPTY_START, SKERRY_FILE_FAILED
 */
export async function assertNoBackups(dir: string): Promise<void> {
  const all = await datedBackups(dir).catch((error: NodeJS.ErrnoException) => {
    // A file holds no backups, and the schedule reports it.
    if (error.code === 'ENOTDIR') return []
    throw skerryErrorFrom(error, 'FILE_FAILED', dir, messageOf(error))
  })
  const best = all.findLast(({ manifest }) => !isOfEmptyStart(manifest)) ?? all.at(-1)
  if (best) throw skerryError('EMPTY_START', join(resolve(dir), best.name))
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
