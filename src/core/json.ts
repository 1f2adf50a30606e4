import { messageOf, skerryError } from './errors.ts'
import { BLANKS, isWithinLimits, LONG_RUN, runEnd, scanJson } from './json-scan.ts'
import { piecesOf } from './text.ts'

// `JSON.parse` rounds integers beyond 2^53, and timestamps are int64 nanoseconds. So JSON that carries
// timestamps is checked as a whole and then cut into the texts of its parts; data is never parsed and
// printed again on its way through.

/** The text length, in characters, from which Skerry's JSON scanner validates faster than `JSON.parse`. */
const LONG = 4096

/**
 * Checks that `text` is one JSON value (RFC 8259).
 * @throws SKERRY_JSON_INVALID
 */
export function assertJson(text: string): void {
  if (text.length >= LONG) return scanJson(text)
  try {
    JSON.parse(text)
  } catch (error) {
    throw skerryError('JSON_INVALID', messageOf(error))
  }
}

/**
 * Splits a JSON object into the JSON text of each field, by name. If a name occurs twice, the last counts.
 * @throws SKERRY_JSON_INVALID if the text is not a JSON object
 */
export function jsonMembers(text: string): Map<string, string> {
  assertJson(text)
  return splitFields(text)
}

/** The same as {@link jsonMembers} for text that is known to be valid JSON. */
export function splitFields(text: string): Map<string, string> {
  if (text[skipSpace(text, 0)] !== '{') throw skerryError('JSON_INVALID', 'an object is expected')
  return fieldsIn(text)
}

/** Splits a valid JSON object into its fields, without checking it. Stops after `most` names. */
export function fieldsIn(text: string, most = Infinity): Map<string, string> {
  const fields = new Map<string, string>()
  let at = skipSpace(text, skipSpace(text, 0) + 1)
  while (text[at] === '"' && fields.size < most) {
    const nameEnd = stringEnd(text, at)
    const name = nameIn(text, at, nameEnd)
    const start = valueStart(text, nameEnd)
    const end = valueEnd(text, start)
    fields.set(name, text.slice(start, end))
    at = nextPart(text, end)
  }
  return fields
}

/** Counts the fields of a valid JSON object. Stops as soon as the count exceeds `most`. */
export function countFields(text: string, most: number): number {
  let [count, at] = [0, skipSpace(text, skipSpace(text, 0) + 1)]
  for (; text[at] === '"' && count <= most; count++) {
    at = nextPart(text, valueEnd(text, valueStart(text, stringEnd(text, at))))
  }
  return count
}

/** Splits a JSON array into the texts of its elements. Any other text throws SKERRY_JSON_INVALID. */
export function jsonElements(text: string): string[] {
  assertJson(text)
  return splitElements(text)
}

/** The same as {@link jsonElements} for text that is known to be valid JSON. */
export function splitElements(text: string): string[] {
  if (text[skipSpace(text, 0)] !== '[') throw skerryError('JSON_INVALID', 'an array is expected')
  return elementsIn(text)
}

/** Splits a valid JSON array into its elements, without checking it. */
export function elementsIn(text: string): string[] {
  return Array.from(partsIn(text), ([, element]) => element)
}

/** Cuts a valid JSON object or array into its fields or elements, as names and texts. An element has no name. */
export function* partsIn(text: string): Generator<[string, string], void> {
  const open = skipSpace(text, 0)
  for (let at = skipSpace(text, open + 1); !']}'.includes(text[at] ?? ']');) {
    const nameEnd = text[open] === '{' ? stringEnd(text, at) : at
    const start = nameEnd === at ? at : valueStart(text, nameEnd)
    const end = valueEnd(text, start)
    yield [nameEnd === at ? '' : nameIn(text, at, nameEnd), text.slice(start, end)]
    at = nextPart(text, end)
  }
}

/** The JSON text of an object with these fields. */
export function joinFields(fields: ReadonlyMap<string, string>): string {
  const parts: string[] = []
  fields.forEach((value, name) => parts.push(`${JSON.stringify(name)}:${value}`))
  return `{${parts.join()}}`
}

export type JsonKind = 'object' | 'array' | 'string' | 'number' | 'boolean' | 'null'

const KINDS: Readonly<Record<string, JsonKind>> = {
  '{': 'object',
  '[': 'array',
  '"': 'string',
  t: 'boolean',
  f: 'boolean',
  n: 'null',
}

