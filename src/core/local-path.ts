import { skerryError } from './errors.ts'

const TILDE =
  "only a shell expands '~'; write the path in full, or begin it with ./~ for a directory of that name"

const URL_GIVEN =
  'it takes a path on this machine; a node sends backups to a bucket by --backup-to, and keeps its data in a database by --postgres'

const FLAG_GIVEN =
  'that is the next flag, so the path is missing; begin it with ./ for a path of that name'

/** A scheme has at least two characters, unlike a drive of Windows. */
const SCHEME = /^[a-z][a-z\d+.-]+:\/\//i

/**
 * Checks the name of a file or directory that may be created.
 * @throws SKERRY_OPTION_INVALID for a leading `~`, a URL or a flag. Each would become a directory such as `s3:`, where
 * nobody expects the data.
 */
export function checkLocalPath(name: string, path: string): string {
  if (path.startsWith('~')) throw skerryError('OPTION_INVALID', name, `'${path}'`, TILDE)
  if (path.startsWith('--')) throw skerryError('OPTION_INVALID', name, `'${path}'`, FLAG_GIVEN)
  const scheme = SCHEME.exec(path)?.[0]
  // The rest of a URL may hold a password.
  if (scheme) throw skerryError('OPTION_INVALID', name, `'${scheme}…'`, URL_GIVEN)
  return path
}
