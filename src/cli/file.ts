import { messageOf, SkerryError, skerryErrorFrom } from '../core/errors.ts'
import { checkLocalPath } from '../core/local-path.ts'

/** Wraps a file system error in SKERRY_FILE_FAILED; a SkerryError passes unchanged. */
export function fileFailure(file: string, error: unknown): SkerryError {
  if (error instanceof SkerryError) return error
  return skerryErrorFrom(error, 'FILE_FAILED', file, messageOf(error))
}

/** Returns the parser of an argument that names a file or directory to create. */
export function pathToCreate(name: string): (path: string) => string {
  return (path) => checkLocalPath(name, path)
}
