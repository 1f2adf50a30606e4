import { findingParts, type JsonKind, jsonKind, parsing, partsIn } from '../../core/json.ts'
import {
  isFlat,
  isPlainContainer,
  Parts,
  partsOf,
  PIECE_CHARACTERS,
  printing,
} from '../../core/print.ts'
import { STEP_CHARACTERS, type Steps } from '../../core/turns.ts'

/** The nesting depth to which a filter's result is compared with its input, to keep the text of unchanged parts. */
const MAX_DEPTH = 8

/** Matches integer keys. JavaScript lists them first, so their order is ignored. */
const INDEX = /^(0|[1-9]\d{0,9})$/

/**
 * Prints a filter's result as JSON. Unchanged parts keep their original text, so that numbers keep their exact digits.
 * @param text the filter's input, valid JSON
 * @throws TypeError if JSON can't express the value
 */
export function* restating(text: string, value: unknown): Steps<string> {
  const json = text.length < STEP_CHARACTERS ? JSON.stringify(value) : undefined
  const after = yield* json === undefined ? ofValue(text, value, 0) : ofJson(text, json, 0)
  if (after === undefined) throw new TypeError('what it returned is not JSON')
  return after
}

/** The JSON of a part; undefined if JSON leaves the part out. */
type Restated = Steps<string | undefined>

/** Prints a part of a filter's result, given its original `text`. */
type Restate<T> = (text: string | undefined, part: T, depth: number) => Restated

/** The members or elements of a container in the result. Elements have empty names. */
type After<T> = Iterable<[name: string, part: T]>

/** Serialises a long value part by part against its original text. A full copy would take much memory. */
function* ofValue(text: string | undefined, value: unknown, depth: number): Restated {
  const isLong = text !== undefined && text.length >= STEP_CHARACTERS && isPlainContainer(value)
  if (isLong && isSplit(text, Array.isArray(value) ? 'array' : 'object', depth)) {
    return (yield* ofParts(text, partsOf(value), ofValue, depth)) ?? (yield* printing(value))
  }
  const isLongString = typeof value === 'string' && !isFlat(value) && text?.[0] === '"'
  // Reuse the original JSON of an unchanged long string. Serialising it again would copy it several times.
  if (isLongString && (yield* parsing(text)) === value) return text
  const json = isFlat(value) ? JSON.stringify(value) : yield* printing(value)
  return json === undefined || json === text ? json : yield* ofJson(text, json, depth)
}

function* ofJson(text: string | undefined, json: string, depth: number): Steps<string> {
  if (text === undefined || text === json) return json
  const hasParts = isSplit(text, jsonKind(json), depth)
  const isShort = text.length < STEP_CHARACTERS
  // Compare long values part by part only, since parsing them again would take much memory.
  if (!hasParts || isShort) {
    const value = yield* parsing(text)
    const normal = isShort ? JSON.stringify(value) : yield* printing(value)
    if (normal === json) return text
    if (normal === text || !hasParts) return json
  }
  return (yield* ofParts(text, partsIn(json), ofJson, depth)) ?? json
}

function isSplit(text: string, kind: JsonKind, depth: number): boolean {
  return depth < MAX_DEPTH && (kind === 'object' || kind === 'array') && kind === jsonKind(text)
}

/** Restates the members or elements of a container. Gives undefined if an array has changed its length. */
function ofParts<T>(text: string, after: After<T>, restate: Restate<T>, depth: number): Restated {
  return (jsonKind(text) === 'object' ? ofMembers : ofElements)(text, after, restate, depth + 1)
}

function* ofMembers<T>(text: string, after: After<T>, restate: Restate<T>, depth: number) {
  const [before, names] = [new Map<string, string>(), [] as string[]]
  for (const [name, value] of partsIn(text, yield* findingParts(text))) {
    if (!before.has(name) && !INDEX.test(name)) names.push(name)
    if (before.set(name, value).size % 128 === 0 || value.length > PIECE_CHARACTERS) yield
  }
  const order = names.values()
  yield
  const parts = new Parts()
  let [isSame, count] = [true, 0]
  for (const [name, part] of after) {
    const old = before.get(name)
    const restated = yield* restate(old, part, depth)
    if (restated === undefined) continue
    isSame &&= restated === old && (INDEX.test(name) || name === order.next().value)
    count++
    if (parts.add(`${JSON.stringify(name)}:${restated}`)) yield
  }
  return isSame && count === before.size ? text : `{${parts.text}}`
}

function* ofElements<T>(text: string, after: After<T>, restate: Restate<T>, depth: number) {
  const before = partsIn(text, yield* findingParts(text))
  const parts = new Parts()
  let isSame = true
  for (const [, part] of after) {
    const old = before.next().value?.[1]
    if (old === undefined) return undefined
    if (old.length > PIECE_CHARACTERS) yield
    const restated = (yield* restate(old, part, depth)) ?? 'null'
    isSame &&= restated === old
    if (parts.add(restated)) yield
  }
  if (!before.next().done) return undefined
  return isSame ? text : `[${parts.text}]`
}
