import { readFileSync } from 'node:fs'
import { decodeText } from '../../runtime/decoding.ts'
import type { Logger } from '../log.ts'
import { modeOf } from '../../runtime/file-mode.ts'

/** The error codes for a missing file. A secret mistakenly given as the file name causes one of them. */
const NO_FILE = new Set(['ENOENT', 'ENAMETOOLONG', 'ENOTDIR'])

/**
 * Reads a file of secrets or tokens.
 * @throws Error if the file is missing or not UTF-8; the message omits the file name, which may be a secret passed by
 *   mistake
 */
export function readSecretFile(file: string): string {
  return decodeText(readSecretBytes(file))
}

export function readSecretBytes(file: string): Buffer {
  try {
    return readFileSync(file)
  } catch (error) {
    if (!NO_FILE.has((error as NodeJS.ErrnoException).code ?? '')) throw error
    throw new NoSecretFile()
  }
}

/** The write permission bits for group and others. */
const WRITABLE_BY_OTHERS = 0o022

/** Warns if other users can write the file, and so grant themselves every permission. */
export function warnIfWritable(file: string, logger: Logger): void {
  const mode = modeWith(WRITABLE_BY_OTHERS, file)
  if (mode)
    logger.warn({ file, mode }, 'users other than its owner can write this file: chmod go-w')
}

/** The read and execute permission bits for group and others. */
const READABLE_BY_OTHERS = 0o055

/** Warns if other users can read the data directory. */
export function warnIfReadable(directory: string, logger: Logger): void {
  const mode = modeWith(READABLE_BY_OTHERS, directory)
  if (mode)
    logger.warn({ directory, mode }, 'others can read the data in this directory: chmod 700')
}

/** Returns the mode of `path` in octal if it has any of the `bits`. Windows has no modes, and the file may be gone. */
function modeWith(bits: number, path: string): string | undefined {
  const mode = modeOf(path)
  return process.platform !== 'win32' && mode & bits ? (mode & 0o777).toString(8) : undefined
}

/** The file name for an error message; redacted if it may be the secret itself. */
export function shownName(file: string, error: unknown): string {
  return error instanceof NoSecretFile ? '…' : file
}

class NoSecretFile extends Error {
  constructor() {
    super(
      'there is no such file; check the path, which is hidden here in case it is the secret itself',
    )
  }
}
