import { chownSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../../core/mode.ts'

/** The lock file of a data directory. Locking the database itself would keep out readers such as `sqlite3`. */
export const LOCK = 'data.lock'

/** The file that counts acknowledged writes. It reveals lost writes, since SQLite silently truncates a damaged WAL. */
export const MARK = 'data.mark'

/** Formats the count of acknowledged writes for its file: fixed width, with a checksum. */
export function markText(writes: number): string {
  const digits = String(writes).padStart(16, '0')
  return `${digits} ${crc32(digits).toString(16).padStart(8, '0')}\n`
}

/** Reads the saved number of acknowledged database writes from `file`; 0 if the file is missing or damaged. */
export async function readMark(file: string): Promise<number> {
  const text = await readFile(file, 'latin1').catch(() => '')
  const writes = Number(text.slice(0, 16))
  return text.startsWith(markText(writes)) ? writes : 0
}

export function sizeOfFile(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}

/** Creates a directory that only its owner can access, unless it exists. Missing parents get the default mode. */
export function makePrivateDirectory(dir: string): void {
  mkdirSync(dirname(dir), { recursive: true })
  const made = mkdirSync(dir, { recursive: true, mode: PRIVATE_DIRECTORY })
  if (made !== undefined) giveToOwner(dir)
}

/** Creates an empty file that only its owner can access, unless the file exists. */
export function makePrivateFile(path: string): void {
  try {
    writeFileSync(path, '', { flag: 'wx', mode: PRIVATE_FILE })
    giveToOwner(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

/** Gives a file that root has created to the owner of its directory. A service can then open it after `sudo skerry`. */
export function giveToOwner(path: string): void {
  if (process.geteuid?.() !== 0) return
  const { uid, gid } = statSync(dirname(path))
  try {
    if (uid !== 0 || gid !== process.getegid?.()) chownSync(path, uid, gid)
  } catch {
    // Root may lack that permission, in a container or on NFS.
  }
}
