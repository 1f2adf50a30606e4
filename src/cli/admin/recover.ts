import { type Command, Option } from 'commander'
import { reasonIn } from '../../core/error-reasons.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { RECOVERY_OUTCOMES, type RecoveryReport } from '../../core/fleet/recovery.ts'
import { counted, countOf, listed } from '../../core/fleet/format.ts'
import { canAsk, confirm, YES_FLAG } from '../confirm.ts'
import { addRemoteFlags, Remote, type RemoteFlags } from '../remote.ts'
import { escapeLine, writeErr, writeOut } from '../output.ts'
import { type DeviceFlags, recoverFromDevices } from './recover-devices.ts'

const ROUTE = '/_skerry/recover'

interface RecoverFlags extends RemoteFlags, DeviceFlags {
  readonly from?: string
  readonly devices?: true
  readonly done?: true
  readonly acceptLoss?: true
  readonly resume?: true
  readonly force?: true
}

export function addRecover(program: Command): void {
  const done = new Option('--done', 'accept the data as it is, after began-empty or lacks-evicted')
  addRemoteFlags(program.command('recover'))
    .description(
      'after a restore, recover the entries that devices or a follower have kept; ask the restored node',
    )
    .addOption(
      new Option('--devices', 'recover from the devices of a node without peers').conflicts([
        'from',
        'done',
      ]),
    )
    .option('--from <node>', 'the follower, as skerry status names it')
    .option('--dry-run', 'list the changes, and write nothing')
    .option('--drop', "discard the kept versions instead, and keep the node's")
    .addOption(
      new Option(
        '--dismiss',
        'with --devices: discard only the copies that were listed as conflict or skipped',
      ).conflicts(['drop', 'overwrite', 'foreign', 'trust']),
    )
    .addOption(
      new Option(
        '--foreign',
        'with --devices: also take the copies that seem to be from another node',
      ).conflicts('drop'),
    )
    .addOption(
      new Option(
        '--overwrite',
        'with --devices: also take the copies in conflict, unless a later set has replaced them',
      ).conflicts('drop'),
    )
    .option(
      '--trust <user>',
      'with --devices: take copies that this user may not write; can be repeated',
      (user, users: string[] = []) => [...users, user],
    )
    .addOption(
      new Option('--wait', 'with --devices: wait for the absent devices').conflicts('drop'),
    )
    .option(...YES_FLAG)
    .addOption(done.conflicts(['from', 'dryRun', 'drop']))
    .option('--accept-loss', 'with --done: accept that missing evicted entries are lost')
    .addOption(
      new Option('--resume', 'run actions and transactions again after a loss').conflicts([
        'devices',
        'from',
        'done',
        'dryRun',
        'drop',
      ]),
    )
    .option(
      '--force',
      'with --resume: agree to go on without the lost calls, devices and peers that it lists',
    )
    .option('--json', 'print the JSON response of the node')
    .addHelpText('after', '\nExits with 1 if entries or files are left that need another step.')
    .action(recover)
}

async function recover(flags: RecoverFlags): Promise<void> {
  const { from, dryRun, drop, done, acceptLoss, json } = flags
  if (acceptLoss && !done)
    throw skerryError('OPTION_INVALID', '--accept-loss', true, 'it goes with --done')
  if (flags.force && !flags.resume)
    throw skerryError('OPTION_INVALID', '--force', true, 'it goes with --resume')
  if (flags.devices) return recoverFromDevices(flags, (fields) => post(flags, fields))
  for (const name of ['overwrite', 'dismiss', 'foreign', 'trust', 'wait'] as const)
    if (flags[name])
      throw skerryError('OPTION_INVALID', `--${name}`, flags[name], 'it goes with --devices')
  if (flags.resume) return resumeActions(flags)
  if (from === undefined && !done)
    throw skerryError(
      'REQUEST_INVALID',
      'give --devices, --from NODE, --done or --resume; skerry status says which',
    )
  const text = await post(flags, { from, dryRun, drop: drop ?? acceptLoss, done })
  if (done) {
    const { wasReported, sampled } = JSON.parse(text) as {
      wasReported: boolean
      sampled?: string[]
    }
    if (sampled)
      writeErr(
        `The last entries evicted by ${listed(sampled)} are back, but earlier ones can't be checked. They are missing if an export was partial, or a backup too old. Keep your backups and data directories until you have compared the counts.\n`,
      )
    const said = wasReported
      ? 'The data is accepted as it is. The node no longer reports a loss.'
      : 'The node reports neither that it began empty nor that it lacks evicted entries, so nothing has changed.'
    return void writeOut(`${json ? text : said}\n`, json)
  }
  const report = JSON.parse(text) as RecoveryReport
  const steps = stepsLeft(report)
  const lines = json ? [text] : [...pathLines(report), summaryOf(report, dryRun), ...steps]
  writeOut(`${lines.join('\n')}\n`, json)
  if (steps.length > 0 && !dryRun) process.exitCode = 1
}

