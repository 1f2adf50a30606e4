import { jsonKind, fieldsIn } from '../../../core/json.ts'
import { PATH_HEADING } from '../../../core/csv/headings.ts'
import { lineFault, type Row } from './row.ts'

// The output of some other commands parses as records, but importing it would not reproduce the original data.

const SAMPLE_LINES = 50
const NANOSECONDS = /^"?\d{16,}"?$/

/** Refuses a file that is the printed output of `list`, `watch`, or a command with columns such as `sql`. */
export function assertNoPrintout(text: string, file: string): void {
  if (text.startsWith(PATH_HEADING)) return
  const lines = text.split(/[\r\n]+/, SAMPLE_LINES).filter((line) => line !== '')
  if (lines.every(isListed)) {
    const why =
      'it looks like the output of skerry list or watch; use list --json, or say --delimiter tab'
    throw lineFault(file, 1, why)
  }
  const [header = '', ...others] = lines
  const second = header.search(/(?<=\S {2,99})\S/)
  const isAligned =
    second > 0 && others.every((line) => line.slice(second - 2, second).trim() === '')
  if (isAligned && !/[,;|\t]/.test(header.replace(/\(.*\)/, ''))) {
    const why =
      'its columns are aligned by spaces, as by skerry sql; print it with --json, or say --delimiter'
    throw lineFault(file, 1, why)
  }
}

function isListed(line: string): boolean {
  const [, data = ''] = /^[^\t"]+\t(.+)$/s.exec(line) ?? []
  return data === '(nothing)' || isJson(data)
}

/** Refuses rows of the SQL table `entries`. They look like entries, but their data is a text with JSON in it. */
export function assertNoSqlEntries(records: readonly string[], file: string): void {
  if (records.length === 0 || !records.every(isSqlEntry)) return
  const why =
    "it looks like the output of skerry sql, where 'data' is text; use export or list --json"
  throw lineFault(file, 1, why)
}

function isSqlEntry(record: string): boolean {
  if (jsonKind(record) !== 'object') return false
  const fields = fieldsIn(record)
  const data = fields.get('data') ?? ''
  // The entries of `list --json` have an index.
  const isRow =
    fields.has('path') && NANOSECONDS.test(fields.get('created') ?? '') && !fields.has('index')
  return isRow && data.startsWith('"') && isJson(JSON.parse(data) as string)
}

/** Refuses the line that `watch --json` prints for a deleted entry. */
export function assertNoDeletion({ line, data, key }: Row, file: string): void {
  if (key !== undefined || !/^\{"path":"[^"]*","deleted":true\}$/.test(data)) return
  throw lineFault(file, line, 'it is a deletion that skerry watch printed; use list --json')
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
