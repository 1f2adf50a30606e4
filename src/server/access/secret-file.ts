import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { encodingOf, fromLatin1, WINDOWS_1252 } from '../../core/text.ts'
import { type Logger, silent } from '../log.ts'
import { modeOf } from '../../runtime/file-mode.ts'

/** The error codes for a missing file. A secret mistakenly given as the file name causes one of them. */
const NO_FILE = new Set(['ENOENT', 'ENAMETOOLONG', 'ENOTDIR'])

/**
 * Reads a file of secrets or tokens, in UTF-8, UTF-16 or Windows-1252.
 * @param logger gets a warning if the file is not Unicode, since accented names may be misread
 * @throws Error if the file is missing; the message omits the file name, which may be a secret passed by mistake
 */
export function readSecretFile(file: string, logger: Logger = silent): string {
  const bytes = bytesOf(file)
  const text = decodedText(bytes)
  if (encodingOf(bytes) === 'utf-8' && !isUtf8(bytes)) {
    logger.warn({ file, encoding: WINDOWS_1252 }, 'this file is not UTF-8: save it as UTF-8')
  }
  return text
}

/** Decodes UTF-8, or the encodings of Windows editors: UTF-16 and Windows-1252. */
export function decodedText(bytes: Buffer): string {
  const encoding = encodingOf(bytes)
  if (encoding === 'utf-8' && !isUtf8(bytes)) return fromLatin1(bytes.toString('latin1'))
  return new TextDecoder(encoding).decode(bytes)
}

function bytesOf(file: string): Buffer {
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
