import { readdir } from 'node:fs/promises'
import { skerryError } from '../../core/errors.ts'
import { FolderVolume, hashOf } from '../folder-volume.ts'
import { FILES } from '../volume.ts'
import { COPY_LABEL_KEY, pathOfVersionKey } from '../layout.ts'
import { isOldData } from '../sqlite/building.ts'
import { AttachedFiles, faultWords } from './attached.ts'
import { checkSqlite } from './database.ts'
import { STORE } from './copy.ts'
import { partsOf } from './directory.ts'

/** The damage in one database of a data directory. */
export interface PartFaults {
  /** The damaged database: `store` for the entries, `events`, `hints`, `files`, or `cluster` for the registry. */
  readonly part: string
  /** Descriptions of the damaged files. */
  readonly files: readonly string[]
  /** The paths of the damaged entries. An entry is omitted if its path is unreadable too. */
  readonly paths: readonly string[]
  /** The number of damaged records that are not listed in `paths`. */
  readonly others: number
}

/**
 * Checks the data directory of a stopped node for damage, without changing it.
 * @returns the parts with damage; none if all is whole
 * @throws SKERRY_DATA_DIR_IN_USE if the node is running
 * @throws SKERRY_DATA_DIR_DAMAGED if so much is missing that no node can start there
 * @throws SKERRY_DATA_DIR_UNREADABLE if it holds no data of a node, or that of an earlier release
 * @example
 * const isWhole = (await checkData('./skerry-data')).length === 0
 */
export async function checkData(data: string): Promise<PartFaults[]> {
  const found: PartFaults[] = []
  const attached = new AttachedFiles()
  let areFilesElsewhere = false
  const visit = (key: string, value: Uint8Array): void => {
    areFilesElsewhere ||= key === COPY_LABEL_KEY
    attached.record(key, value)
  }
  for (const [part, dir] of await partsOf(data)) {
    await assertConverted(dir)
    const { files, keys } = await checkSqlite(dir, part === STORE ? visit : undefined)
    if (files.length + keys.length === 0) continue
    const paths = keys.flatMap((key) => (part === 'store' ? (pathOfVersionKey(key) ?? []) : []))
    found.push({ part, files, paths, others: keys.length - paths.length })
  }
  const volume = new FolderVolume(data)
  for await (const file of volume.list()) attached.found(file, await hashOf(volume, file))
  const files = attached.faulty
    .filter(({ fault }) => fault === 'damaged' || !areFilesElsewhere)
    .map(
      (one) =>
        `${faultWords(one)}; ${one.fault === 'damaged' ? 'move it away, and ' : ''}the node fetches it when asked, if a peer has it`,
    )
  if (files.length > 0) found.unshift({ part: FILES, files, paths: [], others: 0 })
  return found.reverse()
}

/**
 * Refuses a data directory that still has to be converted from LevelDB.
 * @throws SKERRY_DATA_DIR_UNREADABLE
 */
async function assertConverted(dir: string): Promise<void> {
  if (!(await readdir(dir)).some(isOldData)) return
  const why =
    'its data is of an earlier version; a node that starts there converts it, and tells what is damaged'
  throw skerryError('DATA_DIR_UNREADABLE', dir, why)
}