/** Tells the kind of the value that begins at `at`, in text already known to be valid JSON. */
export function jsonKind(text: string, at = 0): JsonKind {
  return KINDS[text[skipSpace(text, at)]!] ?? 'number'
}

const INT64 = /^-?(0|[1-9]\d{0,18})$/

/**
 * Reads the JSON text of an integer exactly.
 * @throws SKERRY_JSON_INVALID if it is not an integer of at most 64 bits
 */
export function parseInt64(text: string): bigint {
  const value = INT64.test(text) ? BigInt(text) : undefined
  if (value === undefined || BigInt.asIntN(64, value) !== value) {
    throw skerryError('JSON_INVALID', 'an integer of at most 64 bits is expected')
  }
  return value
}

/** Decodes the quoted field name between two offsets of valid JSON. */
export function nameIn(text: string, start: number, end: number): string {
  const name = text.slice(start + 1, end - 1)
  return name.includes('\\') ? (JSON.parse(text.slice(start, end)) as string) : name
}

/** Returns the offset at which a JSON property's value starts, given the offset at which its name ends. */
export function valueStart(text: string, nameEnd: number): number {
  return skipSpace(text, skipSpace(text, nameEnd) + 1)
}

/** Skips from the end of a field or element to the next one, or to the closing bracket. */
export function nextPart(text: string, end: number): number {
  const at = skipSpace(text, end)
  return text[at] === ',' ? skipSpace(text, at + 1) : at
}

/** The offset of the first non-blank character from `at` on. */
export function skipSpace(text: string, at: number): number {
  const far = at + LONG_RUN
  while (codeAt(text, at) <= SPACE) at = at < far ? at + 1 : runEnd(BLANKS, text, at + 1)
  return at
}

/** Reads a character's code. V8 stops inlining `text.charCodeAt` after it has seen many string representations. */
const codeAt = (text: string, at: number) => String.prototype.charCodeAt.call(text, at)

const SPACE = 32
const QUOTE = 34
const COMMA = 44
const COLON = 58
const BACKSLASH = 92

/** The bit that turns the character code of `[` into that of `{`, and of `]` into that of `}`. */
const BRACE = 32
const OPEN = 91 | BRACE
const CLOSE = 93 | BRACE

const NO_BRACKET_OR_QUOTE = /[^"[\]{}]*/y

/** The end offset of the value that starts at `at` in valid JSON. */
export function valueEnd(text: string, at: number): number {
  let depth = 0
  let lastMark = at
  do {
    const char = codeAt(text, at)
    if (char === QUOTE) {
      at = stringEnd(text, at)
    } else if ((char | BRACE) === OPEN) {
      depth++
      at++
    } else if ((char | BRACE) === CLOSE) {
      depth--
      at++
    } else if (depth === 0) {
      return scalarEnd(text, at)
    } else {
      at = at - lastMark < LONG_RUN ? at + 1 : runEnd(NO_BRACKET_OR_QUOTE, text, at)
      continue
    }
    lastMark = at
  } while (depth > 0 && at < text.length)
  return at
}

/** Matches the inside of a string. The limit of 1,024 escapes prevents a stack overflow. */
const ESCAPED = /[^"\\]*(?:\\[^][^"\\]*){0,1024}/y

/** The end offset of the string that starts at `at` in valid JSON. */
export function stringEnd(text: string, at: number): number {
  const quote = text.indexOf('"', ++at)
  if (quote !== -1 && codeAt(text, quote - 1) !== BACKSLASH) return quote + 1
  // Skip at least one character, or a trailing backslash in truncated text would make this loop endless.
  while (at < text.length && text[at] !== '"') at = Math.max(at + 1, runEnd(ESCAPED, text, at))
  return Math.min(at + 1, text.length)
}

function scalarEnd(text: string, at: number): number {
  for (const far = at + LONG_RUN; at < far; at++) {
    const char = codeAt(text, at)
    // `char` is NaN at the end of the text.
    if (!(char > SPACE) || char === COMMA || (char | BRACE) === CLOSE) return at
  }
  return runEnd(/[^\0- ,\]}]*/y, text, at)
}

type Container = unknown[] | Record<string, unknown>

/**
 * Tests two valid JSON texts for the same value with fields in the same order. Whitespace, escapes and the notation of
 * numbers don't count. Integers of any size are compared exactly. Takes no memory, and stops at the first difference.
 */
