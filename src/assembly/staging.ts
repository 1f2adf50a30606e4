import { existsSync } from 'node:fs'
import { chmod, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf, SkerryError, skerryErrorFrom } from '../core/errors.ts'
import { PRIVATE_DIRECTORY } from '../core/mode.ts'
import { removeIfEmpty } from '../runtime/empty-folder.ts'
import { assertVacant } from '../store/backup/directory.ts'
import { BUILDING, commitMove, finishMove } from '../store/sqlite/building.ts'
import { makePrivateDirectory } from '../store/sqlite/files.ts'
import { lockDirectory } from '../store/sqlite/lock.ts'

/**
 * Builds a data directory in a staging folder, and then moves it into place, so that no node starts on a part of it.
 * @param data must be empty or missing; it is left so after an error
 * @param build writes the databases into the folder that it gets, and closes them
 * @param aroundCommit runs the step that makes the result count, for a caller with files of its own
 * @throws SKERRY_DIR_NOT_EMPTY, SKERRY_FILE_FAILED, or a Skerry error of `build`
 */
export async function buildDataDirectory<T>(
  data: string,
  build: (building: string) => Promise<T>,
  aroundCommit = (commit: () => Promise<void>) => commit(),
): Promise<T> {
  const isThere = await readdir(data).then(
    () => true,
    () => false,
  )
  // Records are unpacked inside the directory: a mount can't be replaced, and its parent may not be writable.
  const building = join(data, BUILDING)
  // Another restore may be under way there.
  if (existsSync(building)) (await lockDirectory(building))()
  try {
    makePrivateDirectory(data)
    await rm(building, { recursive: true, force: true })
    const built = await build(building)
    // Only the owner can change the mode of a directory. A restore by another user works without that.
    await chmod(data, PRIVATE_DIRECTORY).catch(() => undefined)
    const unlock = await lockDirectory(data)
    try {
      // A node may have been started there meanwhile.
      await assertVacant(data)
      await aroundCommit(() => commitMove(data))
      await finishMove(data)
    } finally {
      unlock()
    }
    return built
  } catch (error) {
    await rm(building, { recursive: true, force: true })
    if (!isThere) await removeIfEmpty(data).catch(() => undefined)
    if (error instanceof SkerryError) throw error
    throw skerryErrorFrom(error, 'FILE_FAILED', data, messageOf(error))
  }
}
