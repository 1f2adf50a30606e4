/** Stands for any object or array when a query compares or sorts values. All of these count as equal. */
export const COMPOSITE = Symbol('composite')

/** A JSON field's value, normalised for comparing and sorting in queries. Undefined means the field is missing. */
export type Key = undefined | null | boolean | number | bigint | string | typeof COMPOSITE

/** The number of leading characters by which queries compare strings. It bounds the size of indexes and cursors. */
export const MAX_KEY_CHARACTERS = 1024

/** A range of keys, with inclusive bounds. */
export type Span = readonly [low: Key, high: Key]

/** An upper bound for ranges: it sorts after every text that is a key. */
export const LAST_TEXT = '\uffff'.repeat(MAX_KEY_CHARACTERS + 1)

/** Matches the first `MAX_KEY_CHARACTERS` of a JSON string. An escape counts as one character. */
const KEY_PREFIX = new RegExp(String.raw`^"(?:[^"\\]|\\u.{4}|\\.){0,${MAX_KEY_CHARACTERS}}`)

/** The pseudo field name by which a query filters or sorts on an entry's path. */
export const PATH = '$path'

/** Looks up the fields of one entry. */
export interface Fields {
  /** Returns a field, such as `address.city`. `all` lists it and the others to read in the same pass. */
  (field: string, all?: readonly string[]): Key
  /** Returns the parts of a text or array that its index key omits. Absent when reading from an index. */
  whole?: (field: string) => WholeValue
}

/** The parts of a value that are costly to read. Each is computed once, however many conditions use it. */
export interface WholeValue {
  /** True if the field lies inside an array of objects, as `lines.sku` does. Its value is then an array of theirs. */
  readonly isInArray: boolean
  /** The distinct elements; undefined unless the value is an array. */
  readonly elements: ReadonlySet<Key> | undefined
  /** One element of each type. */
  readonly examples: readonly Key[]
  /** True if the value is an array with one of these elements. */
  hasAny(keys: ReadonlySet<Key>): boolean
  /** The elements that decide any comparison: the lowest and the highest number, and the same of texts. */
  readonly extremes: readonly Key[]
  /** The earliest and the latest of the elements that are times. */
  readonly period: readonly Key[]
  /**
   * The text, or the texts among the elements with a line each, as `contains` compares them. Undefined if there is
   * none.
   */
  readonly folded: string | undefined
}

/** Converts valid JSON text to a comparable value. Integers beyond 2^53 become bigints, so equal values are `===`. */
export function keyOfJson(json: string): Key {
  if (json[0] === '{' || json[0] === '[') return COMPOSITE
  const isCut = json[0] === '"' && json.length > MAX_KEY_CHARACTERS
  const value = JSON.parse(isCut ? `${KEY_PREFIX.exec(json)![0]}"` : json) as Key
  if (!isLong(value)) return value
  return BigInt(/^-?\d+$/.test(json) ? json : (value as number))
}

/** Converts a JavaScript value to the form in which queries compare it. */
export function keyOf(value: unknown): Key {
  if (typeof value === 'object') return value === null ? null : COMPOSITE
  if (typeof value === 'string') return value.slice(0, MAX_KEY_CHARACTERS)
  return typeof value === 'bigint' || isLong(value)
    ? keyOfJson(`${value as number}`)
    : (value as Key)
}

function isLong(value: unknown): boolean {
  return Number.isInteger(value) && !Number.isSafeInteger(value)
}

/** Serializes a comparable value as JSON, the inverse of {@link keyOfJson}; empty for a missing field. */
export function keyJson(key: Key): string {
  if (key === undefined) return ''
  if (key === COMPOSITE) return '{}'
  return typeof key === 'string' ? JSON.stringify(key) : `${key}`.replace('Infinity', '1e999')
}

/** Ranks the types of values in sort order: missing, null, booleans, numbers, texts, then objects and arrays. */
export function rankOf(key: Key): number {
  if (typeof key === 'string') return 4
  if (typeof key === 'number' || typeof key === 'bigint') return 3
  if (typeof key === 'boolean') return 2
  return key === undefined ? 0 : key === null ? 1 : 5
}

/** Orders values of all types. Texts are compared by their UTF-16 units. */
export function compareKeys(a: Key, b: Key): number {
  if (typeof a === 'string' && typeof b === 'string') return a < b ? -1 : a === b ? 0 : 1
  if (a === b) return 0
  return rankOf(a) - rankOf(b) || ((a as string) < (b as string) ? -1 : 1)
}
