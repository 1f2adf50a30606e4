import { escapeLine } from '../output.ts'

/** Fields of every pino line, which are omitted or formatted separately. */
const STANDARD_FIELDS = new Set(['level', 'time', 'pid', 'hostname', 'msg'])

const LEVELS: Readonly<Record<number, string>> = {
  ...{ 10: 'trace', 20: 'debug', 30: 'info', 40: 'warn', 50: 'error', 60: 'fatal' },
}

/** Formats a JSON log line for a terminal: `09:30:02 warn link lost peer=shop-1`. */
export function inWords(line: string): string {
  const record = JSON.parse(line) as Readonly<Record<string, unknown>>
  const time = new Date(Number(record['time'])).toTimeString().slice(0, 8)
  const level = LEVELS[Number(record['level'])] ?? String(record['level'])
  const fields = Object.entries(record)
    .filter(([name, value]) => !STANDARD_FIELDS.has(name) && value !== null)
    .map(([name, value]) => `${name}=${valueInWords(value)}`)
  return `${escapeLine([time, level.padEnd(5), record['msg'], ...fields].join(' '))}\n`
}

function valueInWords(value: unknown): string {
  if (typeof value === 'string') return /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value)
  // Only the JSON log has the stack trace.
  if (isError(value)) return valueInWords(value.message)
  return JSON.stringify(value)
}

function isError(value: unknown): value is { readonly message: string } {
  return typeof value === 'object' && value !== null && 'message' in value && 'stack' in value
}
