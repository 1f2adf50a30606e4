import type { Overwrite } from '../../core/merge/merge.ts'
import { isGlob, matches } from '../../core/path.ts'
import type { WritingPeer } from '../../core/revert-report.ts'

/** Returns a function that lists the peers that may write a path, each with its overwrites of that path. */
export function writersByPath(writers: readonly WritingPeer[]): (path: string) => WritingPeer[] {
  const indexed = writers.map((peer) => {
    const globs: Overwrite[] = []
    const byPath = new Map<string, Overwrite[]>()
    for (const row of peer.overwrites ?? []) {
      if (isGlob(row.path)) globs.push(row)
      else byPath.getOrInsert(row.path, []).push(row)
    }
    return { peer, globs, byPath }
  })
  return (path) =>
    indexed
      .filter(({ peer }) => peer.keys.some((key) => matches(key, path)))
      .map(({ peer, globs, byPath }) => ({
        ...peer,
        overwrites: globs.filter((row) => matches(row.path, path)).concat(byPath.get(path) ?? []),
      }))
}
