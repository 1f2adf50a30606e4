import type { Command } from 'commander'
import { nsToMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { naming } from '../../core/errors/excerpt.ts'
import { counted } from '../../core/fleet/format.ts'
import { jsonElements, jsonMembers } from '../../core/json.ts'
import { type ChangesFlags, printChanges } from './changes.ts'
import { canAsk, confirm, YES_FLAG } from '../confirm.ts'
import { escapeLine, print, printData, writeErr } from '../output.ts'
import {
  addRemoteFlags,
  plainPath,
  Remote,
  type RemoteFlags,
  targetOf,
  withQuery,
} from '../remote.ts'
import { table } from '../table.ts'

interface HistoryFlags extends RemoteFlags, ChangesFlags {
  readonly before?: string
  readonly undo?: string
  readonly restore?: string
  readonly yes?: true
  readonly clear?: true
}

const SHOWN_CHARACTERS = 60

const ADVICE =
  'A restore drops the additions since that version; --undo takes back one change and keeps them.'

const UNDO_ADVICE =
  'A counter that is set loses the additions that have not reached this node yet; use skerry revert to keep them.'

/** Pairs of a flag and the flags that it can't be combined with. */
const CONFLICTS = [
  ['undo', ['clear', 'restore', 'before', 'limit', 'origin', 'by', 'since']],
  ['clear', ['restore', 'before', 'limit', 'origin', 'by', 'since']],
  ['restore', ['before', 'limit', 'origin', 'by', 'since']],
  ['before', ['origin', 'by', 'since']],
] as const

export function addHistory(program: Command): void {
  addRemoteFlags(program.command('history'))
    .description(
      'show the earlier versions of a path, newest first; undo a change, or write a version again',
    )
    .argument(
      '[path]',
      'such as docs/plan; a glob or none with --origin, --by or --since',
      plainPath,
    )
    .option('--origin <node>', 'what this node and its clients wrote, of whatever path')
    .option('--by <name>', 'the writes of this user id or token name, at any path')
    .option('--since <time>', 'what was written since, as 24h, 7d or 2026-01-31')
    .option('--deleted', 'with --since: only the deletes of entries that are still deleted')
    .option('--limit <n>', 'at most so many versions; by default 100')
    .option('--before <place>', 'continue after a page of results')
    .option('--undo <version>', 'undo just the change that made this version')
    .option('--restore <version>', 'write all data of this version again, its counters too')
    .option(...YES_FLAG)
    .option('--clear', 'delete the earlier versions of the path, or of all that a glob matches')
    .option('--json', 'print the JSON response of the node')
    .addHelpText(
      'after',
      '\nWith --origin, --by or --since, a line has path, version, kind, when and by whom it was written, and data.',
    )
    .action(history)
}

async function history(path: string | undefined, flags: HistoryFlags): Promise<void> {
  for (const [flag, others] of CONFLICTS) {
    const other = others.find((name) => flags[name] !== undefined)
    if (flags[flag] === undefined || other === undefined) continue
    throw skerryError('OPTION_INVALID', `--${flag}`, flags[flag], `it does not go with --${other}`)
  }
  if (flags.deleted && flags.since === undefined)
    throw skerryError('OPTION_INVALID', '--deleted', true, 'it goes with --since')
  const remote = new Remote(flags)
  if ((flags.origin ?? flags.by ?? flags.since) !== undefined) {
    return printChanges(remote, path, flags, versionRow)
  }
  if (path === undefined) {
    throw skerryError('OPTION_INVALID', 'path', '', 'name one, or give --origin, --by or --since')
  }
  await historyOfPath(path, flags, remote)
}

async function historyOfPath(path: string, flags: HistoryFlags, remote: Remote): Promise<void> {
  const { limit, before, undo, restore, clear, json } = flags
  const target = `/_skerry/history${targetOf(path)}`
  if ((undo ?? restore) !== undefined) {
    const asked = { body: JSON.stringify({ undo, restore }) }
    const isAsked = restore !== undefined && canAsk(flags)
    const preview = isAsked ? await remote.text('POST', `${target}?dryRun=true`, asked) : '{}'
    if (countsIn(preview))
      await confirm(`This sets back ${countsIn(preview)}. ${ADVICE} Restore all the same?`)
    const answer = await remote.text('POST', target, asked)
    if (countsIn(answer) && !countsIn(preview))
      writeErr(`This has set back ${countsIn(answer)}. ${ADVICE}\n`)
    const { numbers } = JSON.parse(answer) as { numbers?: string[] }
    if (numbers) writeErr(`This has set ${namesOf(numbers)}. ${UNDO_ADVICE}\n`)
    return print(json === true ? answer : path, json)
  }
  if (clear === true) {
    const answer = await remote.text('DELETE', target)
    const { cleared } = JSON.parse(answer) as { cleared: number }
    return print(
      json === true ? answer : `${counted(cleared, 'history', 'histories')} cleared.`,
      json,
    )
  }
  const answer = await remote.text('GET', withQuery(target, { limit, before }))
  const { next, pastHidden } = JSON.parse(answer) as { next?: number; pastHidden?: true }
  // The current version alone would read as an entry that nobody has changed.
  if (pastHidden) throw skerryError('HISTORY_FORBIDDEN', path)
  if (json === true) return printData(answer)
  const versions = jsonElements(jsonMembers(answer).get('versions')!)
  const rows = versions.flatMap((text, at) => [
    versionRow(text),
    ...fieldRows(text, versions[at + 1]),
  ])
  if (rows.length === 0) {
    writeErr(`Nothing is known of '${path}'.\n`)
    return
  }
  await print(table([['version', 'kind', 'written', 'by', 'data'], ...rows]).join('\n'))
  if (next !== undefined) await print(`There is more: --before ${next}`)
  const additions = jsonElements(jsonMembers(answer).get('additions') ?? '[]').map(additionRow)
  if (additions.length > 0)
    await print(['', ...table([['added', 'to', 'written', 'by'], ...additions])].join('\n'))
}

/** Names the counters that a restore sets back; empty if there are none. */
function countsIn(answer: string): string {
  const { counts = [] } = JSON.parse(answer) as { counts?: string[] }
  return counts.length === 0
    ? ''
    : `the ${counts.length === 1 ? 'count' : 'counts'} ${namesOf(counts)}`
}

function namesOf(fields: readonly string[]): string {
  return naming(fields.map((name) => JSON.stringify(name)))
}

function additionRow(text: string): string[] {
  const fields = jsonMembers(text)
  return [fields.get('amount')!, excerptOf(fields.get('name')!), ...timeAndWriter(fields)]
}

function versionRow(text: string): string[] {
  const fields = jsonMembers(text)
  const [version, kind] = textsIn(fields, ['version', 'kind'])
  const data = fields.get('deleted') === 'true' ? 'deleted' : excerptOf(fields.get('data')!)
  return [version!, kind!, ...timeAndWriter(fields), data]
}

/** Formats a table row for each JSON field that changed in `version`. `below` is the entry's previous version. */
function fieldRows(version: string, below = '{}'): string[][] {
  const changesIn = (text: string) => jsonElements(jsonMembers(text).get('members') ?? '[]')
  const earlier = new Set(changesIn(below))
  const changes = changesIn(version).filter((change) => !earlier.has(change))
  return changes.map(jsonMembers).map((change) => {
    const [kind] = textsIn(change, ['change'])
    return ['', `  ${kind}`, ...timeAndWriter(change), excerptOf(change.get('name')!)]
  })
}

function timeAndWriter(fields: ReadonlyMap<string, string>): [time: string, writer: string] {
  const [origin, by, via] = textsIn(fields, ['origin', 'by', 'via'])
  const timestamps = [fields.get('created') ?? '0', fields.get('updated')!].map(BigInt)
  const newest = timestamps[0]! > timestamps[1]! ? timestamps[0]! : timestamps[1]!
  const written = new Date(nsToMs(newest)).toISOString()
  const name = escapeLine(by!)
  const writer = via ? [name || origin, via] : [name, origin]
  return [written, writer.filter(Boolean).join(' at ') || '-']
}

function textsIn(fields: ReadonlyMap<string, string>, names: readonly string[]): string[] {
  return names.map((name) => JSON.parse(fields.get(name) ?? '""') as string)
}

function excerptOf(data: string): string {
  const line = data.replace(/\s+/g, ' ')
  return line.length > SHOWN_CHARACTERS ? `${line.slice(0, SHOWN_CHARACTERS - 1)}…` : line
}
