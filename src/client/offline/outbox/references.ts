import { referencesIn } from '../../../core/file.ts'
import type { PendingWrite } from '../../writes.ts'
import { partsOf } from '../parts.ts'
import type { FileRow, Tables } from '../storage/schema.ts'

/** Caches the references of each write, since the whole outbox is asked for them after each change. */
const references = new WeakMap<PendingWrite, [hash: string, path: string][]>()

/** Lists the paths at which these writes refer to files, by the hash of the file. */
export function pathsByFile(writes: readonly PendingWrite[]): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>()
  for (const write of writes) {
    const own = references.get(write) ?? references.set(write, referencesOf(write)).get(write)!
    for (const [hash, path] of own)
      found.set(hash, (found.get(hash) ?? new Set<string>()).add(path))
  }
  return found
}

function referencesOf(write: PendingWrite): [hash: string, path: string][] {
  return partsOf(write).flatMap(({ path, data }) =>
    referencesIn(data).map(({ $file }): [string, string] => [$file, path]),
  )
}

/** Returns the row of an own file that has to be sent for these paths too. That is `row` itself if nothing changes. */
export function withPaths(row: FileRow, paths: Iterable<string>): FileRow {
  // Sending a fetched file for a path would give that path access to somebody else's file.
  if (row.atMs === 0) return row
  const all = [...new Set([...row.paths, ...paths])]
  if (row.isUnsent && !row.isUnreferenced && all.length === row.paths.length) return row
  return { ...row, isUnsent: true, isUnreferenced: false, paths: all }
}

/** Returns the row of a fetched file whose reference was copied to `path`. That is `row` itself if nothing changes. */
export function withCopy(row: FileRow, path: string): FileRow {
  if (row.isUnsent || row.paths.includes(path)) return row
  return { ...row, paths: [...row.paths, path] }
}

/** Marks the files of new writes as unsent. A later transaction might find no room, or its tab might be gone. */
export async function noteReferences(
  { files }: Tables,
  writes: readonly PendingWrite[],
): Promise<void> {
  for (const [hash, paths] of pathsByFile(writes)) {
    const row = await files.get(`file ${hash}`)
    if (row && row.atMs !== 0) files.put(withPaths(row, paths))
  }
}
