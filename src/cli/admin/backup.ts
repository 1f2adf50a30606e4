import type { Command } from 'commander'
import { dirname, join, resolve } from 'node:path'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { naming } from '../../core/errors/excerpt.ts'
import { counted } from '../../core/fleet/format.ts'
import { CONFIRM_HEADER } from '../../core/headers.ts'
import type { AnyManifest, BackupEncryption } from '../../server/backup/backup.ts'
import { count, writeErr, writeOut } from '../output.ts'
import { Progress } from '../progress.ts'
import {
  addRemoteFlags,
  millisecondsOf as wholeNumberOf,
  Remote,
  type RemoteFlags,
  withQuery,
} from '../remote.ts'

interface AnswerFlags {
  readonly json?: true
}

interface BackupFlags extends RemoteFlags, AnswerFlags {
  readonly data?: string
  readonly for?: string
  readonly keep?: number
  readonly encryptTo?: readonly string[]
}

interface RestoreFlags extends AnswerFlags {
  readonly data: string
  readonly identity?: string
}

const JSON_FLAG = ['--json', 'answer in JSON on a terminal too'] as const

const LACKS =
  'A backup has no token file, secrets, certificates or configuration. Keep copies of these apart from it.'

const OLD_FOLLOWERS =
  'Nodes of version 0.3.0 that pull from it are rolled back to this backup once it starts. If you have such nodes, run skerry export --key at one of them now, and import that here afterwards.'

export function addBackup(program: Command): void {
  addRemoteFlags(program.command('backup'))
    .description('take a backup of a node, while it serves')
    .argument('<dir>', 'where to; must be empty or not there, except with --keep')
    .option(
      '--keep <n>',
      'write a dated folder under <dir>, and keep only the newest n',
      wholeNumberOf,
    )
    .option(
      '--encrypt-to <recipient>',
      'encrypt it to this public key of age; repeat for more',
      (recipient, before: string[] | undefined) => [...(before ?? []), recipient],
    )
    .option('--data <dir>', "the node's data directory, if it may not be running")
    .option(
      '--for <version>',
      'with --data: a backup that version 0.1.0 can restore, to go back to it',
    )
    .option(...JSON_FLAG)
    .addHelpText('after', `\n${LACKS}`)
    .action(backup)
  program
    .command('restore')
    .description('restore a backup into a new data directory; its peers then send what is newer')
    .argument('<dir>', 'the backup')
    .option('--data <dir>', 'where to; must be empty or not there', 'skerry-data')
    .option('--identity <file>', 'the secret key of an encrypted backup, from age-keygen')
    .option(...JSON_FLAG)
    .action(restore)
}

async function backup(target: string, flags: BackupFlags): Promise<void> {
  const { keep } = flags
  if (keep !== undefined && flags.for !== undefined) {
    const why = 'such a backup has no files, so it must not replace others; leave out --keep'
    throw skerryError('OPTION_INVALID', 'for', flags.for, why)
  }
  const encryption = await encryptionOf(flags)
  const { gapsIn } = await import('../../server/backup/backup.ts')
  const { datedName, removeIfEmpty, rotate } = await import('../../server/backup/rotation.ts')
  const name = datedName(new Date())
  const dir = keep === undefined ? target : join(target, name)
  const progress = new Progress('records copied so far', undefined)
  // The epoch ends only when the node next starts, so the manifest does not show a loss at a stopped one.
  let hasLoss = false
  const lost = (why: string) => {
    hasLoss = true
    writeErr(`records are missing that the disk has lost: ${why}\n`)
  }
  const write = () =>
    take(dir, { ...flags, encryption }, (records) => progress.reach(records), lost)
  const manifest = await (keep === undefined ? write() : writeDated(dir, write))
    .finally(() => progress.end())
    .catch(async (error: unknown) => {
      if (keep !== undefined) await removeIfEmpty(dir)
      throw error
    })
  const rotation =
    keep === undefined
      ? undefined
      : await rotate(target, { name, manifest, hasLoss }, keep).catch((error: unknown) => {
          const why = `the new backup in ${dir} is complete, but older ones stay: ${messageOf(error)}`
          throw skerryError('FILE_FAILED', target, why)
        })
  const { removed = [], spared = [], otherRecipients = [], keptBecause } = rotation ?? {}
  answer(flags, { event: 'backup', dir, ...manifest, ...rotation }, [
    `Backed up ${contentsOf(manifest)} to ${dir}.`,
    ...(removed.length > 0 ? [`Removed ${counted(removed.length, 'older backup')}.`] : []),
    LACKS,
    `To restore it: skerry restore ${shellWord(dir)} --data NEW_DIRECTORY${encryption && !encryption.warning ? ' --identity KEY_FILE' : ''}`,
  ])
  if (encryption?.warning) writeErr(`${encryption.warning}.\n`)
  if (keptBecause) writeErr(`No older backup was removed, since ${keptBecause}.\n`)
  if (spared.length > 0) {
    const those = `${count(spared.length, 'backup is', 'backups are')} of another node or from before a restore`
    writeErr(`${those}, up to ${spared.at(-1)}. Remove those by hand, once you don't need them.\n`)
  }
  if (otherRecipients.length > 0) {
    writeErr(
      `These backups have other recipients, or none: ${naming(otherRecipients)}. Remove them by hand, once you have restored a newer one.\n`,
    )
  }
  const gaps = gapsIn(manifest)
  const listing = encryption ? 'skerry check' : `the manifest in ${dir}`
  if (gaps.files > 0) {
    const files = count(gaps.files, 'file is', 'files are')
    writeErr(`${files} missing or damaged; ${listing} lists which. Keep older backups\n`)
  }
  if (gaps.records > 0) {
    const missing = count(gaps.records, 'damaged record is', 'damaged records are')
    writeErr(`${missing} missing; ${listing} lists what is\n`)
  }
}

