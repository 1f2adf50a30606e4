import type { Command } from 'commander'
import { randomUUID } from 'node:crypto'
import { counted } from '../../core/fleet/format.ts'
import type { IntervalStatus, RepairReport } from '../../events.ts'
import { skerryError } from '../../core/errors.ts'
import { exportLines } from '../../events/reading/export.ts'
import { EventProgress } from '../event-progress.ts'
import { fileFailure, pathToCreate } from '../file.ts'
import { print, printData, writeErr } from '../output.ts'
import { addRemoteFlags, Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { follow, linesOf, liveLines } from '../cluster/lines.ts'
import { addConsumers } from './consumers.ts'
import { table } from '../table.ts'
import { stdinText } from '../text.ts'
import { END_HEADER, MEMBERS_HEADER } from '../../core/headers.ts'

interface EventFlags extends RemoteFlags {
  readonly json?: true
}

interface RangeFlags extends EventFlags {
  readonly from?: string
  readonly to?: string
  readonly maxUnreachable?: string
  readonly subject?: string
}

const EVENTS = '/_skerry/events'

export function addEvents(program: Command): void {
  const group = program.command('events').description('put, read and look after events')
  const add = (name: string, description: string): Command =>
    addRemoteFlags(group.command(name).description(description)).option('--json', 'print JSON')
  const addRange = (name: string, description: string): Command =>
    add(name, description)
      .option('--from <key>', 'first event key, inclusive')
      .option('--to <key>', 'event key before which to stop')
  const addReading = (command: Command): Command =>
    command.option(
      '--max-unreachable <nodes>',
      'accept a partial result if up to so many nodes are unreachable',
    )

  add('put [json]', 'store an event, given as JSON or on stdin, and print its event key')
    .option('--level <level>', 'ONE, QUORUM, ALL, LOCAL_QUORUM or EACH_QUORUM')
    .option('--key <key>', 'the event key; repeating an event under its key changes nothing')
    .action(put)
  add('get <key>', 'print an event').action(get)
  addReading(addRange('scan', 'print the events of the cluster in key order, a line each'))
    .option('--subject <subject>', 'only the events of this one, by the index of the nodes')
    .action(scan)
  addReading(add('tail', 'print events as they come, a line each, until Ctrl-C'))
    .option('--from <key>', 'begin with the stored events from this event key on')
    .action(tail)
  add('intervals', "list the intervals of the node's log").action(intervals)
  addReading(
    addRange('export', 'write events to a file in key order; gzipped if it ends in .gz').argument(
      '<file>',
      'where to',
      pathToCreate('file'),
    ),
  ).action(exportTo)
  addRange('repair', 'copy what is missing somewhere, and say what was found')
    .option('--full', 'compare every event, also where the digests are unchanged')
    .action(repair)
  add('under-replicated', 'list the events that lack replicas, and why').action(
    (flags: EventFlags) => follow((signal) => lines(flags, '/under-replicated', signal)),
  )
  addConsumers(add)
}

interface PutFlags extends EventFlags {
  readonly level?: string
  readonly key?: string
}

async function put(json: string | undefined, flags: PutFlags): Promise<void> {
  const body = json === undefined || json === '-' ? await stdinText() : json
  const { level, key } = flags
  const target = withQuery(EVENTS, { level, key })
  const answer = await (await remoteOf(flags).ask('POST', target, { body })).text()
  await print(
    flags.json === true ? answer : (JSON.parse(answer) as { key: string }).key,
    flags.json,
  )
}

async function get(key: string, flags: EventFlags): Promise<void> {
  const target = `${EVENTS}/${encodeURIComponent(key)}`
  await printData(await (await remoteOf(flags).ask('GET', target)).text())
}

async function scan(flags: RangeFlags): Promise<void> {
  await follow((signal) => lines(flags, inRange('', flags), signal))
}

async function tail(flags: RangeFlags): Promise<void> {
  const target = `${EVENTS}${inRange('/tail', flags)}`
  await follow((signal) => liveLines(remoteOf(flags), target, signal))
}

function lines(flags: EventFlags, target: string, signal?: AbortSignal): AsyncGenerator<string> {
  return answerLines(remoteOf(flags), 'GET', `${EVENTS}${target}`, signal)
}

async function intervals(flags: EventFlags): Promise<void> {
  const text = await (await remoteOf(flags).ask('GET', `${EVENTS}/intervals`)).text()
  if (flags.json === true) return printData(text)
  const rows = (JSON.parse(text) as IntervalStatus[]).map(({ from, below, state }) => [
    ...[from.slice(0, MINUTE), below.slice(0, MINUTE), state],
  ])
  for (const line of table(rows)) await print(line)
}

/** Length of an event key's prefix up to the minute, such as `20130927T0052`. */
const MINUTE = 13

const BATCH = 1_000

/** Exports events to a temporary file, and renames it once it is complete. */
async function exportTo(file: string, flags: RangeFlags): Promise<void> {
  const progress = new EventProgress(flags)
  let events = 0
  async function* batches() {
    let batch: string[] = []
    for await (const line of lines(flags, inRange('', flags))) {
      batch.push(line)
      if (batch.length < BATCH) continue
      yield batch
      events += batch.length
      progress.update(events, keyOf(line))
      batch = []
    }
    if (batch.length > 0) yield batch
  }
  try {
    const report = await exportLines(batches(), file)
    const summary = `${counted(report.events, 'event')} in ${file}, sha256 of the lines ${report.sha256}`
    await print(flags.json === true ? JSON.stringify({ file, ...report }) : summary, flags.json)
  } catch (error) {
    throw fileFailure(file, error)
  } finally {
    progress.stop()
  }
}

function keyOf(line: string): string {
  return (JSON.parse(line) as { key: string }).key
}

async function repair(flags: RangeFlags & { readonly full?: true }): Promise<void> {
  const { from, to } = flags
  const target = withQuery(`${EVENTS}/repair`, { from, to, full: flags.full && '1', progress: '1' })
  const progress = new EventProgress(flags)
  let report: RepairReport | undefined
  try {
    for await (const line of answerLines(remoteOf(flags), 'POST', target)) {
      const update = JSON.parse(line) as RepairLine
      if ('report' in update) report = update.report
      else if ('seen' in update) progress.update(update.seen, update.key)
      else throw skerryError('NODE_UNREACHABLE', flags.url, update.message)
    }
  } finally {
    progress.stop()
  }
  if (!report) throw skerryError('NODE_UNREACHABLE', flags.url, 'the answer broke off')
  await printReport(report, flags)
  if (report.missing + report.conflicts > 0) {
    throw skerryError('EVENTS_MISSING', report.missing, report.conflicts)
  }
  // A sweep assumes that a node out of reach has its events, so it has proved nothing about them.
  if (report.unreachable.length > 0) {
    throw skerryError('EVENTS_INCOMPLETE', report.unreachable.join(', '))
  }
}

type RepairLine =
  | { readonly seen: number; readonly key: string }
  | { readonly report: RepairReport }
  | { readonly code: string; readonly message: string }

async function printReport(report: RepairReport, { json }: EventFlags): Promise<void> {
  if (json === true) return printData(JSON.stringify(report))
  const { events, copied, missing, unconfirmed, conflicts, unreachable } = report
  const rows = [
    ['events seen', `${events}`],
    ['copies made', `${copied}`],
    ['events that lack replicas', `${missing}`],
    ['events unconfirmed', `${unconfirmed}`],
    ['events that differ', `${conflicts}`],
    ['nodes out of reach', unreachable.join(', ') || 'none'],
  ]
  for (const line of table(rows)) await print(line)
}

function inRange(target: string, { from, to, maxUnreachable, subject }: RangeFlags): string {
  return withQuery(target, { from, to, maxUnreachable, subject })
}

function remoteOf(flags: RemoteFlags): Remote {
  return new Remote(flags, {
    missing: (url) => skerryError('NODE_LACKS', url, 'events', '--replication-factor'),
    probe: `${EVENTS}/-`,
  })
}

/**
 * Streams an NDJSON response, without a timeout.
 * @throws SKERRY_NODE_UNREACHABLE if it is truncated, or the node's error
 */
async function* answerLines(
  remote: Remote,
  method: string,
  target: string,
  signal?: AbortSignal,
): AsyncGenerator<string> {
  const headers = { [END_HEADER]: randomUUID() }
  const asked = { unhurried: true, headers, ...(signal !== undefined && { signal }) }
  const answer = await remote.ask(method, target, asked)
  if (answer.headers[MEMBERS_HEADER] !== undefined)
    writeErr(
      "warning: the node can't reach the registry, so the events of new members may be missing: repeat this once it can\n",
    )
  yield* linesOf(answer, remote.url)
}
