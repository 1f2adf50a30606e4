import { randomFill } from 'node:crypto'
import { open, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { makePrivateFile, sizeOfFile } from './files.ts'

// The reserve is a filler file. It is deleted when the disk is full, to make room for a checkpoint and for deletes.

const RESERVE = 'data.reserve'

export const MEBIBYTE = 1024 * 1024

/** Errors of a full disk, and of limits of the user or process. */
const NO_ROOM = ['ENOSPC', 'EDQUOT', 'EFBIG']

export async function freeBytes(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir)
  return bavail * bsize
}

/**
 * Grows the file that reserves disk space to at least `bytes`.
 * @param spare bytes that must remain free on the disk
 * @returns the file's size; 0 if space is insufficient
 */
export async function fillReserve(dir: string, bytes: number, spare = 0): Promise<number> {
  const file = join(dir, RESERVE)
  try {
    let size = sizeOfFile(file)
    if ((await freeBytes(dir)) < bytes - size + spare) return 0
    makePrivateFile(file)
    const filled = size + Math.max(0, Math.ceil((bytes - size) / MEBIBYTE)) * MEBIBYTE
    // Use random bytes, since some file systems allocate no space for zeros.
    const filler = Buffer.allocUnsafe(filled - size)
    await promisify(randomFill)(filler)
    const handle = await open(file, 'a')
    try {
      // Write all in one call, since commits wait meanwhile and each call takes a turn of the event loop.
      while (size < filled)
        size += (await handle.write(filler.subarray(size - filled))).bytesWritten
    } finally {
      await handle.close()
    }
    return size
  } catch (error) {
    if (NO_ROOM.includes((error as NodeJS.ErrnoException).code ?? '')) return 0
    throw error
  }
}

/** Deletes the file that reserves disk space. False if the file is missing or inaccessible. */
export function releaseReserve(dir: string): Promise<boolean> {
  return rm(join(dir, RESERVE)).then(
    () => true,
    () => false,
  )
}
