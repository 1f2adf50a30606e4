import { CommaList } from '../../core/comma-list.ts'
import { elementsIn, type JsonKind, jsonKind, partsIn } from '../../core/json.ts'
import { pairElements } from './pair-elements.ts'

/** The nesting depth to which a filter's result is compared with its input, to keep the text of unchanged parts. */
const MAX_DEPTH = 8

/** The length from which a value is compared part by part only. */
const LONG = 32 * 1024

/** Matches integer keys. JavaScript lists them first, so their order is ignored. */
const INDEX = /^(0|[1-9]\d{0,9})$/

/** Matches each number that parsing may round. */
const MANY_DIGITS = /[\d.]{16}/

/** Matches those numbers whole. One with an exponent ends at its `e`, and so never prints alike. */
const LONG_NUMBERS = /[\d.]{16,}[eE]?/g

/**
 * Prints a filter's result as JSON. Unchanged parts keep their original text, so that numbers keep their exact digits.
 * @param text the filter's input, valid JSON
 * @throws TypeError if JSON can't express the value
 */
export function printLike(text: string, value: unknown): string {
  const after = ofValue(text, value, 0)
  if (after === undefined) throw new TypeError('what it returned is not JSON')
  return after
}

/** False if parsing changes no digit of this JSON, as with the long fractions that JavaScript has printed. */
export function mayRound(json: string): boolean {
  if (!MANY_DIGITS.test(json)) return false
  return json.matchAll(LONG_NUMBERS).some(([digits]) => `${Number(digits)}` !== digits)
}

/** Returns the JSON `written` with the stored digits of each number that it repeats as JavaScript rounds it. */
export function keepDigits(stored: string, written: string): string {
  return mayRound(stored) ? ofJson(stored, written, 0) : written
}

/** The JSON of a part; undefined if JSON leaves the part out. */
type Printed = string | undefined

/** Prints a part of a filter's result, given its original `text`. */
type Print<T> = (text: string | undefined, part: T, depth: number) => Printed

/** The fields or elements of a container in the result. Elements have empty names. */
type After<T> = Iterable<[name: string, part: T]>

/** Serialises a long value part by part against its original text. A full copy would take much memory. */
function ofValue(text: string | undefined, value: unknown, depth: number): Printed {
  const isLong = text !== undefined && text.length >= LONG && isPlainContainer(value)
  if (isLong && isSplit(text, Array.isArray(value) ? 'array' : 'object', depth)) {
    const printed = ofParts(text, partsOf(value), ofValue, depth)
    return printed ?? printMoved(text, JSON.stringify(value), depth)
  }
  const json = JSON.stringify(value) as string | undefined
  return json === undefined || json === text ? json : ofJson(text, json, depth)
}

function ofJson(text: string | undefined, json: string, depth: number): string {
  if (text === undefined || text === json) return json
  const hasParts = isSplit(text, jsonKind(json), depth)
  const isShort = text.length < LONG
  // Compare long values part by part only, since parsing them again would take much memory.
  if (!hasParts || isShort) {
    const normal = JSON.stringify(JSON.parse(text))
    if (normal === json) return text
    if (normal === text || !hasParts) return json
  }
  if (isShort && jsonKind(text) === 'array' && MANY_DIGITS.test(text))
    return printMoved(text, json, depth)
  return ofParts(text, partsIn(json), ofJson, depth) ?? printMoved(text, json, depth)
}

/** Prints an array in which a filter may have added, removed or sorted elements. */
function printMoved(text: string, json: string, depth: number): string {
  if (!MANY_DIGITS.test(text)) return json
  const before = elementsIn(text)
  const sources = pairElements(JSON.parse(text) as unknown[], JSON.parse(json) as unknown[])
  const printed = elementsIn(json).map((element, at) => {
    const source = sources[at]
    return source === undefined ? element : ofJson(before[source], element, depth + 1)
  })
  return `[${printed.join()}]`
}

function isSplit(text: string, kind: JsonKind, depth: number): boolean {
  return depth < MAX_DEPTH && (kind === 'object' || kind === 'array') && kind === jsonKind(text)
}

/** Prints the fields or elements of a container. Gives undefined if an array has changed its length. */
function ofParts<T>(text: string, after: After<T>, print: Print<T>, depth: number): Printed {
  return (jsonKind(text) === 'object' ? ofFields : ofElements)(text, after, print, depth + 1)
}

function ofFields<T>(text: string, after: After<T>, print: Print<T>, depth: number) {
  const [before, names] = [new Map<string, string>(), [] as string[]]
  for (const [name, value] of partsIn(text)) {
    if (!before.has(name) && !INDEX.test(name)) names.push(name)
    before.set(name, value)
  }
  const order = names.values()
  const parts = new CommaList()
  let [isSame, count] = [true, 0]
  for (const [name, part] of after) {
    const old = before.get(name)
    const printed = print(old, part, depth)
    if (printed === undefined) continue
    isSame &&= printed === old && (INDEX.test(name) || name === order.next().value)
    count++
    parts.add(`${JSON.stringify(name)}:${printed}`)
  }
  return isSame && count === before.size ? text : `{${parts.text}}`
}

function ofElements<T>(text: string, after: After<T>, print: Print<T>, depth: number) {
  const before = partsIn(text)
  const parts = new CommaList()
  let isSame = true
  for (const [, part] of after) {
    const old = before.next().value?.[1]
    if (old === undefined) return undefined
    const printed = print(old, part, depth) ?? 'null'
    isSame &&= printed === old
    parts.add(printed)
  }
  if (!before.next().done) return undefined
  return isSame ? text : `[${parts.text}]`
}

/** Lists the fields or elements of a value, as `partsIn` does for a text. */
function* partsOf(value: object): After<unknown> {
  if (Array.isArray(value)) for (const element of value as unknown[]) yield ['', element]
  else for (const name of Object.keys(value)) yield [name, Reflect.get(value, name)]
}

function isPlainContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
