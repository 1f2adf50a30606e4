import { readdir, readFile, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type BackupManifest, MANIFEST_FILE, RECORDS_FILE } from '../../server/backup/backup.ts'
import { LOCK } from '../../store/sqlite/files.ts'

const NAME = /^skerry-\d{4}-\d\d-\d\dT\d{6}\.\d{3}Z$/

/** The result of removing old backups after a new backup. */
export interface Rotation {
  readonly removed: readonly string[]
  /** The backups of another node, or from before a restore. Only an operator removes these. */
  readonly spared: readonly string[]
  /** The reason why no backup was removed, if the new backup can't replace the old ones. */
  readonly keptBecause?: string
}

/** Names the folder of a backup by its time. It has no colons, which some file systems refuse. */
export function datedName(time: Date): string {
  return `skerry-${time.toISOString().replaceAll(':', '')}`
}

/** Lists the folders under `parent` that are named like backups, oldest first. */
export async function datedFolders(parent: string): Promise<string[]> {
  const entries = await readdir(parent, { withFileTypes: true })
  return entries
    .flatMap((each) => (each.isDirectory() && NAME.test(each.name) ? each.name : []))
    .sort()
}

/** Removes the oldest dated backups under `parent`, and keeps `keep` of them, including the new backup `name`. */
export async function rotate(
  parent: string,
  { name, manifest, hasLoss }: { name: string; manifest: BackupManifest; hasLoss?: boolean },
  keep: number,
): Promise<Rotation> {
  const [own, spared]: [string[], string[]] = [[], []]
  for (const other of (await datedFolders(parent)).filter((each) => each !== name)) {
    const { node, epoch } = await manifestIn(join(parent, other))
    if (node === undefined) continue
    // A restore, an empty disk and a loss of data each begin a new epoch.
    ;(node === manifest.node && epoch === manifest.epoch ? own : spared).push(other)
  }
  const keptBecause = hasLoss ? 'the disk has lost records' : faultOf(manifest)
  if (keptBecause !== undefined) return { removed: [], spared, keptBecause }
  // Keep later backups, or two simultaneous runs would remove each other's backup.
  const older = own.filter((other) => other < name)
  const removed = older.slice(0, Math.max(0, older.length + 1 - keep))
  for (const old of removed) await remove(join(parent, old))
  return { removed, spared }
}

function faultOf({ damaged, faultyFiles, beganEmpty }: BackupManifest): string | undefined {
  if (beganEmpty) return 'the node began empty; see skerry status'
  return (damaged ?? faultyFiles) ? 'the new one lacks damaged records or files' : undefined
}

/** Reads a folder's manifest. The result is empty without one, as while another backup is being written. */
async function manifestIn(folder: string): Promise<Partial<BackupManifest>> {
  try {
    return { ...(JSON.parse(await readFile(join(folder, MANIFEST_FILE), 'utf8')) as object) }
  } catch {
    return {}
  }
}

/** Removes the manifest first, so that an interruption leaves nothing that looks complete. Other files stay. */
async function remove(folder: string): Promise<void> {
  for (const file of [MANIFEST_FILE, RECORDS_FILE, LOCK])
    await rm(join(folder, file), { force: true })
  await removeIfEmpty(folder)
}

export async function removeIfEmpty(folder: string): Promise<void> {
  await rmdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT', 'ENOTDIR'].includes(error.code!)) throw error
  })
}
