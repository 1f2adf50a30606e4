import { type Command, Option } from 'commander'
import { exactJson } from '../../core/query/target.ts'
import { print } from '../output.ts'
import { table } from '../table.ts'
import { csvCell } from '../../core/csv/csv-cell.ts'

/** The number of result rows formatted as one table, so that a long result is never held in memory whole. */
const TABLE_ROWS = 10_000

type Cell = string | number | bigint | Uint8Array | null
type Rows = Iterable<readonly Cell[]>

interface SqlFlags {
  readonly data: string
  readonly csv?: true
  readonly json?: true
}

export function addSql(program: Command): void {
  program
    .command('sql')
    .description('run a SELECT on the data of a running or stopped node, read-only')
    .argument('<statement>', 'on the table entries: path, created, updated, origin, data')
    .addOption(
      new Option('--data <dir>', 'the data directory, or a copy of its database')
        .env('SKERRY_DATA')
        .default('skerry-data'),
    )
    .addOption(new Option('--csv', 'print CSV').conflicts('json'))
    .option('--json', 'print a JSON array with an object for each row')
    .action(sql)
}

async function sql(statement: string, { data, csv, json }: SqlFlags): Promise<void> {
  const { readSql } = await import('../../features/transfer/server/sql.ts')
  const linesOf = json ? jsonLines : csv ? csvLines : tableLines
  for (const line of linesOf(readSql(data, statement))) await print(line, json ?? csv)
}

function* tableLines(rows: Rows): Iterable<string> {
  const held: string[][] = []
  for (const row of rows) {
    if (row.length > 0) held.push(row.map(textOf))
    if (held.length === TABLE_ROWS) yield* table(held.splice(0))
  }
  yield* table(held)
}

function* csvLines(rows: Rows): Iterable<string> {
  for (const row of rows) yield row.map(textOf).map(csvCell).join()
}

function* jsonLines(rows: Rows): Iterable<string> {
  let names: string[] | undefined
  let line: string | undefined
  for (const row of rows) {
    const cells = row.map((cell) => exactJson(cell instanceof Uint8Array ? textOf(cell) : cell))
    if (names === undefined) {
      names = cells
      continue
    }
    yield line === undefined ? '[' : `${line},`
    line = `{${names.map((name, at) => `${name}:${cells[at]}`).join()}}`
  }
  yield line === undefined ? '[]' : `${line}\n]`
}

function textOf(cell: Cell): string {
  return cell instanceof Uint8Array ? Buffer.from(cell).toString('hex') : `${cell ?? ''}`
}
