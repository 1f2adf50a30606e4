import { type Command, InvalidArgumentError, Option } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { counted, countOf } from '../../core/fleet/format.ts'
import { Bookmark } from './import/bookmark.ts'
import { batchesOf } from './import/batches.ts'
import { ImportRequests } from './import/requests.ts'
import { delimiterNamed, encodingNamed, list, quoteOption, TRIM_FLAG } from './text-flags.ts'
import { YES_FLAG } from '../confirm.ts'
import { writeErr } from '../output.ts'
import { Progress } from '../progress.ts'
import { addRemoteFlags, Remote, type RemoteFlags, withQuery } from '../remote.ts'

interface RecordFlags {
  readonly id?: string
  readonly sheet?: string
  readonly columns?: readonly string[]
  readonly number?: readonly string[]
  readonly boolean?: readonly string[]
  readonly decimal?: string
  readonly delimiter?: string
  readonly quote?: 'double' | 'none'
  readonly trim?: true
  readonly collections?: readonly string[]
  readonly headerLine?: number
  readonly headings?: readonly string[]
  readonly skipLines?: readonly string[]
  readonly allRows?: true
  readonly dryRun?: true
  readonly update?: true
  readonly stocktake?: readonly string[]
}

interface ImportFlags extends RemoteFlags, RecordFlags {
  readonly key?: readonly string[]
  readonly into?: string
  readonly encoding?: string
  readonly skipDeleted?: true
  readonly revive?: true
  readonly yes?: true
}

const RECORD_FLAGS = {
  id: '--id',
  sheet: '--sheet',
  columns: '--columns',
  number: '--number',
  boolean: '--boolean',
  decimal: '--decimal',
  delimiter: '--delimiter',
  quote: '--quote',
  trim: '--trim',
  collections: '--collections',
  headerLine: '--header-line',
  headings: '--headings',
  skipLines: '--skip-lines',
  allRows: '--all-rows',
  dryRun: '--dry-run',
  update: '--update',
  stocktake: '--stocktake',
} as const satisfies Record<keyof RecordFlags, string>

const DECIMAL_SEPARATORS = ['.', ',']

export function addImport(program: Command): void {
  addRemoteFlags(program.command('import'))
    .description('merge what export wrote into a node, or write records of your own: see --into')
    .argument('<file>', 'also compressed by gzip; - for stdin')
    .option('--key <path...>', 'of what export wrote, only what these paths or globs cover')
    .option(
      '--revive',
      'of what export wrote, also take old entries that the node may have deleted',
    )
    .addOption(
      new Option('--skip-deleted', 'exit with 0 although such entries are left out').conflicts(
        'revive',
      ),
    )
    .option(
      '--into <glob>',
      "take JSON, CSV, TSV or .xlsx of your own, one entry a record, such as 'users/*'; " +
        "'*' takes a json-server file",
    )
    .option('--update', 'with --into: change only the fields that differ, and leave counters alone')
    .option('--stocktake <names>', 'with --update: set these counters too', list)
    .option('--id <field>', 'with --into: the field with the id; by default id, else a fresh index')
    .option(
      '--columns <names>',
      'of a table: take only these fields; price:number is a number',
      list,
    )
    .option('--number <names>', 'of a table: parse these fields as numbers', list)
    .option('--boolean <names>', 'of a table: parse these fields as booleans', list)
    .addOption(new Option('--decimal <sign>', 'the decimal separator').choices(DECIMAL_SEPARATORS))
    .option('--all-rows', 'of a table: also take rows that look like units or totals')
    .option(
      '--header-line <line>',
      'of a table: the line of its header, if that is ambiguous',
      lineNumber,
    )
    .option(
      '--headings <names>',
      'name the columns of a table without a header; with --header-line, rename them',
      list,
    )
    .option('--skip-lines <lines>', 'of a table: leave out these lines, such as 1-5,7,last', list)
    .option('--delimiter <sign>', "of CSV: the field separator, such as ';' or tab", delimiterNamed)
    .addOption(quoteOption())
    .option(...TRIM_FLAG)
    .option(
      '--collections <names>',
      'of a JSON object: the fields that hold records by their ids, as from Firestore, or none',
      list,
    )
    .option('--sheet <name>', 'of a workbook: the sheet to take, if several hold something')
    .option(
      '--encoding <name>',
      'of a file that is not UTF-8, such as windows-1252 or utf-16',
      encodingNamed,
    )
    .option('--dry-run', 'with --into: check the file and show what it would do, write nothing')
    .option(...YES_FLAG)
    .action(importFrom)
}

