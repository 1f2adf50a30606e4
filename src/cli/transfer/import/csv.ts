import { CsvError, type Options, parse } from 'csv-parse/sync'
import { inQuotes } from '../../../core/csv/csv-cell.ts'
import { excerpt } from '../../../core/errors/excerpt.ts'
import { type TableLine, lineFault } from './row.ts'

const DELIMITERS = [',', ';', '\t', '|']

/** Matches a quoted field, whichever the delimiter is. */
const QUOTED = /(?<=^|[,;\t|] ?)(?:"[^"]*")+/gm

/** Excel may declare the delimiter in a first line. */
const SEPARATOR_LINE = /^sep=(.)\r?\n/i

const SAMPLE_LINES = 50
const SAMPLE_CHARACTERS = 1024 * 1024

const LENIENT: Options = {
  relax_quotes: true,
  record_delimiter: ['\r\n', '\n', '\r'],
  relax_column_count: true,
  skip_empty_lines: true,
  skip_records_with_empty_values: true,
}

/** The lines that a delimiter splits, and the most that it splits into equally many fields. */
interface Score {
  readonly split: number
  readonly alike: number
}

export interface Csv {
  readonly lines: TableLine[]
  readonly delimiter: string
}

/**
 * Parses CSV or TSV as spreadsheets save it.
 * @param named the delimiter, if the user has named it
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function csvLines(text: string, file: string, named: string | undefined): Csv {
  const separator = SEPARATOR_LINE.exec(text)
  const table = separator === null ? text : text.slice(separator[0].length)
  const lines: TableLine[] = []
  let ended = separator === null ? 0 : 1
  // The parser counts a CRLF inside a field as two lines.
  let surplus = separator === null ? 0 : -1
  const delimiter = named ?? separator?.[1] ?? delimiterOf(table, file)
  const bytes = Buffer.from(table)
  let start = 0
  try {
    parse(bytes, {
      ...LENIENT,
      delimiter,
      ltrim: isSpaced(table, delimiter),
      on_record: (cells: string[], { lines: read, bytes: end }) => {
        const all = cells.join()
        surplus += all.match(/\r\n/g)?.length ?? 0
        ended = read - surplus
        const line = ended - (all.match(/\r\n|\r|\n/g)?.length ?? 0)
        const misquoted = cells.findIndex(
          (cell) => /^\s+"/.test(cell) && !bytes.subarray(start, end).includes(inQuotes(cell)),
        )
        if (misquoted >= 0) {
          throw lineFault(file, line, `field ${misquoted + 1} has a space before its quotes`)
        }
        start = end
        lines.push({ line, cells: cells.map(plainCell) })
        return null
      },
    })
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    throw lineFault(file, ended + 1, excerpt(error.message))
  }
  return { lines, delimiter }
}

/** Unwraps `="007"` to `007`. Programs write this to keep Excel from reading text as a number. */
function plainCell(cell: string): string {
  const [, text] = /^="(.*)"$/s.exec(cell) ?? []
  return text === undefined ? cell : text.replaceAll('""', '"')
}

/**
 * Detects a CSV file's delimiter: the one that splits the most lines, and the most into equally many fields. The first
 * line alone is not reliable, since it may be a title or have commas in its column names.
 * @throws SKERRY_FILE_INVALID unless one delimiter beats all others
 */
function delimiterOf(text: string, file: string): string {
  const lines = text
    .slice(0, SAMPLE_CHARACTERS)
    .replace(QUOTED, '"')
    .split(/[\r\n]+/, SAMPLE_LINES)
  const scores = DELIMITERS.map((delimiter) => {
    const widths = lines.map((line) => line.split(delimiter).length).filter((width) => width > 1)
    const groups = widths.map((width) => widths.filter((other) => other === width).length)
    return { delimiter, split: widths.length, alike: Math.max(0, ...groups) }
  }).filter(({ split }) => split > 0)
  const beats = (a: Score, b: Score): boolean =>
    a.split >= b.split && a.alike >= b.alike && a.split + a.alike > b.split + b.alike
  const best = scores
    .filter((each) => !scores.some((other) => beats(other, each)))
    .map(({ delimiter }) => delimiter)
  if (best.length <= 1) return best[0] ?? ','
  if (best.includes('\t') && /\.tsv(\.gz)?$/i.test(file)) return '\t'
  const flags = best.map((each) => `--delimiter ${each === '\t' ? 'tab' : `'${each}'`}`)
  throw lineFault(file, 1, `its delimiter is ambiguous; pass ${flags.join(' or ')}`)
}

/** True if a CSV text pads its delimiters with a space, as in `a, b`. Checks the first of its widest lines, since a title may differ. */
function isSpaced(text: string, delimiter: string): boolean {
  const lines = text
    .slice(0, SAMPLE_CHARACTERS)
    .replace(/"[^"]*"/g, '')
    .split(/[\r\n]+/, SAMPLE_LINES)
    .map((line) => line.split(delimiter))
  const [, ...others] = lines.reduce((widest, each) =>
    each.length > widest.length ? each : widest,
  )
  return others.length > 0 && others.every((name) => name.startsWith(' '))
}
