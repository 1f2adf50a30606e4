import { CsvError, type Options, parse } from 'csv-parse/sync'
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

const QUOTE_FAULTS: Partial<Record<CsvError['code'], string>> = {
  INVALID_OPENING_QUOTE: 'has a space before its quotes; if the columns are aligned, pass --trim',
  CSV_INVALID_CLOSING_QUOTE:
    'goes on after its closing quote; if the columns are aligned, pass --trim',
  CSV_QUOTE_NOT_CLOSED: 'has a quote that is never closed',
}
const TEXT_AFTER_QUOTE = 'goes on after its closing quote'

const QUOTED_TAB =
  'a quoted field has a tab, so it may have swallowed other fields or rows; ' +
  'pass --quote none if the quotation marks are text, or else --quote double'

/** The lines that a delimiter splits, and the most that it splits into equally many fields. */
interface Score {
  readonly split: number
  readonly alike: number
}

/** What the user has said of a file's syntax. */
export interface Dialect {
  readonly delimiter?: string | undefined
  /** With `none`, a quotation mark is a character like any other. */
  readonly quote?: 'double' | 'none' | undefined
  /** True drops the spaces around each field. */
  readonly trim?: boolean | undefined
}

export interface Csv {
  readonly lines: TableLine[]
  readonly delimiter: string
}

/**
 * Parses CSV or TSV as spreadsheets save it.
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function csvLines(text: string, file: string, dialect: Dialect): Csv {
  const separator = SEPARATOR_LINE.exec(text)
  const table = separator === null ? text : text.slice(separator[0].length)
  const lines: TableLine[] = []
  let ended = separator === null ? 0 : 1
  // The parser counts a CRLF inside a field as two lines.
  let surplus = separator === null ? 0 : -1
  const delimiter = dialect.delimiter ?? separator?.[1] ?? delimiterOf(table, file)
  const bytes = Buffer.from(table)
  const options: Options = {
    ...LENIENT,
    delimiter,
    quote: dialect.quote !== 'none',
    ltrim: dialect.trim === true || isSpaced(table, delimiter),
    rtrim: dialect.trim === true,
  }
  assertQuoting(bytes, options, file, ended + 1)
  const mayBeUnquoted = delimiter === '\t' && dialect.quote === undefined
  parse(bytes, {
    ...options,
    on_record: (cells: string[], { lines: read }) => {
      const all = cells.join()
      surplus += all.match(/\r\n/g)?.length ?? 0
      ended = read - surplus
      const line = ended - (all.match(/\r\n|\r|\n/g)?.length ?? 0)
      // Many programs quote nothing in TSV. Two of their quotation marks are valid syntax, and swallow all between them.
      if (mayBeUnquoted && all.includes('\t')) throw lineFault(file, line, QUOTED_TAB)
      lines.push({ line, cells: cells.map(plainCell) })
      return null
    },
  })
  return { lines, delimiter }
}

/**
 * Has the strict parser check the quotes, since `relax_quotes` also takes a misquoted field, with its quotes. Only a
 * quote after other text passes, as in `19" screen`.
 * @param firstLine the line of the file at which `bytes` begin
 */
function assertQuoting(bytes: Buffer, options: Options, file: string, firstLine: number): void {
  try {
    parse(bytes, {
      ...options,
      relax_quotes: false,
      skip_records_with_error: true,
      on_skip(error) {
        if (error?.code === 'INVALID_OPENING_QUOTE' && String(error['field']).trim() !== '') return
        throw error!
      },
      on_record: () => null,
    })
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    // The parser has counted the bytes up to the field, and its message may quote a password.
    const before = bytes.toString('latin1', 0, bytes.indexOf('"', error['bytes'] as number))
    const line = firstLine + (before.match(/\r\n|\r|\n/g)?.length ?? 0)
    const why = QUOTE_FAULTS[error.code] ?? TEXT_AFTER_QUOTE
    const advice = 'if the file quotes nothing, pass --quote none'
    throw lineFault(file, line, `field ${(error['index'] as number) + 1} ${why}; ${advice}`)
  }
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
