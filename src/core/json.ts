import { messageOf, skerryError } from './errors.ts'
import {
  BLANKS,
  charactersEnd,
  isWithinLimits,
  LONG_RUN,
  runEnd,
  scanningJson,
} from './json-scan.ts'
import { detached } from './text.ts'
import { atOnce, endsStep, STEP_CHARACTERS, type Steps } from './turns.ts'

// `JSON.parse` rounds integers beyond 2^53, and stamps are int64 nanoseconds. So JSON that carries
// stamps is checked as a whole and then cut into the texts of its parts; data is never parsed and
// printed again on its way through.

/** The text length, in characters, from which Skerry's JSON scanner validates faster than `JSON.parse`. */
const LONG = 4096

/**
 * Checks that `text` is one JSON value (RFC 8259).
 * @throws SKERRY_JSON_INVALID
 */
export function assertJson(text: string): void {
  if (text.length >= LONG) return void atOnce(scanningJson(text))
  try {
    JSON.parse(text)
  } catch (error) {
    throw skerryError('JSON_INVALID', messageOf(error))
  }
}

/**
 * Splits a JSON object into the JSON text of each member, by name. If a name occurs twice, the last counts.
 * @throws SKERRY_JSON_INVALID if the text is not a JSON object
 */
export function jsonMembers(text: string): Map<string, string> {
  assertJson(text)
  return splitMembers(text)
}

/** The same as {@link jsonMembers} for text that is known to be valid JSON. */
export function splitMembers(text: string, ends?: number[]): Map<string, string> {
  if (text[skipSpace(text, 0)] !== '{') throw skerryError('JSON_INVALID', 'an object is expected')
  return ends === undefined ? membersIn(text) : new Map(partsIn(text, ends))
}

/** Splits a valid JSON object into its members, without checking it. Stops after `most` names. */
export function membersIn(text: string, most = Infinity): Map<string, string> {
  const members = new Map<string, string>()
  let at = skipSpace(text, skipSpace(text, 0) + 1)
  while (text[at] === '"' && members.size < most) {
    const nameEnd = stringEnd(text, at)
    const name = nameIn(text, at, nameEnd)
    const start = valueStart(text, nameEnd)
    const end = valueEnd(text, start)
    members.set(name, text.slice(start, end))
    at = nextPart(text, end)
  }
  return members
}

