import { statSync } from 'node:fs'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { skerryError } from '../../../../core/errors.ts'
import { PRIVATE_FILE } from '../../../../core/mode.ts'

const RETRY_MS = 25
const MAX_WAIT_MS = 5000

/** An edit takes seconds at most, so the owner of an older lock was killed. */
const STALE_SECONDS = 60

/**
 * Runs `task` while no other process edits the file.
 * @param task must call `assertHeld` just before it commits, since a suspended process can lose its lock
 * @throws SKERRY_TOKEN_FILE_BUSY
 */
export async function withLock<T>(
  file: string,
  task: (assertHeld: () => void) => Promise<T>,
): Promise<T> {
  const path = `${file}.lock`
  const handle = await acquire(path)
  try {
    // The open handle keeps the inode from being reused.
    const { ino } = await handle.stat({ bigint: true })
    const isHeld = () => statSync(path, { bigint: true, throwIfNoEntry: false })?.ino === ino
    try {
      return await task(() => {
        if (!isHeld()) throw busy()
      })
    } finally {
      if (isHeld()) await rm(path)
    }
  } finally {
    await handle.close()
  }
}

async function acquire(path: string): Promise<FileHandle> {
  for (let waitedMs = 0; waitedMs < MAX_WAIT_MS; waitedMs += RETRY_MS) {
    try {
      return await open(path, 'wx', PRIVATE_FILE)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
    const lock = statSync(path, { throwIfNoEntry: false })
    // A lock from the future was left before the clock was set back.
    if (lock && Math.abs(Date.now() - lock.mtimeMs) > STALE_SECONDS * 1000)
      await rm(path, { force: true })
    else await delay(RETRY_MS)
  }
  throw busy()
}

function busy(): Error {
  const why = `another command or server is editing it, or was killed doing so in the last ${STALE_SECONDS} s`
  return skerryError('TOKEN_FILE_BUSY', why)
}