async function importFrom(file: string, flags: ImportFlags): Promise<void> {
  const { into, key, update, stocktake } = flags
  if (into === undefined) {
    for (const [name, flag] of Object.entries(RECORD_FLAGS)) {
      const value = flags[name as keyof RecordFlags]
      if (value !== undefined) throw skerryError('OPTION_INVALID', flag, value, 'it needs --into')
    }
    return mergeFrom(file, flags)
  }
  if (key !== undefined) {
    throw skerryError('OPTION_INVALID', '--key', key, "it can't be used with --into")
  }
  if (flags.skipDeleted ?? flags.revive) {
    const flag = flags.revive ? '--revive' : '--skip-deleted'
    throw skerryError('OPTION_INVALID', flag, true, "it can't be used with --into")
  }
  if (stocktake !== undefined && !update) {
    throw skerryError('OPTION_INVALID', '--stocktake', stocktake, 'it needs --update')
  }
  const { importRecords } = await import('./import/records.ts')
  await importRecords(file, { ...flags, into }, new Remote(flags))
}

function lineNumber(text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  throw new InvalidArgumentError('give the number of a line, counted from 1.')
}

async function mergeFrom(file: string, flags: ImportFlags): Promise<void> {
  const remote = new Remote(flags)
  const bookmark = file === '-' ? undefined : await bookmarkOf(file, remote, flags)
  const query = { key: flags.key, skipDeleted: String(!flags.revive) }
  const requests = new ImportRequests(remote, withQuery('/_skerry/import', query))
  await assertRecent(remote, flags.key)
  const progress = new Progress('lines', undefined)
  let [entries, changed, skipped, deleted, revived, leftOut] = [0, 0, 0, 0, 0, 0]
  let tasks = 0
  let firstSkipped: string | undefined
  try {
    const batches = batchesOf(file, bookmark?.lines ?? 0, flags.encoding)
    for await (const merged of requests.merge(batches, file)) {
      entries += merged.entries
      changed += merged.changed
      deleted += merged.deleted ?? 0
      tasks += merged.tasks ?? 0
      skipped += merged.skipped?.length ?? 0
      revived += listPaths('may be revived', merged.revived)
      leftOut += listPaths('left out', merged.leftOut)
      firstSkipped ??= merged.skipped?.[0]
      // The bookmark stays before a skipped line, so that a resumed import reports that too.
      if (skipped + leftOut === 0) await bookmark?.move(merged.upTo)
      progress.reach(merged.upTo)
    }
  } catch (error) {
    await bookmark?.save()
    throw error
  } finally {
    progress.end()
  }
  await bookmark?.remove()
  writeErr(
    `${counted(entries - skipped - deleted - leftOut, 'entry', 'entries')} imported, ${countOf(changed)} of them new\n`,
  )
  if (tasks > 0)
    writeErr(`${counted(tasks, 'scheduled task')} imported, which will run; see skerry task list\n`)
  if (deleted > 0) {
    const stay = counted(deleted, 'entry stays', 'entries stay')
    writeErr(`${stay} deleted, since the delete is newer; --into writes them as new entries\n`)
  }
  const doubt = 'may have been deleted here, since the node has purged tombstones of that time'
  if (revived > 0)
    writeErr(
      `${counted(revived, 'imported entry', 'imported entries')} ${doubt}; check the list above, and delete again what should be gone\n`,
    )
  if (leftOut > 0)
    writeErr(
      `${counted(leftOut, 'entry', 'entries')} left out that ${doubt}; to take them, import again with --revive, and with --key PATH for only one\n`,
    )
  if (leftOut > 0 && !flags.skipDeleted) process.exitCode = 1
  if (skipped > 0) throw skerryError('IMPORT_WOULD_ERASE', skipped, firstSkipped!)
}

/**
 * Refuses a node that would erase additions or revive deleted entries. Its answer to an empty import lacks `leftOut`.
 * @throws SKERRY_NODE_TOO_OLD
 */
async function assertRecent(remote: Remote, key: ImportFlags['key']): Promise<void> {
  const target = withQuery('/_skerry/import', { key, skipDeleted: 'true' })
  const answer = await remote.text('POST', target, { body: new Uint8Array() })
  if (!answer.includes('"leftOut"')) throw skerryError('NODE_TOO_OLD', remote.url)
}

/** Prints each path after a label, and returns their number. */
function listPaths(label: string, paths: readonly string[] = []): number {
  if (paths.length > 0) writeErr(paths.map((path) => `${label}\t${path}\n`).join(''))
  return paths.length
}

async function bookmarkOf(file: string, remote: Remote, { key }: ImportFlags): Promise<Bookmark> {
  // A token may import without the permission to read the status. Any other error comes again from the import itself.
  const epoch = await epochOf(remote).catch(() => undefined)
  return Bookmark.of(file, { url: remote.url, epoch, ...(key && { key }) })
}

async function epochOf(remote: Remote): Promise<string> {
  return (JSON.parse(await remote.text('GET', '/_skerry/status')) as { epoch: string }).epoch
}
