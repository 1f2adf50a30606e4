import {
  type BackupManifest,
  type BackupProgress,
  restoreDirectory,
} from '../server/data/backup.ts'
import { plugins } from './plugins.ts'

/**
 * Makes the data directory `data` from the backup in `dir`. The node keeps its id and takes a new epoch, so
 * that its peers repair it, instead of believing that it deleted what it lacks.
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
