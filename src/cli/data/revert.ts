import type { Command } from 'commander'
import { naming } from '../../core/errors/excerpt.ts'
import { counted } from '../../core/fleet/format.ts'
import { assertKey } from '../../core/path.ts'
import type { RevertedPath, RevertPage, UnseenPeers } from '../../core/revert-report.ts'
import { canAsk, confirm, YES_FLAG } from '../confirm.ts'
import { endAt, pastTimeAt } from '../moment.ts'
import { escapeLine, print, writeErr } from '../output.ts'
import { addRemoteFlags, plainPath, Remote, type RemoteFlags } from '../remote.ts'
import { warnOfUserId } from './user-id.ts'

interface RevertFlags extends RemoteFlags {
  readonly since: string
  readonly until?: string
  readonly by?: string
  readonly dryRun?: true
  readonly yes?: true
  readonly json?: true
}

interface Period {
  readonly key: string
  readonly since: string
  readonly until: string | undefined
  readonly by: string | undefined
}

interface Report extends Omit<RevertPage, 'next'>, UnseenPeers {
  readonly until: string
  readonly userId?: string | undefined
}

const NOTHING_FOUND =
  "No write matches. Compare the glob, the times and any --by with 'skerry history --since'."

const WAY_BACK =
  "A revert is never reverted. To get the earlier versions back, find the paths with 'skerry history GLOB --since TIME', list the versions with 'skerry history PATH', and run 'skerry history PATH --restore VERSION' with the one before the revert."

const CAVEATS: Readonly<Record<RevertedPath['caveats'][number], string>> = {
  'no-earlier-version':
    'the history lacks the version before the change, or began too late to show that there was none; revert at a node that has the history, such as the leader, or use a backup',
  'other-revert':
    "this revert can't be combined with an earlier one, so a wrong value may remain; check 'skerry history PATH', and --restore the right version",
  'several-nodes':
    "reverts at different nodes don't add up, and one can bring back the mistake of another; check the entry, and revert all its mistakes at one node",
  'history-gap':
    "this node was restored, so the values are those of the backup, and may be outdated; compare with 'skerry history' at another node, best before you revert",
  'author-unknown': 'the history does not say who replaced the entry; try without --by',
  'similar-author':
    "a write was not reverted because its author is spelled differently from --by; 'skerry history' shows the spelling",
  'created-elsewhere':
    'another node or a device created it, so it is assumed to be intended; if it is a mistake, use --by or revert it there',
  'created-and-edited': 'it was created in this period and edited since; delete it if it is wrong',
  'created-and-deleted':
    'it was created and deleted in this period; to bring it back, give a --since between its creation and its delete',
  'written-again': 'a later write has replaced the change, and stays; check that it is right',
  'made-elsewhere':
    'another node made the change, and its edits just before may be missing here; its own history is exact',
  'offline-edit-lost': 'an earlier edit of a device or peer lost to the change; see skerry history',
  'stamped-now':
    'the delete is too old to revert at its original timestamp, so edits from elsewhere are lost',
}

export function addRevert(program: Command): void {
  addRemoteFlags(program.command('revert'))
    .description('undo the writes and deletes of a period, and keep all later work')
    .argument('<glob>', 'such as prices/*, or one path; the node must keep its history', plainPath)
    .requiredOption('--since <time>', 'when the mistake began, as 2h or 2026-01-31T10:00')
    .option('--until <time>', 'when it ended; by default now')
    .option('--by <name>', 'only the writes of this user id or token name; case matters')
    .option('--dry-run', 'list the changes, and write nothing')
    .option(...YES_FLAG)
    .option('--json', 'print the report as JSON')
    .addHelpText(
      'after',
      '\nAdditions to counters are never reverted. Exits with 1 if a change could not be reverted, a value may be wrong, or no change was found.',
    )
    .action(revert)
}

async function revert(key: string, flags: RevertFlags): Promise<void> {
  const { dryRun, json, by } = flags
  assertKey(key)
  const remote = new Remote(flags)
  const since = new Date(pastTimeAt('--since', flags.since)).toISOString()
  let period: Period = { key, since, until: flags.until && untilOf(flags.until), by }
  if (!dryRun && canAsk(flags)) {
    const preview = await run(remote, period, true)
    period = { ...period, until: preview.until }
    if (preview.paths.some(isWritten)) {
      writeErr(`${linesOf(preview, true).join('\n')}\n`)
      if (preview.userId !== undefined) warnOfUserId(by!, preview.userId)
      warnOfUnseen(preview, since)
      await confirm('Revert these changes?')
    }
  }
  const report = await run(remote, period, dryRun === true)
  for (const line of json ? [JSON.stringify(report)] : linesOf(report, dryRun === true))
    await print(line, json)
  if (report.evicted.length > 0)
    writeErr(
      `This node may have evicted entries of ${naming(report.evicted)} that changed in that period. Revert those at its leader.\n`,
    )
  if (report.tasks)
    writeErr(
      `The scheduled tasks ${naming(report.tasks)} are not reverted. Delete those that must not run.\n`,
    )
  warnOfUnseen(report, since)
  const isPartial = report.evicted.length + report.unrecovered.length > 0
  const isEmpty = report.paths.length + report.alreadyReverted === 0
  if (report.userId !== undefined) warnOfUserId(by!, report.userId)
  else if (isEmpty && !report.onlyReverts) writeErr(`${NOTHING_FOUND}\n`)
  if (report.onlyReverts)
    writeErr(
      `At ${counted(report.onlyReverts, 'path')}, the period holds only a revert. ${WAY_BACK}\n`,
    )
  if (isEmpty || report.paths.some(hasFailed) || isMisspelled(report) || isPartial)
    process.exitCode = 1
}

