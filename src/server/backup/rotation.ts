import { readdir, readFile, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type AnyManifest, gapsIn, MANIFEST_FILE, RECORDS_FILES } from './backup.ts'
import { LOCK } from '../../store/sqlite/files.ts'

const NAME = /^skerry-\d{4}-\d\d-\d\dT\d{6}\.\d{3}Z$/

/** The result of removing old backups after a new backup. */
export interface Rotation {
  readonly removed: readonly string[]
  /** The backups of another node, or from before a restore. Only an operator removes these. */
  readonly spared: readonly string[]
  /** The backups with other recipients, or with none. Nobody may have the key of the new one, so these stay too. */
  readonly otherRecipients?: readonly string[]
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
  { name, manifest, hasLoss }: { name: string; manifest: AnyManifest; hasLoss?: boolean },
  keep: number,
): Promise<Rotation> {
  const [own, spared, otherRecipients]: [string[], string[], string[]] = [[], [], []]
  for (const other of (await datedFolders(parent)).filter((each) => each !== name)) {
    const found = await manifestIn(join(parent, other))
    if (found.node === undefined) continue
    // A restore, an empty disk and a loss of data each begin a new epoch.
    if (found.node !== manifest.node || found.epoch !== manifest.epoch) spared.push(other)
    else if (recipientsOf(found) !== recipientsOf(manifest)) otherRecipients.push(other)
    else own.push(other)
  }
  const listed = { spared, ...(otherRecipients.length > 0 && { otherRecipients }) }
  const keptBecause = hasLoss ? 'the disk has lost records' : faultOf(manifest)
  if (keptBecause !== undefined) return { removed: [], ...listed, keptBecause }
  // Keep later backups, or two simultaneous runs would remove each other's backup.
  const older = own.filter((other) => other < name)
  const removed = older.slice(0, Math.max(0, older.length + 1 - keep))
  for (const old of removed) await remove(join(parent, old))
  return { removed, ...listed }
}

function recipientsOf(manifest: Partial<AnyManifest>): string {
  return manifest.format === 3 ? String(manifest.recipients) : ''
}

function faultOf(manifest: AnyManifest): string | undefined {
  if (manifest.beganEmpty) return 'the node began empty; see skerry status'
  const { records, files } = gapsIn(manifest)
  return records + files > 0 ? 'the new one lacks damaged records or files' : undefined
}

/** Reads a folder's manifest. The result is empty without one, as while another backup is being written. */
async function manifestIn(folder: string): Promise<Partial<AnyManifest>> {
  try {
    return { ...(JSON.parse(await readFile(join(folder, MANIFEST_FILE), 'utf8')) as object) }
  } catch {
    return {}
  }
}

/** Removes the manifest first, so that an interruption leaves nothing that looks complete. Other files stay. */
async function remove(folder: string): Promise<void> {
  for (const file of [MANIFEST_FILE, ...RECORDS_FILES, LOCK])
    await rm(join(folder, file), { force: true })
  await removeIfEmpty(folder)
}

export async function removeIfEmpty(folder: string): Promise<void> {
  await rmdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT', 'ENOTDIR'].includes(error.code!)) throw error
  })
}
