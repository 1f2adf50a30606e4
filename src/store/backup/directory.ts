import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { isDesktopFile } from '../../runtime/empty-folder.ts'
import { BUILDING } from '../sqlite/building.ts'
import { LOCK } from '../sqlite/files.ts'
import { STORE } from './copy.ts'

/** The databases that features keep in subdirectories of a data directory, in backup order. */
const OTHER_PARTS = ['hints', 'events', 'cluster']

/** The names that a directory may contain and still count as empty. Some file systems create `lost+found`. */
const IGNORED_NAMES = new Set([BUILDING, LOCK, 'lost+found'])

/**
 * Lists the databases of a data directory in backup order, with the main store last.
 * @throws SKERRY_DATA_DIR_UNREADABLE if there are none
 */
export async function partsOf(data: string): Promise<[name: string, dir: string][]> {
  // Opening any other directory would create an empty database, which would then pass for valid data.
  if ((await isVacant(data)) || !(await holdsData(data))) {
    throw skerryError('DATA_DIR_UNREADABLE', data, 'it holds no data of a node')
  }
  const parts: [string, string][] = []
  for (const name of OTHER_PARTS) {
    const dir = join(data, name)
    if (!(await isVacant(dir))) parts.push([name, dir])
  }
  return [...parts, [STORE, data]]
}

/**
 * Returns the directory of one of a node's databases, such as `events`.
 * @throws SKERRY_BACKUP_INVALID if this release has no database of that name
 */
export function directoryOf(data: string, part: string): string {
  if (part === STORE) return data
  if (OTHER_PARTS.includes(part)) return join(data, part)
  throw skerryError('BACKUP_INVALID', `it has a part '${part}', which this version does not know`)
}

export async function assertVacant(dir: string): Promise<void> {
  if (!(await isVacant(dir))) throw skerryError('DIR_NOT_EMPTY', dir)
}

async function isVacant(dir: string): Promise<boolean> {
  try {
    return (await readdir(dir)).every((name) => IGNORED_NAMES.has(name) || isDesktopFile(name))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return true
    throw skerryErrorFrom(error, 'FILE_FAILED', dir, messageOf(error))
  }
}

/** True if the directory holds database files of this or an earlier release, even incomplete ones. */
export async function holdsData(dir: string): Promise<boolean> {
  // A failed restore can leave the lock behind.
  const names = (await readdir(dir)).filter((name) => name !== LOCK)
  return names.some((name) => /^(CURRENT$|data\.|MANIFEST-)/.test(name))
}

/** True if a node would create a new store in this directory. One that can't be read fails when it is opened. */
export function lacksData(dir: string): Promise<boolean> {
  return holdsData(dir).then(
    (holds) => !holds,
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT',
  )
}
