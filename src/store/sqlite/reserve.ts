import { randomBytes } from 'node:crypto'
import { appendFile, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { makePrivateFile, sizeOfFile } from './files.ts'

// The reserve is a file that takes up room. A full disk gets it back, for a checkpoint and for deletes.

const RESERVE = 'data.reserve'

export const MEBIBYTE = 1024 * 1024

/** Errors of a full disk, and of limits of the user or process. */
const NO_ROOM = ['ENOSPC', 'EDQUOT', 'EFBIG']

/**
 * Grows the reserve to at least `bytes`.
 * @param spare bytes that have to stay free beside it
 * @returns its size; 0 if there is no room
 */
export async function fillReserve(dir: string, bytes: number, spare = 0): Promise<number> {
  const file = join(dir, RESERVE)
  try {
    let size = sizeOfFile(file)
    const { bavail, bsize } = await statfs(dir)
    if (bavail * bsize < bytes - size + spare) return 0
    makePrivateFile(file)
    // Some file systems take no room for zeros.
    for (; size < bytes; size += MEBIBYTE) await appendFile(file, randomBytes(MEBIBYTE))
    return size
  } catch (error) {
    if (NO_ROOM.includes((error as NodeJS.ErrnoException).code ?? '')) return 0
    throw error
  }
}

/** Removes the reserve. False if there is none, or its directory is out of reach. */
export function releaseReserve(dir: string): Promise<boolean> {
  return rm(join(dir, RESERVE)).then(
    () => true,
    () => false,
  )
}
