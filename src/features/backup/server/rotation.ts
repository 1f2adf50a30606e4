import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import {
  type AnyManifest,
  describeGaps,
  gapsIn,
  MANIFEST_FILE,
  CONTENT_FILES,
  RECORDS_FILES,
} from '../../../server/backup/backup.ts'
import { removeIfEmpty } from '../../../runtime/empty-folder.ts'
import { LOCK } from '../../../store/sqlite/files.ts'

const NAME = /^skerry-\d{4}-\d\d-\d\dT\d{6}\.\d{3}Z$/

/** The result of removing old backups after a new backup. */
export interface Rotation {
  readonly removed: readonly string[]
  /** The backups of another node, or from before a restore. Only an operator removes these. */
  readonly spared: readonly string[]
  /** The backups with other recipients, or with none. Nobody may have the key of the new one, so these stay too. */
  readonly otherRecipients?: readonly string[]
  /** The backups with users, if the new one has none. These stay too. */
  readonly withUsers?: readonly string[]
  /** The reason why older backups stay, if the new one may lack something that they have. */
  readonly keptBecause?: string
}

/** Names the folder of a backup by its time. It has no colons, which some file systems refuse. */
export function datedName(time: Date): string {
  return `skerry-${time.toISOString().replaceAll(':', '')}`
}

/** The inverse of {@link datedName}, in milliseconds since the Unix epoch. */
export function timeOfName(name: string): number {
  return Date.parse(name.replace(/^skerry-(.+T\d\d)(\d\d)/, '$1:$2:'))
}

/** Lists the folders under `parent` that are named like backups, oldest first. */
export async function datedFolders(parent: string): Promise<string[]> {
  const entries = await readdir(parent, { withFileTypes: true }).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return []
      throw error
    },
  )
  return entries
    .flatMap((each) => (each.isDirectory() && NAME.test(each.name) ? each.name : []))
    .sort()
}

export interface DatedBackup {
  readonly name: string
  readonly manifest: AnyManifest
}

/** Lists the finished backups under `parent`, oldest first. */
export async function datedBackups(parent: string): Promise<DatedBackup[]> {
  const found: DatedBackup[] = []
  for (const name of await datedFolders(parent)) {
    const manifest = await manifestIn(join(parent, name))
    if (manifest.node !== undefined) found.push({ name, manifest: manifest as AnyManifest })
  }
  return found
}

/** Removes the oldest dated backups under `parent`, and keeps `keep` of them, including the new backup `name`. */
export async function rotate(
  parent: string,
  { name, manifest }: DatedBackup,
  keep: number,
): Promise<Rotation> {
  const own: DatedBackup[] = []
  const [spared, otherRecipients, withUsers]: [string[], string[], string[]] = [[], [], []]
  for (const backup of await datedBackups(parent)) {
    const { name: other, manifest: found } = backup
    if (other === name) continue
    // A restore, an empty disk and a loss of data each begin a new epoch.
    if (found.node !== manifest.node || found.epoch !== manifest.epoch) spared.push(other)
    else if (recipientsOf(found) !== recipientsOf(manifest)) otherRecipients.push(other)
    else if (found.users && !manifest.users) withUsers.push(other)
    else own.push(backup)
  }
  const listed = {
    spared,
    ...(otherRecipients.length > 0 && { otherRecipients }),
    ...(withUsers.length > 0 && { withUsers }),
  }
  const keptBecause = faultOf(manifest)
  // Lasting damage would otherwise fill the disk with backups that all lack the same.
  const replaceable = keptBecause ? own.filter((other) => lacksSame(other.manifest, manifest)) : own
  // Keep later backups, or two simultaneous runs would remove each other's backup.
  const older = replaceable.filter((other) => other.name < name)
  const newest = (all: DatedBackup[]) => all.toReversed().slice(0, keep - 1)
  // Count the complete backups apart, and those with users, so that none is displaced by one that lacks something.
  const complete = older.filter((each) => describeGaps(each.manifest) === undefined)
  const groups = [older, complete].flatMap((all) => [
    all,
    all.filter((each) => each.manifest.users),
  ])
  const kept = new Set(groups.flatMap(newest))
  const removed = older.filter((each) => !kept.has(each))
  for (const old of removed) await remove(join(parent, old.name), old.manifest)
  return {
    removed: removed.map((each) => each.name),
    ...listed,
    ...(keptBecause && { keptBecause }),
  }
}

/** False after a loss or an empty start, whose extent is unknown. An encrypted backup has only the number of its gaps. */
function lacksSame(older: AnyManifest, newer: AnyManifest): boolean {
  if (newer.loss !== undefined || newer.beganEmpty) return false
  const listGaps = (manifest: AnyManifest) =>
    manifest.format === 3 ? gapsIn(manifest) : [manifest.damaged, manifest.faultyFiles]
  return isDeepStrictEqual(listGaps(older), listGaps(newer))
}

export function recipientsOf(manifest: AnyManifest): string {
  return manifest.format === 3 ? String(manifest.recipients) : ''
}

/** Says why a backup can't replace older ones; undefined if it can. */
export function faultOf(manifest: AnyManifest): string | undefined {
  if (manifest.loss !== undefined) return 'the disk has lost records'
  if (manifest.beganEmpty) return 'the node started with an empty data directory; see skerry status'
  return describeGaps(manifest) && 'the new one lacks damaged records or files'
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
async function remove(folder: string, { users }: AnyManifest): Promise<void> {
  // A token file in a backup without users is the operator's own copy.
  for (const file of [MANIFEST_FILE, ...(users ? CONTENT_FILES : RECORDS_FILES), LOCK])
    await rm(join(folder, file), { force: true })
  await removeIfEmpty(folder)
}
