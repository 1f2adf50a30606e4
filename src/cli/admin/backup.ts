import type { Command } from 'commander'
import { resolve } from 'node:path'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { count } from '../output.ts'
import { Progress } from '../progress.ts'
import { addRemoteFlags, Remote, type RemoteFlags, withQuery } from '../remote.ts'

interface BackupFlags extends RemoteFlags {
  readonly data?: string
  readonly for?: string
}

interface RestoreFlags {
  readonly data: string
}

export function addBackup(program: Command): void {
  addRemoteFlags(program.command('backup'))
    .description('take a backup of a node, while it serves')
    .argument('<dir>', 'where to; must be empty or not there')
    .option('--data <dir>', "the node's data directory, if it may not be running")
    .option(
      '--for <version>',
      'with --data: a backup that version 0.1.0 can restore, to go back to it',
    )
    .action(backup)
  program
    .command('restore')
    .description('make a data directory from a backup; the node takes a new epoch')
    .argument('<dir>', 'the backup')
    .option('--data <dir>', 'where to; must be empty or not there', 'skerry-data')
    .action(restore)
}

async function backup(dir: string, flags: BackupFlags): Promise<void> {
  const progress = new Progress('records', undefined)
  const manifest = await take(dir, flags, (records) => progress.reach(records)).finally(() =>
    progress.end(),
  )
  process.stdout.write(`${JSON.stringify({ event: 'backup', dir, ...manifest })}\n`)
  const { damaged = [], faultyFiles = [] } = manifest
  if (faultyFiles.length > 0) {
    const files = count(faultyFiles.length, 'file is', 'files are')
    process.stderr.write(
      `${files} missing or damaged; the manifest in ${dir} lists which. Keep older backups\n`,
    )
  }
  if (damaged.length > 0) {
    const missing = count(damaged.length, 'damaged record is', 'damaged records are')
    process.stderr.write(`${missing} missing; the manifest in ${dir} lists what is\n`)
  }
}

/** Takes a backup from the data directory if that is not in use, otherwise through the running node. */
async function take(dir: string, flags: BackupFlags, reached: (records: number) => void) {
  const { data, for: version } = flags
  const { restingBackup, writeBackup } = await import('../../server/backup/backup.ts')
  if (version !== undefined) {
    const why = 'the only one is 0.1.0, and it needs --data with the directory of a stopped node'
    if (version !== '0.1.0' || data === undefined) {
      throw skerryError('OPTION_INVALID', 'for', version, why)
    }
    return writeBackup(dir, restingBackup(data, reportLoss, version), reached)
  }
  if (data !== undefined) {
    try {
      return await writeBackup(dir, restingBackup(data, reportLoss), reached)
    } catch (error) {
      if (!(error instanceof SkerryError) || error.code !== 'SKERRY_DATA_DIR_IN_USE') throw error
    }
  }
  const remote = new Remote(flags)
  const target = withQuery('/_skerry/backup', { data: data && resolve(data) })
  const answer = await remote.ask('GET', target, { unhurried: true })
  return writeBackup(dir, answer.pieces(), reached)
}

/** Warns that the disk has lost records, so the backup lacks them too. */
function reportLoss(why: string): void {
  process.stderr.write(`records are missing that the disk has lost: ${why}\n`)
}

async function restore(dir: string, { data }: RestoreFlags): Promise<void> {
  const { restoreBackup } = await import('../../assembly/restore.ts')
  const progress = new Progress('records', undefined)
  const manifest = await restoreBackup(dir, data, (records) => progress.reach(records)).finally(
    () => progress.end(),
  )
  process.stdout.write(`${JSON.stringify({ event: 'restored', data, ...manifest })}\n`)
}