/** Warns of writes that the revert may have missed. Prints a fixed period, so that a rerun reverts no later work. */
function warnOfUnseen({ unrecovered, unconfirmed, until }: Report, since: string): void {
  const again = `revert again with --since ${since} --until ${new Date(until).toISOString()}`
  if (unrecovered.length > 0)
    writeErr(
      `This node may have lost writes in a restore, so a part of the mistake may remain at ${naming(unrecovered)}. Do what 'skerry status' says, and then ${again}\n`,
    )
  if (unconfirmed.length > 0)
    writeErr(
      `The revert can't see writes that are only at or behind ${naming(unconfirmed)}, which this server does not know to be in sync. If these entries were changed there, or a node was restored from a snapshot or backup, wait until 'skerry status' says "in step", and then ${again}\n`,
    )
}

/** A time includes its whole millisecond, since `skerry history` prints no finer one. A date includes its whole day. */
function untilOf(text: string): string {
  const isDate = /^\d{4}-\d\d-\d\d$/.test(text)
  const last = isDate ? BigInt(endAt('--until', text)!) / 1_000_000n : pastTimeAt('--until', text)
  return new Date(Number(last)).toISOString().replace('Z', '999999Z')
}

async function run(remote: Remote, period: Period, isDryRun: boolean): Promise<Report> {
  const paths: RevertedPath[] = []
  let first: UnseenPeers | undefined
  let [alreadyReverted, onlyReverts] = [0, 0]
  let page: (RevertPage & Report) | undefined
  do {
    const body = JSON.stringify({
      ...period,
      until: page?.until ?? period.until,
      after: page?.next,
    })
    const target = `/_skerry/revert${isDryRun ? '?dryRun=true' : ''}`
    const text = await remote.text('POST', target, { body, unhurried: true }).catch((error) => {
      // A second run lists only the doubtful ones among these paths.
      if (!isDryRun && paths.length > 0)
        writeErr(`${linesOf({ paths }, false).join('\n')}\nRun it again for the rest.\n`)
      throw error
    })
    page = JSON.parse(text) as RevertPage & Report
    paths.push(...page.paths)
    first ??= page
    alreadyReverted += page.alreadyReverted
    onlyReverts += page.onlyReverts
  } while (page.next !== undefined)
  const { evicted, tasks, until, userId } = page
  const { unrecovered, unconfirmed } = first
  const peers = { unrecovered, unconfirmed }
  return { paths, alreadyReverted, onlyReverts, evicted, tasks, ...peers, until, userId }
}

function isWritten({ outcome }: RevertedPath): boolean {
  return outcome !== 'left' && outcome !== 'refused'
}

/** True if the path makes the command exit with 1. */
export function hasFailed({ outcome, caveats, uncertain, offlinePeers }: RevertedPath): boolean {
  const isUnknown = caveats.some((caveat) =>
    [
      'no-earlier-version',
      'history-gap',
      'author-unknown',
      'other-revert',
      'several-nodes',
      'offline-edit-lost',
    ].includes(caveat),
  )
  return outcome === 'refused' || isUnknown || uncertain.length > 0 || offlinePeers !== undefined
}

/** True if --by has selected nothing, and another spelling would have. */
function isMisspelled({ paths, alreadyReverted }: Report): boolean {
  if (alreadyReverted > 0 || paths.some(isWritten)) return false
  return paths.some(({ caveats }) => caveats.includes('similar-author'))
}

function linesOf({ paths }: Pick<Report, 'paths'>, isDryRun: boolean): string[] {
  if (paths.length === 0) return ['No change of that period is left to revert.']
  const groups = (['restored', 'undeleted', 'deleted', 'left', 'refused'] as const)
    .map((outcome) => paths.filter((each) => each.outcome === outcome))
    .filter((group) => group.length > 0)
  const totals = groups.map((group) => `${group.length} ${group[0]!.outcome}`).join(', ')
  return [
    ...groups.flatMap((group) => [...group.flatMap(pathLines), '']),
    isDryRun ? `Nothing was written yet. The revert would give: ${totals}.` : `${totals}.`,
    ...warningsOf(paths),
  ].map((line) => line.split('\t').map(escapeLine).join('\t'))
}

function pathLines(report: RevertedPath): string[] {
  const { path, outcome, fields, uncertain, caveats, offlinePeers, error } = report
  const notes = [
    ...(error === undefined ? [] : [error]),
    ...caveats.map((caveat) => CAVEATS[caveat]),
    ...uncertain.map(
      (name) => `additions to the counter ${name} were concurrent with the change; check its value`,
    ),
  ]
  if (offlinePeers)
    notes.push(
      `an earlier edit, addition or revert at or behind ${offlinePeers.join(', ')} may be missing, since that link may have been down or behind; compare with 'skerry history PATH' there, and correct the entry once it is in sync`,
    )
  const line = [outcome, path, ...(fields.length > 0 ? [naming(fields)] : [])].join('\t')
  return [line, ...notes.map((note) => `\t${note}`)]
}

function warningsOf(paths: readonly RevertedPath[]): string[] {
  const numbers = [...new Set(paths.flatMap((each) => each.numbers))]
  const deleted = paths.filter(({ outcome }) => outcome === 'deleted').length
  const isRestored = paths.some(({ outcome }) => outcome === 'restored' || outcome === 'undeleted')
  return [
    isRestored &&
      'Edits that a disconnected or lagging node or device made before the mistake may stay overwritten.',
    numbers.length > 0 &&
      `Additions that a disconnected or lagging node or device made before the mistake may be lost. Check the counters among these numbers: ${naming(numbers)}.`,
    deleted > 0 &&
      `Edits of the ${counted(deleted, 'deleted entry', 'deleted entries')} that have not reached this node yet are lost.`,
  ].filter((line) => line !== false)
}
