import { messageOf, SkerryError, skerryErrorFrom } from '../core/errors.ts'

/** Wraps a file system error in SKERRY_FILE_FAILED; a SkerryError passes unchanged. */
export function fileFailure(file: string, error: unknown): SkerryError {
  if (error instanceof SkerryError) return error
  return skerryErrorFrom(error, 'FILE_FAILED', file, messageOf(error))
}
