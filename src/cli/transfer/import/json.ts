import { excerpt } from '../../../core/errors/excerpt.ts'
import { type Fault, faultOf } from '../../../core/json-syntax.ts'
import {
  countFields,
  elementsIn,
  fieldsIn,
  jsonKind,
  partsIn,
  skipSpace,
  valueEnd,
} from '../../../core/json.ts'
import { assertNoDeletion, assertNoSqlEntries, isJson } from './printouts.ts'
import { exportedFrom, lastWriteOf, lineFault, type Row } from './row.ts'

/** The JSON fields present in every entry printed by `skerry list --json`, `get --json` or `export`. */
const REQUIRED_ENTRY_FIELDS = ['path', 'created', 'updated', 'data']
const ALLOWED_ENTRY_FIELDS = new Set([
  ...REQUIRED_ENTRY_FIELDS,
  'index',
  'origin',
  'by',
  'via',
  'members',
])

/** The distance between doubles that are as large as a timestamp. */
const ROUNDING_NS = 256n

/**
 * Reads the records of a JSON array, an object of records, NDJSON, or a sequence of indented objects.
 * @param idField an object with an id in this field is a single record
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function jsonRows(text: string, file: string, idField?: string): Row[] {
  const isNamed = /\.(ndjson|jsonl)(\.gz)?$/i.test(file)
  if (isNdjson(text)) return lineRows(text, file)
  if (isSequence(text)) return sequenceRows(text, file)
  if (isNamed && !isArray(text)) return lineRows(text, file)
  assertWhole(text, file)
  if (jsonKind(text) === 'array') {
    assertNoSqlEntries(elementsIn(text), file)
    return elementRows(text, 1, file)
  }
  if (jsonKind(text) !== 'object') throw lineFault(file, 1, 'an array or object is expected')
  const fields = fieldsIn(text)
  if (fields.size === 0) throw lineFault(file, 1, 'it has no record; an empty list is []')
  const id = idField && fields.get(idField)
  const hasId = id && (jsonKind(id) !== 'object' || mongoId(id) !== undefined)
  if (hasId || isEntry(fields)) return [rowOf(text, 1, file)]
  return fieldRows(text, 1, file).map((row) => {
    if (jsonKind(row.data) === 'object') return row
    const advice = "put a single record into [ ]; with --into '*' fields may be collections"
    throw lineFault(file, row.line, `'${excerpt(row.key!)}' is not a record; ${advice}`)
  })
}

/**
 * Splits a json-server database, an object of named collections, into its fields; undefined for any other JSON.
 * @throws SKERRY_FILE_INVALID naming the line
 */
export function collectionsIn(text: string, file: string): Row[] | undefined {
  if (jsonKind(text) !== 'object' || isNdjson(text) || isSequence(text)) return undefined
  assertWhole(text, file)
  const fields = fieldsIn(text)
  return fields.size === 0 || isEntry(fields) ? undefined : fieldRows(text, 1, file)
}

/** Splits an array into rows with line numbers; the array begins at `line`. */
export function elementRows(text: string, line: number, file: string): Row[] {
  const lineAt = lineCounter(text, line)
  return elementsIn(text).map((element) => rowOf(element, lineAt(element), file))
}

/** Reads an ObjectId, integer or UUID in MongoDB's Extended JSON, such as `{"$oid":"65a…"}`; else undefined. */
export function mongoId(json: string): string | undefined {
  const [[type, value] = [], ...others] = Object.entries(
    JSON.parse(json) as Record<string, unknown>,
  )
  if (type === undefined || others.length > 0) return undefined
  if (typeof value === 'string')
    return /^\$(oid|uuid|numberInt|numberLong)$/.test(type) ? value : undefined
  const { base64, subType } = Object(value) as Record<string, unknown>
  if (type !== '$binary' || subType !== '04' || typeof base64 !== 'string') return undefined
  const hex = Buffer.from(base64, 'base64').toString('hex')
  return /^(.{8})(.{4})(.{4})(.{4})(.{12})$/.exec(hex)?.slice(1).join('-')
}

/** Splits an object into rows with line numbers; the object begins at `line`. */
export function fieldRows(text: string, line: number, file: string): Row[] {
  const lineAt = lineCounter(text, line)
  const fields = uniqueFields(text, line, file)
  return [...fields].map(([key, data]) => ({ key, data, line: lineAt(data) }))
}

