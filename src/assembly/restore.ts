import {
  type BackupManifest,
  type BackupProgress,
  restoreDirectory,
} from '../server/data/backup.ts'
import { plugins } from './plugins.ts'

/**
 * Restores the backup in `dir` into the data directory `data`. The node keeps its id and takes a
 * new epoch, so that its peers send it the missing entries.
 * @param data must be empty or not there
 * @throws SKERRY_BACKUP_INVALID, SKERRY_DIR_NOT_EMPTY, SKERRY_FILE_FAILED if the disk fails; then `data` is as it was
 */
export async function restoreBackup(
  dir: string,
  data: string,
  progress: BackupProgress = () => undefined,
): Promise<BackupManifest> {
  return restoreDirectory(dir, data, progress, async (engines) => {
    for (const plugin of plugins) await plugin.restored?.(engines)
  })
}
