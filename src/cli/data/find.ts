import type { Command } from 'commander'
import { skerryError } from '../../core/errors.ts'
import { isGlob } from '../../core/path.ts'
import { HINTS_HEADER, searchOf, SOURCE_HEADER } from '../../core/query/words.ts'
import { beginningAt, endAt } from '../moment.ts'
import { Remote, type RemoteFlags, targetOf, withQuery } from '../remote.ts'
import { writeErr } from '../output.ts'

export interface MatchFlags extends RemoteFlags {
  readonly where?: readonly string[]
  readonly search?: string
  readonly searchFields?: string
  readonly typos?: true
  readonly from?: string
  readonly to?: string
}

export interface ListFlags extends MatchFlags {
  readonly orderBy?: string
  readonly order?: 'asc' | 'desc'
  readonly collate?: string
  readonly limit?: string
}

export function addWhereFlag(command: Command): Command {
  return command.option(
    '--where <condition>',
    'such as group:tea, stock:lt:5 or name:contains:lamp; again for more',
    (one, all: string[] = []) => [...all, one],
  )
}

export function addMatchFlags(command: Command): Command {
  return addWhereFlag(command)
    .option('--search <text>', 'only entries with these words, in any order; the best match first')
    .option('--search-fields <fields>', 'the fields to search, such as name,notes')
    .option('--typos', 'allow one typo in each longer word of the search')
    .option('--from <time>', 'created at or after 2026-01-31, or so many nanoseconds since 1970')
    .option('--to <time>', 'created at or before this time, or on this day')
}

export function addListFlags(command: Command): Command {
  return addMatchFlags(command)
    .option('--order-by <field>', 'sort by this field, or by several: priority:desc,due:asc')
    .option('--order <order>', 'asc or desc')
    .option('--collate <language>', 'sort strings as this language does, such as de; or time')
    .option('--limit <n>', 'at most so many')
}

export function periodOf({ from, to }: MatchFlags) {
  return { from: beginningAt('--from', from), to: endAt('--to', to) }
}

/** Asks the node for a list or count. */
export async function find(
  glob: string,
  flags: MatchFlags,
  more: Readonly<Record<string, string | readonly string[] | undefined>>,
): Promise<string> {
  const { where, search, searchFields, typos } = flags
  const isQuery =
    (where ?? search ?? more['orderBy'] ?? more['collate'] ?? more['count']) !== undefined
  if (isQuery && !isGlob(glob))
    throw skerryError('PATH_INVALID', glob, `use a glob, such as '${glob}/*'`)
  // Refuses a search without fields, which a node would ignore.
  searchOf(search, searchFields)
  const target = withQuery(targetOf(glob), {
    where,
    search,
    searchFields,
    typos: typos && 'true',
    ...periodOf(flags),
    ...more,
  })
  const remote = new Remote(flags)
  const response = await remote.ask('GET', target, { unhurried: isQuery })
  const answer = await response.text()
  const source = response.headers[SOURCE_HEADER]
  const hints = response.headers[HINTS_HEADER]
  if (hints !== undefined) printHints(JSON.parse(String(hints)) as string[])
  if ((search || where) && source === 'scan') {
    const flag = search ? '--text-index' : '--index'
    writeErr(`no index served this: the node read every entry of '${glob}' (see ${flag})\n`)
  }
  return answer
}

export function printHints(hints: readonly string[] = []): void {
  for (const hint of hints) writeErr(`hint: ${hint}\n`)
}