export function isSameInOrder(a: string, b: string): boolean {
  for (let at = skipSpace(a, 0), otherAt = skipSpace(b, 0); at < a.length;) {
    const end = tokenEnd(a, at)
    const otherEnd = tokenEnd(b, otherAt)
    const one = a.slice(at, end)
    const other = b.slice(otherAt, otherEnd)
    if (one !== other && comparable(one) !== comparable(other)) return false
    at = skipSpace(a, end)
    otherAt = skipSpace(b, otherEnd)
  }
  return true
}

function tokenEnd(text: string, at: number): number {
  const char = codeAt(text, at)
  if (char === QUOTE) return stringEnd(text, at)
  const isMark =
    char === COMMA || char === COLON || (char | BRACE) === OPEN || (char | BRACE) === CLOSE
  return isMark ? at + 1 : scalarEnd(text, at)
}

/**
 * Compares like {@link isSameInOrder}, but the order of fields does not count either. It still counts beyond the
 * limits of an entry, since parsing such texts could exhaust the heap.
 */
export function isSameJson(left: string, right: string): boolean {
  if (left === right || isSameInOrder(left, right)) return true
  if (!isWithinLimits(left) || !isWithinLimits(right)) return false
  const pending = [parseComparable(left), parseComparable(right)]
  while (pending.length > 0) {
    const [a, b] = pending.splice(-2) as [Container | string, Container | string]
    if (typeof a === 'string' || typeof b === 'string') return a === b
    if (Array.isArray(a) !== Array.isArray(b)) return false
    const names = Array.isArray(a) ? undefined : Object.keys(a)
    const count = (names ?? (a as unknown[])).length
    if (count !== (Array.isArray(b) ? b : Object.keys(b)).length) return false
    for (let at = 0; at < count; at++) {
      const name = names?.[at] ?? at
      if (!Object.hasOwn(b, name)) return false
      const one: unknown = Reflect.get(a, name)
      const other: unknown = Reflect.get(b, name)
      if (typeof one === 'object' && typeof other === 'object') pending.push(one, other)
      else if (one !== other) return false
    }
  }
  return true
}

/** Normalises a token of JSON, so that equal values have equal texts. Long integers keep their digits. */
function comparable(json: string): string {
  if (json[0] === '"') return `"${nameIn(json, 0, json.length)}`
  if (!/^[-\d]/.test(json)) return json
  const value = Number(json)
  return !Number.isSafeInteger(value) && /^-?\d+$/.test(json) ? json : String(value)
}

/** Parses valid JSON, with the {@link comparable} text in place of each scalar. */
function parseComparable(text: string): unknown {
  const root: unknown[] = []
  const open: [Container, name: string][] = [[root, '']]
  for (let at = skipSpace(text, 0); at < text.length;) {
    const [parent] = open.at(-1)!
    if (text[at] === '}' || text[at] === ']') {
      const [, name] = open.pop()!
      // Copy a finished array to drop its spare capacity, which would triple the memory of a short one.
      setPart(open.at(-1)![0], name, Array.isArray(parent) ? parent.slice() : parent)
      at = nextPart(text, at + 1)
      continue
    }
    const nameEnd = Array.isArray(parent) ? at : stringEnd(text, at)
    const start = nameEnd === at ? at : valueStart(text, nameEnd)
    const child = text[start] === '{' ? {} : text[start] === '[' ? [] : undefined
    const end = child === undefined ? valueEnd(text, start) : start + 1
    const name = nameEnd === at ? '' : nameIn(text, at, nameEnd)
    if (child !== undefined) open.push([child, name])
    else setPart(parent, name, comparable(text.slice(start, end)))
    at = nextPart(text, end)
  }
  return root[0]
}

/** Appends to an array, or sets a field of an object. Treats `__proto__` as an ordinary name, like `JSON.parse`. */
function setPart(parent: Container, name: string, value: unknown): void {
  if (Array.isArray(parent)) parent.push(value)
  else if (name !== '__proto__') parent[name] = value
  else Object.defineProperties(parent, Object.getOwnPropertyDescriptors({ [name]: value }))
}

/** Replaces the line breaks of valid JSON, which can only occur between tokens. */
export function oneLine(json: string): string {
  if (!json.includes('\n') && !json.includes('\r')) return json
  // Split piece by piece, since millions of parts at once would fill the heap.
  return Array.from(piecesOf(json, 32 * 1024), (piece) => piece.split(/[\r\n]+/).join(' ')).join('')
}