async function encryptionOf(flags: BackupFlags): Promise<BackupEncryption | undefined> {
  if (flags.encryptTo === undefined) return undefined
  if (flags.for !== undefined) {
    const why = 'that version restores no encrypted backup; leave out --encrypt-to'
    throw skerryError('OPTION_INVALID', 'for', flags.for, why)
  }
  return (await import('../../server/backup/age.ts')).encryptionTo(flags.encryptTo)
}

/** Writes the folder of a run with `--keep`. Cleans up after interrupted runs first, since it may need their space. */
async function writeDated(dir: string, write: () => Promise<AnyManifest>): Promise<AnyManifest> {
  const { removeInterrupted, whileLocked } =
    await import('../../server/backup/unfinished-backups.ts')
  try {
    const unfinished = await removeInterrupted(dirname(dir))
    if (unfinished.length > 0)
      writeErr(
        `These folders hold no finished backup, but may be in use or have other files: ${naming(unfinished)}. Remove by hand those that stay after tomorrow's run.\n`,
      )
    return await whileLocked(dir, write)
  } catch (error) {
    if (error instanceof SkerryError) throw error
    throw skerryErrorFrom(error, 'BACKUP_FAILED', dir, messageOf(error))
  }
}

/** Takes a backup from the data directory if that is not in use, otherwise through the running node. */
async function take(
  dir: string,
  flags: BackupFlags & { readonly encryption: BackupEncryption | undefined },
  reached: (records: number) => void,
  lost: (why: string) => void,
) {
  const { data, for: version, encryption } = flags
  const { restingBackup, writeBackup, writeEncryptedBackup } =
    await import('../../server/backup/backup.ts')
  const write = (bytes: AsyncIterable<Uint8Array>): Promise<AnyManifest> =>
    encryption
      ? writeEncryptedBackup(dir, bytes, reached, encryption)
      : writeBackup(dir, bytes, reached)
  if (version !== undefined) {
    const why = 'the only one is 0.1.0, and it needs --data with the directory of a stopped node'
    if (version !== '0.1.0' || data === undefined) {
      throw skerryError('OPTION_INVALID', 'for', version, why)
    }
    return write(restingBackup(data, lost, version))
  }
  if (data !== undefined) {
    try {
      return await write(restingBackup(data, lost))
    } catch (error) {
      if (!(error instanceof SkerryError) || error.code !== 'SKERRY_DATA_DIR_IN_USE') throw error
    }
  }
  const remote = new Remote(flags)
  const target = withQuery('/_skerry/backup', { data: data && resolve(data) })
  const stream = await remote.ask('GET', target, { unhurried: true })
  const manifest = await write(stream.pieces())
  if (stream.headers[CONFIRM_HEADER] !== undefined) {
    await remote.text('POST', '/_skerry/backup').catch((error: unknown) => {
      writeErr(`The backup is stored, but the dashboard may not show it: ${messageOf(error)}\n`)
    })
  }
  return manifest
}

async function restore(dir: string, flags: RestoreFlags): Promise<void> {
  const { data } = flags
  const { readManifest, restoreNode } = await import('../../assembly/restore.ts')
  const progress = new Progress('records restored', (await readManifest(dir)).records)
  const { manifest, hasFollowers } = await restoreNode(
    dir,
    data,
    (records) => progress.reach(records),
    flags.identity,
  ).finally(() => progress.end())
  const { gapsIn } = await import('../../server/backup/backup.ts')
  const { records, files } = gapsIn(manifest)
  const lacking = records + files
  const listing = manifest.format === 3 ? '' : `; backup.json in ${dir} lists which`
  const gaps = `The backup lacks ${counted(lacking, 'record or file', 'records or files')}${listing}.`
  answer(flags, { event: 'restored', data, ...manifest }, [
    `Restored ${contentsOf(manifest)} to ${data}, as of ${new Date(manifest.taken).toLocaleString()}.`,
    ...(lacking > 0 ? [gaps] : []),
    OLD_FOLLOWERS,
    'If the token file is an older copy too, first repeat the changes of users and roles since.',
    `Start the node with its usual options and --data ${shellWord(data)}. Then do what skerry status says.`,
    'Never run its old data directory beside it: both would claim to be the same node.',
  ])
  // Over ssh or in a container, an operator often has no terminal.
  if (isForTerminal(flags)) return
  if (lacking > 0) writeErr(`${gaps}\n`)
  if (hasFollowers) writeErr(`${OLD_FOLLOWERS}\n`)
}

function isForTerminal({ json }: AnswerFlags): boolean {
  return process.stdout.isTTY && json !== true
}

/** Prints sentences for a terminal, or one line of JSON for a script. */
function answer(flags: AnswerFlags, facts: object, words: readonly string[]): void {
  writeOut(
    `${isForTerminal(flags) ? words.join('\n') : JSON.stringify(facts)}\n`,
    !isForTerminal(flags),
  )
}

function contentsOf({ records, node }: AnyManifest): string {
  return `${counted(records, 'record')} of node '${node}'`
}

/** Quotes a path if a shell would split or expand it. */
function shellWord(path: string): string {
  return /^[\w./:@-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`
}