/** Refuses a repeated name, as the `id` of a join, since either value may be the one that is meant. */
function uniqueFields(text: string, line: number, file: string): Map<string, string> {
  const fields = fieldsIn(text)
  if (countFields(text, fields.size) === fields.size) return fields
  const unseen = new Set(fields.keys())
  const [name] = partsIn(text).find(([each]) => !unseen.delete(each))!
  throw lineFault(
    file,
    line,
    `two fields are named '${excerpt(name)}'; rename one, or leave it out`,
  )
}

/** Reads one value after another, as `mongoexport --pretty` and `jq` print them. */
function sequenceRows(text: string, file: string): Row[] {
  const rows: Row[] = []
  const lineAt = lineCounter(text, 1)
  for (let at = skipSpace(text, 0); at < text.length;) {
    // A stray comma is no value, and is refused as a text of one character.
    const value = text.slice(at, Math.max(valueEnd(text, at), at + 1))
    const line = lineAt(value)
    const fault = faultOf(value)
    if (fault !== undefined) throw lineFault(file, line + fault.line - 1, describeFault(fault))
    rows.push(rowOf(value, line, file))
    at = skipSpace(text, at + value.length)
  }
  return rows
}

function lineRows(text: string, file: string): Row[] {
  const rows: Row[] = []
  for (const [at, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue
    const fault = faultOf(line)
    if (fault !== undefined) throw lineFault(file, at + 1, describeFault(fault))
    const row = rowOf(line.trim(), at + 1, file)
    assertNoDeletion(row, file)
    rows.push(row)
  }
  return rows
}

/** Makes a row of a JSON value. An exported entry is unwrapped to its data. */
function rowOf(text: string, line: number, file: string): Row {
  const fields = jsonKind(text) === 'object' ? uniqueFields(text, line, file) : undefined
  if (fields === undefined || !isEntry(fields)) return { line, data: text }
  const path = JSON.parse(fields.get('path')!) as string
  return {
    line,
    data: fields.get('data')!,
    ...exportedFrom(path),
    stamp: unrounded(lastWriteOf(fields)),
  }
}

/**
 * Gives the latest time that a timestamp may stand for. A script that has edited the file may have rounded it to a
 * double.
 */
function unrounded(timestamp: bigint | undefined): bigint | undefined {
  return timestamp !== undefined && String(Number(timestamp)) === String(timestamp)
    ? timestamp + ROUNDING_NS
    : timestamp
}

function isEntry(fields: ReadonlyMap<string, string>): boolean {
  return (
    REQUIRED_ENTRY_FIELDS.every((name) => fields.has(name)) &&
    [...fields.keys()].every((name) => ALLOWED_ENTRY_FIELDS.has(name)) &&
    jsonKind(fields.get('path')!) === 'string'
  )
}

/** Detects NDJSON: true if the first line is valid JSON by itself, and more lines follow. */
function isNdjson(text: string): boolean {
  const [first = '', second] = text.split('\n').filter((line) => line.trim() !== '')
  return second !== undefined && isJson(first)
}

/** True if an object follows the first one. */
function isSequence(text: string): boolean {
  const start = skipSpace(text, 0)
  return text[start] === '{' && text[skipSpace(text, valueEnd(text, start))] === '{'
}

/** True if the whole text is one array, which some programs save as `.ndjson`. */
function isArray(text: string): boolean {
  return jsonKind(text) === 'array' && isJson(text)
}

/**
 * Checks that `text` is valid JSON.
 * @throws SKERRY_FILE_INVALID with the line number of the first syntax error
 */
export function assertWhole(text: string, file: string): void {
  const fault = faultOf(text)
  if (fault !== undefined) throw lineFault(file, fault.line, describeFault(fault))
}

function describeFault({ column, says }: Fault): string {
  return `it is not JSON at column ${column}: ${says}`
}

/** Returns a function that finds the line number of a substring. Call it in the order of the text. */
function lineCounter(text: string, first: number): (part: string) => number {
  let [line, at] = [first, 0]
  return (part) => {
    const start = text.indexOf(part, at)
    for (; at < start; at++) if (text[at] === '\n') line++
    const begins = line
    for (const end = at + part.length; at < end; at++) if (text[at] === '\n') line++
    return begins
  }
}
