import { filesIn } from '../../../core/file.ts'
import type { Platform } from '../../platform.ts'
import {
  DIRECTORY_KEY,
  type DirectoryRow,
  HEAD_KEY,
  type StoredIndex,
  type Tables,
} from '../storage/schema.ts'
import { withBlocks } from './blocks.ts'
import { deleteIndex, type Replaced, updateIndex } from './stored-index.ts'

// The directory names the rows of a large storage, so that they can be read a few at a time.

/** The changes of one save. The maps tell for each row's key whether the row now exists. */
interface Changes {
  readonly blocks: ReadonlyMap<string, boolean>
  readonly lists: ReadonlyMap<string, boolean>
  readonly replaced: readonly Replaced[]
}

/** Reads the directory, unless a tab of an earlier release has saved without updating it. */
export async function directoryIn(tables: Tables): Promise<DirectoryRow | undefined> {
  const [head, directory] = await Promise.all([
    tables.head.get(HEAD_KEY),
    tables.directory.get(DIRECTORY_KEY),
  ])
  return head?.revision === undefined ? undefined : directory
}

/** Describes an index that has yet to be built. The new id voids any build that is under way. */
export function unbuilt(
  platform: Platform,
  { glob, field }: Pick<StoredIndex, 'glob' | 'field'>,
): StoredIndex {
  return { glob, field, id: platform.randomHex(16) }
}

/** Makes the directory from the stored rows, and deletes all indexes. Call it before a transaction writes. */
export async function renewDirectory(platform: Platform, tables: Tables): Promise<DirectoryRow> {
  const rows = await tables.copies.all()
  const keysWith = (field: string) =>
    rows.filter((row) => field in row).map(({ pattern }) => pattern)
  for (const key of keysWith('tuples')) tables.indexes.delete(key)
  const { indexes = [] } = rows.find((row) => 'indexes' in row) ?? {}
  const directory: DirectoryRow = {
    pattern: DIRECTORY_KEY,
    blocks: withBlocks(
      '',
      keysWith('lines').map((key) => [key, true]),
    ),
    lists: keysWith('coverage'),
    indexes: indexes.map((index) => unbuilt(platform, index)),
    mayHaveFiles: rows.some((row) => 'lines' in row && row.lines.includes('$file')),
  }
  tables.directory.put(directory)
  return directory
}

/** Applies a save to the directory and its indexes. */
export async function updateDirectory(
  platform: Platform,
  tables: Tables,
  before: DirectoryRow,
  changes: Changes,
): Promise<DirectoryRow> {
  const lists = new Set(before.lists)
  for (const [key, exists] of changes.lists) lists[exists ? 'add' : 'delete'](key)
  const indexes: StoredIndex[] = []
  for (const index of before.indexes) {
    const updated = await updateIndex(tables, index, changes.replaced)
    if (updated === undefined) deleteIndex(tables, index)
    indexes.push(updated ?? unbuilt(platform, index))
  }
  const blocks = withBlocks(before.blocks, changes.blocks)
  const mayHaveFiles =
    before.mayHaveFiles || changes.replaced.some(([, , saved]) => filesIn(saved?.data).length > 0)
  const after = { ...before, blocks, lists: [...lists], indexes, mayHaveFiles }
  if (JSON.stringify(after) !== JSON.stringify(before)) tables.directory.put(after)
  return after
}
