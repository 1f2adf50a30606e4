import { existsSync } from 'node:fs'
import { readdir, readFile, rename, rm, rmdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { skerryError } from '../../core/errors.ts'
import { LOCK, makePrivateFile, syncPath } from '../sqlite/files.ts'
import { DATABASE } from '../sqlite/schema.ts'

/** Name of the directory in which a conversion or a restore makes the files that it moves up at its end. */
export const BUILDING = 'restoring'

/** The file by which LevelDB finds its others, and begins anew where it is missing. */
const CURRENT = 'CURRENT'

/**
 * Stands in {@link CURRENT} of a directory with a database. Earlier releases take it for the name of a file, can't find it,
 * and so end with a message that has these words.
 */
const NOTICE = 'a newer version of Skerry wrote this directory: upgrade it\n'

/** Files of LevelDB, and what earlier releases kept beside them. */
const OLD_FILES =
  /^(MANIFEST-\d+|\d+\.(ldb|sst|log|dbtmp)|LOG|LOG\.old|LOCK|acknowledged|reserve|lost)$/

/** True if a directory holds data of this release or an earlier one, or what is left of it. */
export async function holdsData(dir: string): Promise<boolean> {
  return (await readdir(dir)).some((name) => name === CURRENT || /^data\.|^MANIFEST-/.test(name))
}

/** @throws SKERRY_DATA_DIR_UNREADABLE if a directory holds data of an earlier release */
export async function assertConverted(dir: string): Promise<void> {
  if (!(await readdir(dir)).some(isOldData)) return
  const why =
    'its data is of an earlier version; a node that starts there converts it, and tells what is damaged'
  throw skerryError('DATA_DIR_UNREADABLE', dir, why)
}

/** True for a file that holds what an earlier release wrote. The first manifest alone is left of a directory that was never used. */
export function isOldData(name: string): boolean {
  return /^(MANIFEST-(?!0*1$)\d+|\d+\.(ldb|sst|log))$/.test(name)
}

/** Has earlier releases refuse the directory. */
export async function take(dir: string): Promise<void> {
  const file = join(dir, CURRENT)
  if ((await readFile(file, 'latin1').catch(() => '')) === NOTICE) return
  makePrivateFile(file)
  await writeFile(file, NOTICE)
}

/**
 * Puts the finished files of {@link BUILDING} in the place of what is in `dir`. From the first step on they count, for each
 * release: should the process end before the last one, the next start goes on with {@link finishMove}.
 */
export async function moveUp(dir: string): Promise<void> {
  const building = join(dir, BUILDING)
  for (const name of await readdir(building)) await syncPath(join(building, name))
  await syncPath(building)
  await rename(join(building, CURRENT), join(dir, CURRENT))
  await syncPath(dir)
  await finishMove(dir)
}

/** Ends a move that was begun: then the first file is gone from there. The database gets its name last. */
export async function finishMove(dir: string): Promise<void> {
  const building = join(dir, BUILDING)
  if (!existsSync(join(building, DATABASE)) || existsSync(join(building, CURRENT))) {
    // The last step may be missing. A directory that holds something stays.
    await rmdir(building).catch(() => undefined)
    return
  }
  for (const name of await readdir(dir)) {
    if (OLD_FILES.test(name)) await rm(join(dir, name), { recursive: true })
  }
  // The one of the directory itself is held.
  await rm(join(building, LOCK), { force: true })
  const names = (await readdir(building)).filter((name) => name !== DATABASE)
  for (const name of [...names, DATABASE]) await rename(join(building, name), join(dir, name))
  await syncPath(dir)
  await rmdir(building)
}
