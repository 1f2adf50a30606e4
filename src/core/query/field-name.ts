import { isObject } from '../value.ts'
import { type Key, keyOf, PATH } from './key.ts'

/** Names an entry's time of creation in a query. */
export const CREATED = '$created'

/** Names the time of an entry's last write, which may be its creation. */
export const UPDATED = '$updated'

const MAX_CHARACTERS = 4096

/** Matches a JSON string. */
export const QUOTED = String.raw`"(?:[^"\\\0-\x1f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"`

const NAME = new RegExp(String.raw`(?:(${QUOTED})|([^.:<>=!]+))(?:\.(?!$)|$)`, 'gy')

/** Caches {@link namesOf}, which a scan calls for each entry. */
const splits = new Map<string, readonly string[]>()
const MAX_SPLITS = 512

/** Caches {@link canonical}. */
const spellings = new WeakMap<readonly string[], string>()

/** The parts of an entry that a query can name besides its data. */
export interface Envelope {
  readonly path: string
  readonly created?: bigint
  readonly updated?: bigint
}

/** Splits a member such as `maker."Art.-Nr."` into the names that lead to it. Returns none if it is malformed. */
export function namesOf(member: string): readonly string[] {
  let names = splits.get(member)
  if (names !== undefined) return names
  const parts = [...member.matchAll(NAME)]
  if (parts.map(([text]) => text).join('') !== member) return []
  names = parts.map(([, quoted, bare]) => bare ?? (JSON.parse(quoted!) as string))
  if (splits.size === MAX_SPLITS) splits.clear()
  splits.set(member, names)
  return names
}

/** Returns the same text for all spellings of a member, such as `a.b` and `"a".b`. */
export function canonical(member: string): string {
  if (!member.includes('"')) return member
  const names = namesOf(member)
  let text = spellings.get(names)
  if (text !== undefined) return text
  text = names.map((name) => (/^[^".:<>=!]+$/.test(name) ? name : JSON.stringify(name))).join('.')
  // In quotes, these name fields of the data.
  if (text === PATH || isOwnTime(text)) text = `"${text}"`
  spellings.set(names, text)
  return text
}

export function isMember(member: unknown): boolean {
  return typeof member === 'string' && member.length <= MAX_CHARACTERS && namesOf(member).length > 0
}

export function isOwnTime(member: string | undefined): boolean {
  return member === CREATED || member === UPDATED
}

/** Reads `$path`, `$created` or `$updated`; undefined for a member of the data. */
export function ownKey(entry: Envelope, member: string): Key {
  if (member === PATH) return entry.path
  if (!isOwnTime(member)) return undefined
  return keyOf((member === UPDATED && entry.updated) || entry.created)
}

/** True if an array may lie on the way to the member. */
export function isNested(member: string): boolean {
  return namesOf(member).length > 1
}

/** Reads a member of parsed data. Inside an array of objects, it is the array of their values. */
export function memberOf(data: unknown, member: string): unknown {
  return Array.isArray(data) ? undefined : valueAt(data, namesOf(member))
}

function valueAt(data: unknown, names: readonly string[]): unknown {
  const [name, ...rest] = names
  if (name === undefined) return data
  if (!Array.isArray(data))
    return isObject(data) && Object.hasOwn(data, name) ? valueAt(data[name], rest) : undefined
  const values = data
    .map((element) => (Array.isArray(element) ? undefined : valueAt(element, names)))
    .filter((value) => value !== undefined)
  return values.length === 0 ? undefined : values.flat()
}