/** Counts the members of a valid JSON object. Stops as soon as the count exceeds `most`. */
export function countMembers(text: string, most: number): number {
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
export function splitElements(text: string, ends?: number[]): string[] {
  if (text[skipSpace(text, 0)] !== '[') throw skerryError('JSON_INVALID', 'an array is expected')
  return elementsIn(text, ends)
}

/** Splits a valid JSON array into its elements, without checking it. */
export function elementsIn(text: string, ends?: number[]): string[] {
  return Array.from(partsIn(text, ends), ([, element]) => element)
}

/**
 * Cuts a valid JSON object or array into its members or elements, as names and texts. An element has no name.
 * @param ends the end offsets of the parts, if a scan has found them. The search for one end can't pause.
 */
export function* partsIn(text: string, ends?: number[]): Generator<[string, string], void> {
  const open = skipSpace(text, 0)
  for (let at = skipSpace(text, open + 1), part = 0; !']}'.includes(text[at] ?? ']'); part++) {
    const nameEnd = text[open] === '{' ? stringEnd(text, at) : at
    const start = nameEnd === at ? at : valueStart(text, nameEnd)
    const end = ends?.[part] ?? valueEnd(text, start)
    yield [nameEnd === at ? '' : nameIn(text, at, nameEnd), text.slice(start, end)]
    at = nextPart(text, end)
  }
}

/** Lists the end offset of each member or element, for {@link partsIn}. Yields regularly. */
export function* findingParts(text: string): Steps<number[]> {
  const [ends, open] = [[] as number[], skipSpace(text, 0)]
  for (let at = skipSpace(text, open + 1); !']}'.includes(text[at] ?? ']');) {
    const start = text[open] === '{' ? valueStart(text, stringEnd(text, at)) : at
    ends.push(yield* findingEnd(text, start))
    if (endsStep(at, (at = nextPart(text, ends.at(-1)!)))) yield
  }
  return ends
}

/** The JSON text of an object with these members. */
export function joinMembers(members: ReadonlyMap<string, string>): string {
  return `{${Array.from(members, ([name, value]) => `${JSON.stringify(name)}:${value}`).join()}}`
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

/** Decodes the quoted member name between two offsets of valid JSON. */
export function nameIn(text: string, start: number, end: number): string {
  const name = text.slice(start + 1, end - 1)
  return name.includes('\\') ? (JSON.parse(text.slice(start, end)) as string) : name
}

/** Returns the offset at which a JSON property's value starts, given the offset at which its name ends. */
export function valueStart(text: string, nameEnd: number): number {
  return skipSpace(text, skipSpace(text, nameEnd) + 1)
}

/** Skips from the end of a member or element to the next one, or to the closing bracket. */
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

/** Finds the end offset of the JSON value at `at`. Yields regularly inside a large array or object. */
export function* findingEnd(text: string, at: number): Steps<number> {
  const open = { depth: 0 }
  while ((at = valueEnd(text, at, open)) < text.length && open.depth > 0) yield
  return at
}

/**
 * The end offset of the value that starts at `at` in valid JSON.
 * @param open makes the search resumable: it stops after 32 Ki characters, and saves its nesting depth here
 */
export function valueEnd(text: string, at: number, open?: { depth: number }): number {
  const to = open ? Math.min(at + STEP_CHARACTERS, text.length) : text.length
  let depth = open?.depth ?? 0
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
      at = at - lastMark < LONG_RUN ? at + 1 : charactersEnd(text, at, NO_BRACKET_OR_QUOTE)
      continue
    }
    lastMark = at
  } while (depth > 0 && at < to)
  if (open) open.depth = depth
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

/** The number of JSON members and elements that are parsed or compared before yielding to other work. */
const PARTS_IN_STEP = 128

type Container = unknown[] | Record<string, unknown>

/**
 * Tests two valid JSON texts for the same value with members in the same order. Whitespace, escapes and the notation of
 * numbers don't count. Integers of any size are compared exactly. Takes no memory, and stops at the first difference.
 */
export function* comparingInOrder(a: string, b: string): Steps<boolean> {
  const at: [number, number] = [0, 0]
  while (at[0] < a.length) {
    if (!matchTokens(a, b, at)) return false
    yield
  }
  return true
}

/** Compares the next 32 Ki characters, token by token unless their text is equal, and advances both offsets. */
function matchTokens(a: string, b: string, offsets: [number, number]): boolean {
  let [at, otherAt] = [skipSpace(a, offsets[0]), skipSpace(b, offsets[1])]
  const piece = a.slice(at, at + STEP_CHARACTERS)
  const same = piece === b.slice(otherAt, otherAt + piece.length) ? wholeTokens(piece) : 0
  for (const to = at + piece.length; same === 0 && at < to;) {
    const end = tokenEnd(a, at)
    const otherEnd = tokenEnd(b, otherAt)
    const one = a.slice(at, end)
    const other = b.slice(otherAt, otherEnd)
    if (one !== other && comparable(one) !== comparable(other)) return false
    at = skipSpace(a, end)
    otherAt = skipSpace(b, otherEnd)
  }
  offsets.splice(0, 2, at + same, otherAt + same)
  return true
}

/** Measures a prefix of complete tokens in truncated JSON, up to its last string or comma; 0 if there is none. */
function wholeTokens(piece: string): number {
  for (let at = 0; ;) {
    const quote = piece.indexOf('"', at)
    if (quote === -1) return Math.max(at, piece.lastIndexOf(',') + 1)
    if ((at = stringEnd(piece, quote)) === piece.length) return quote
  }
}

function tokenEnd(text: string, at: number): number {
  const char = codeAt(text, at)
  if (char === QUOTE) return stringEnd(text, at)
  const isMark =
    char === COMMA || char === COLON || (char | BRACE) === OPEN || (char | BRACE) === CLOSE
  return isMark ? at + 1 : scalarEnd(text, at)
}

/**
 * Compares like {@link comparingInOrder}, but the order of members does not count either. It still counts beyond the
 * limits of an entry, since parsing such texts could exhaust the heap.
 */
export function* comparing(left: string, right: string): Steps<boolean> {
  if (left === right || (yield* comparingInOrder(left, right))) return true
  if (!(yield* isWithinLimits(left)) || !(yield* isWithinLimits(right))) return false
  const pending = [yield* parsing(left, comparable), yield* parsing(right, comparable)]
  while (pending.length > 0) {
    const [a, b] = pending.splice(-2) as [Container | string, Container | string]
    if (typeof a === 'string' || typeof b === 'string') return a === b
    if (Array.isArray(a) !== Array.isArray(b)) return false
    const names = Array.isArray(a) ? undefined : Object.keys(a)
    yield
    const count = (names ?? (a as unknown[])).length
    if (count !== (Array.isArray(b) ? b : Object.keys(b)).length) return false
    for (let at = 0; at < count; at++) {
      if (at % PARTS_IN_STEP === 0) yield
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

/**
 * Parses valid JSON incrementally, yielding at intervals so that other work can run.
 * @param scalarOf makes the value of a string, number or literal from its JSON text
 */
export function* parsing(
  text: string,
  scalarOf: (json: string) => unknown = plainScalar,
): Steps<unknown> {
  if (text.length < STEP_CHARACTERS && scalarOf === plainScalar) return JSON.parse(text) as unknown
  const root: unknown[] = []
  const open: [Container, name: string][] = [[root, '']]
  for (let at = skipSpace(text, 0), parts = 1; at < text.length; parts++) {
    if (parts % PARTS_IN_STEP === 0) yield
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
    // Yield in proportion to the value's length. The number of yields decides if a write is prepared before its commit.
    for (let step = at; step < end && endsStep(step, end); step += STEP_CHARACTERS) yield
    const name = nameEnd === at ? '' : nameIn(text, at, nameEnd)
    const isLong = end - start > STEP_CHARACTERS && text[start] === '"' && scalarOf === plainScalar
    if (child !== undefined) open.push([child, name])
    else if (isLong) setPart(parent, name, yield* unquoting(text.slice(start, end)))
    else setPart(parent, name, scalarOf(text.slice(start, end)))
    at = nextPart(text, end)
  }
  return root[0]
}

/** Parses a long JSON string in chunks, and yields after each. */
function* unquoting(json: string): Steps<string> {
  if (!json.includes('\\')) return detached(json.slice(1, -1))
  let [value, at] = ['', 1]
  for (let to; (to = charactersEnd(json, at)) > at; at = to)
    yield void (value += JSON.parse(`"${json.slice(at, to)}"`) as string)
  // Parse the rest too, so that an invalid escape throws instead of truncating the string.
  return value + (JSON.parse(`"${json.slice(at)}`) as string)
}

/** The prefix that takes a string beyond 10 characters. V8 interns shorter ones, in a table that is slow to grow. */
const PADDING = ' '.repeat(11)

/** Parses a scalar. Pads a short string meanwhile, so that it is not interned. */
function plainScalar(json: string): unknown {
  if (json[0] !== '"' || json.length > 6 * PADDING.length) return JSON.parse(json)
  return (JSON.parse(`"${PADDING}${json.slice(1)}`) as string).slice(PADDING.length)
}

/** Appends to an array, or sets a member of an object. Treats `__proto__` as an ordinary name, like `JSON.parse`. */
function setPart(parent: Container, name: string, value: unknown): void {
  if (Array.isArray(parent)) parent.push(value)
  else if (name !== '__proto__') parent[name] = value
  else Object.defineProperties(parent, Object.getOwnPropertyDescriptors({ [name]: value }))
}
