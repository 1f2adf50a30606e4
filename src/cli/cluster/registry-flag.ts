import { removedError } from '../../core/removed.ts'

/** Parses the flag `--registry`. A repeated one is meant as a list, so the last one must not silently win. */
export function parseRegistry(url: string, before: string | undefined): string {
  if (before !== undefined && before !== url) throw removedError('registry list')
  return url
}
