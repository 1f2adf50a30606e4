import { CsvError, type Options, parse } from 'csv-parse/sync'
import { type TableLine, lineFault } from './row.ts'

/** Candidate delimiters; the earlier one wins a tie. */
const DELIMITERS = [',', ';', '\t']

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

export interface Csv {
  readonly lines: TableLine[]
  readonly delimiter: string
}

/**
 * Parses CSV or TSV as spreadsheets save it.
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function csvLines(text: string, file: string): Csv {
  const separator = SEPARATOR_LINE.exec(text)
  const table = separator === null ? text : text.slice(separator[0].length)
  const lines: TableLine[] = []
  let ended = separator === null ? 0 : 1
  // The parser counts a CRLF inside a field as two lines.
  let surplus = separator === null ? 0 : -1
  const delimiter = separator?.[1] ?? delimiterOf(table)
  try {
    parse(table, {
      ...LENIENT,
      delimiter,
      ltrim: isSpaced(table, delimiter),
      on_record: (cells: string[], { lines: read }) => {
        const all = cells.join()
        surplus += all.match(/\r\n/g)?.length ?? 0
        ended = read - surplus
        const line = ended - (all.match(/\r\n|\r|\n/g)?.length ?? 0)
        lines.push({ line, cells: cells.map(plainCell) })
        return null
      },
    })
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    throw lineFault(file, ended + 1, error.message)
  }
  for (const { line, cells } of lines) {
    const misquoted = cells.findIndex((cell) => /^\s+"/.test(cell))
    if (misquoted >= 0) {
      throw lineFault(file, line, `field ${misquoted + 1} has a space before its quotes`)
    }
  }
  return { lines, delimiter }
}

/** Unwraps `="007"` to `007`. Programs write this to keep Excel from reading text as a number. */
function plainCell(cell: string): string {
  const [, text] = /^="(.*)"$/s.exec(cell) ?? []
  return text === undefined ? cell : text.replaceAll('""', '"')
}

/**
 * Detects a CSV file's delimiter: the one that splits the most lines into the same number of fields. The first line
 * alone is not reliable, since it may be a title or have commas in its column names.
 */
function delimiterOf(text: string): string {
  const sample = text.slice(0, SAMPLE_CHARACTERS)
  let [best, most] = [DELIMITERS[0]!, 0]
  for (const delimiter of DELIMITERS) {
    const agreeing = agreeingLines(sample, delimiter)
    if (agreeing > most) [best, most] = [delimiter, agreeing]
  }
  return best
}

/** Scores a CSV delimiter: returns the size of the largest group of lines with equally many fields (2 or more). */
function agreeingLines(text: string, delimiter: string): number {
  const lines = new Map<number, number>()
  try {
    parse(text, {
      ...LENIENT,
      delimiter,
      to: SAMPLE_LINES,
      on_record: ({ length }: string[]) => {
        if (length > 1) lines.set(length, (lines.get(length) ?? 0) + 1)
        return null
      },
    })
  } catch (error) {
    // The sample may end within quotes. Real errors are reported by the full parse.
    if (!(error instanceof CsvError)) throw error
  }
  return Math.max(0, ...lines.values())
}

/** True if a CSV text pads its delimiters with a space, as in `a, b`. Checks the first line with a delimiter. */
function isSpaced(text: string, delimiter: string): boolean {
  const lines = text
    .slice(0, SAMPLE_CHARACTERS)
    .replace(/"[^"]*"/g, '')
    .split(/[\r\n]+/)
  const [, ...others] = lines.find((line) => line.includes(delimiter))?.split(delimiter) ?? []
  return others.length > 0 && others.every((name) => name.startsWith(' '))
}