async function resumeActions(flags: RecoverFlags): Promise<void> {
  const text = await post(flags, { resume: true, force: flags.force }).catch(
    async (error: unknown) => {
      const isMissing = error instanceof SkerryError && reasonIn(error) === 'work-missing'
      if (!isMissing || !canAsk({})) throw error
      writeErr(`${escapeLine(error.message)}.\n`)
      await confirm('Resume without them? That is final.')
      return post(flags, { resume: true, force: true })
    },
  )
  const { wasPaused, dueTasks } = JSON.parse(text) as { wasPaused: boolean; dueTasks?: number }
  const tasks = dueTasks ? ` ${counted(dueTasks, 'scheduled task')} will run now.` : ''
  const said = wasPaused
    ? `Actions and transactions run again. Connected devices send their waiting calls within two minutes.${tasks}`
    : 'Actions and transactions are not paused, and the node reports no more lost calls.'
  writeOut(`${flags.json ? text : said}\n`, flags.json)
}

async function post(flags: RecoverFlags, fields: object): Promise<string> {
  const remote = new Remote(flags)
  try {
    return await remote.text('POST', ROUTE, { body: JSON.stringify(fields), unhurried: true })
  } catch (error) {
    if (!(error instanceof SkerryError) || error.code !== 'SKERRY_LINK_CLOSED') throw error
    const message = `${error.message}. What was done so far stays; run the command again`
    throw new SkerryError(error.code, error.status, message)
  }
}

function totalOf({ counts }: RecoveryReport): number {
  return RECOVERY_OUTCOMES.reduce((sum, outcome) => sum + counts[outcome], 0)
}

function pathLines(report: RecoveryReport): string[] {
  const { changes, missingFiles, resetCounters } = report
  const unlisted = totalOf(report) - changes.length
  return [
    ...changes.map(({ path, outcome }) => `${outcome}\t${path}`),
    ...(unlisted > 0 ? [`and ${countOf(unlisted)} more`] : []),
    ...missingFiles.map((path) => `no file\t${path}`),
    ...resetCounters.map((path) => `recount\t${path}`),
  ]
}

function summaryOf(report: RecoveryReport, isDryRun = false): string {
  const { from, keys, counts } = report
  if (keys.length === 0)
    return `${from} pulls no patterns from this node, so there is nothing to recover.`
  if (totalOf(report) === 0)
    return `${from} has no entries of ${listed(keys)} that are ahead of this node.`
  const found = RECOVERY_OUTCOMES.filter((outcome) => counts[outcome] > 0)
  const parts = found.map((outcome) => `${countOf(counts[outcome])} ${outcome}`).join(', ')
  return isDryRun ? `Nothing was written. Without --dry-run: ${parts}.` : `From ${from}: ${parts}.`
}

function stepsLeft({
  from,
  counts: { withheld, skipped },
  missingFiles,
  resetCounters,
}: RecoveryReport): string[] {
  const entries = (count: number) => counted(count, 'entry', 'entries')
  const steps = [
    withheld > 0 &&
      `This node may have deleted ${entries(withheld)} on purpose. Decide with: skerry withheld --from ${from}`,
    skipped > 0 &&
      `${from} wrote ${entries(skipped)} itself. Export what you need there and import it here; then discard the rest with --drop.`,
    missingFiles.length > 0 &&
      `Files of ${entries(missingFiles.length)} are not at ${from}. Run skerry recover --from with other nodes to look for them, or put them again.`,
    resetCounters.length > 0 &&
      `The drop sets the counters of ${entries(resetCounters.length)} as a stocktake does: earlier additions that are still on their way, as from offline devices, won't count. Check these numbers afterwards.`,
  ]
  return steps.filter((step) => step !== false)
}
