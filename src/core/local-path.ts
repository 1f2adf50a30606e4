import { skerryError } from './errors.ts'

const TILDE =
  "only a shell expands '~'; write the path in full, or begin it with ./~ for a directory of that name"

/** @throws SKERRY_OPTION_INVALID if no shell has expanded a leading `~`, which would create a directory of that name */
export function checkLocalPath(name: string, path: string): string {
  if (path.startsWith('~')) throw skerryError('OPTION_INVALID', name, `'${path}'`, TILDE)
  return path
}
