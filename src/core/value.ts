import { elementsIn, fieldsIn } from './json.ts'
import { isGlob } from './path.ts'

/** An entry with its data as a plain value. */
export interface StateEntry<T = unknown> {
  /** The path, such as `users/42`. */
  readonly path: string
  /** The last segment of the path. */
  readonly index: string
  /** The time of the entry's first write, in nanoseconds since the Unix epoch, not rounded. */
  readonly created: bigint
  /** The time of the entry's last overwrite, in nanoseconds since the Unix epoch; 0n if never overwritten. */
  readonly updated: bigint
  /** The value, as `JSON.parse` reads it: integers beyond 2^53 are rounded. */
  readonly data: T
}

/** The value of a path (an entry, or null if missing) or of a glob (a list). */
export type Value = StateEntry | null | readonly StateEntry[]

/** The numbers to add to fields, nested as the data is: `{ left: -1, sizes: { m: -1 } }`. */
export interface Amounts {
  readonly [field: string]: number | Amounts
}

/**
 * Lets `JSON.stringify` serialise an entry, by writing its times as decimal strings. The method is not enumerable, so
 * that the entry can still be cloned and compared as plain data.
 */
export function serializable<E extends object>(entry: E): E {
  return Object.defineProperty(entry, 'toJSON', TO_JSON)
}

const TO_JSON = {
  configurable: true,
  writable: true,
  value(this: StateEntry) {
    return { ...this, created: `${this.created}`, updated: `${this.updated}` }
  },
}

/** Parses the data of an entry, or a part of it. */
export type ParseData = (json: string) => unknown

/** Parses an entry from valid JSON; null for the placeholder of a missing entry. */
export function readEntry(text: string, parse: ParseData = JSON.parse): StateEntry | null {
  const fields = fieldsIn(text)
  const path = fields.get('path')
  if (path === undefined) return null
  return {
    path: JSON.parse(path) as string,
    index: JSON.parse(fields.get('index')!) as string,
    created: BigInt(fields.get('created')!),
    updated: BigInt(fields.get('updated')!),
    data: parse(fields.get('data')!),
  }
}

/** Parses the value of a path or glob from valid JSON. */
export function readValue(pattern: string, text: string, parse?: ParseData): Value {
  if (!isGlob(pattern)) return text === 'null' ? null : readEntry(text, parse)
  return elementsIn(text).map((element) => readEntry(element, parse)!)
}

/**
 * Serializes a value as JSON. Undefined object fields are left out, as by `JSON.stringify`. Any other part that
 * `JSON.stringify` would silently change or drop causes an error.
 * @throws TypeError or RangeError for undefined, a function, a symbol, a BigInt, a non-finite number, a hole in an
 * array, an invalid Date, an Error, a DOM event, a Map, a Set, a Blob, a buffer, a circular reference, or too deep nesting
 */
export function jsonOf(value: unknown): string {
  if (isPlain(value, PLAIN_DEPTH)) return JSON.stringify(value)
  const text = JSON.stringify(asserted(value, 'it'), assertField) as string | undefined
  if (text === undefined) throw new TypeError('it is undefined')
  return text
}

/** A replacer for `JSON.stringify`, which passes the result of a field's `toJSON` as `part`. */
function assertField(this: Record<string, unknown>, name: string, part: unknown): unknown {
  const label = name === '' ? 'it' : `'${name}'`
  if (part === null && isInvalidDate(this[name])) throw new TypeError(`${label} is an invalid Date`)
  // Arrays are checked as a whole, so an undefined part here is an object's field.
  return part === undefined ? part : asserted(part, label)
}

function isInvalidDate(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Date]' && Number.isNaN(Number(value))
}

/** The nesting depth to which a value gets the fast check for JSON safety. Deeper values are checked more slowly. */
const PLAIN_DEPTH = 32

/** True if the value can be serialised as JSON without loss. May return false when unsure. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) {
    return typeof value === 'number'
      ? Number.isFinite(value)
      : typeof value === 'string' || typeof value === 'boolean' || value === null
  }
  // `toJSON` may return a value that JSON can't express.
  if (depth === 0 || 'toJSON' in value) return false
  if (Array.isArray(value)) {
    for (const item of value as unknown[]) if (!isPlain(item, depth - 1)) return false
    return true
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false
  const fields = value as Record<string, unknown>
  for (const name in fields) {
    const field = fields[name]
    if (field !== undefined && !isPlain(field, depth - 1)) return false
  }
  return true
}

/** Returns `value`, or throws a TypeError if JSON can't express it. Nested values are not checked. */
function asserted(value: unknown, name: string): unknown {
  const fault = faultOf(value)
  if (fault !== undefined) throw new TypeError(`${name} ${fault}`)
  return value
}

function faultOf(value: unknown): string | undefined {
  switch (typeof value) {
    case 'undefined':
    case 'function':
    case 'symbol':
      return `is ${typeof value === 'undefined' ? '' : 'a '}${typeof value}`
    case 'bigint':
      return `is the BigInt ${value}`
    case 'number':
      return Number.isFinite(value) ? undefined : `is ${value}`
    case 'object':
      return faultOfObject(value)
    default:
      return undefined
  }
}

function faultOfObject(value: object | null): string | undefined {
  if (Array.isArray(value)) {
    return value.includes(undefined) ? 'is a list that holds undefined' : undefined
  }
  if (value instanceof Map || value instanceof Set) return 'is a Map or Set'
  if (value === null || 'toJSON' in value) return undefined
  const type = Object.prototype.toString.call(value).slice(8, -1)
  if (value instanceof Error || type === 'Error') return 'is an Error; write its message instead'
  if (ArrayBuffer.isView(value) || /^(Blob|File|(Shared)?ArrayBuffer)$/.test(type))
    return `is binary (${type}); store it by files.put, and write its reference`
  if (type !== 'Object' && 'isTrusted' in value)
    return `is an event (${type}); write the value that it carries`
  // Built-in objects such as a Map have no fields, so JSON would lose their content.
  const isOpaque = !/^(Object|Number|String|Boolean)$/.test(type) && Object.keys(value).length === 0
  return isOpaque ? `is of the type ${type}, which would be stored as {}` : undefined
}

/** Copies the arrays and plain objects of an argument that is read later, since its caller may change them. */
export function snapshotOf<T>(value: T, depth = 8): T {
  if (!isObject(value) || depth === 0) return value
  const copy = (part: unknown) => snapshotOf(part, depth - 1)
  if (Array.isArray(value)) return value.map(copy) as T
  if (Object.getPrototypeOf(value) !== Object.prototype) return value
  return {
    ...value,
    ...Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copy(part)])),
  }
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

/** True for an object that is not an array. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return isObject(value) && !Array.isArray(value)
}
