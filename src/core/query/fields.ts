import type { Entry } from '../entry.ts'
import { nameIn, nextPart, skipSpace, stringEnd, valueEnd, valueStart } from '../json.ts'
import { type Fields, type Key, keyOfJson, PATH } from './key.ts'

/** The length from which searching data for a name is faster than stepping over its members. */
const SEARCHED_FROM = 1024

/** Returns a cached lookup of an entry's JSON fields by name. It reads raw text, so big integers stay exact. */
export function fieldsOf(entry: Pick<Entry, 'path' | 'data'>): Fields {
  const keys = new Map<string, Key>()
  return (member) => {
    if (member === PATH) return entry.path
    if (!keys.has(member)) keys.set(member, keyOfMember(memberJson(entry.data!, member.split('.'))))
    return keys.get(member)
  }
}

/**
 * Cuts a member out of a JSON text without parsing the other members. Of two members with one name, the last counts.
 * @param names the member's name, preceded by the names of the objects around it
 */
export function memberJson(data: string, names: readonly string[]): string | undefined {
  let from = skipSpace(data, 0)
  let to = 0
  try {
    for (const name of names) {
      if (data[from] !== '{') return undefined
      let at = skipSpace(data, from + 1)
      const last = data.length < SEARCHED_FROM ? Infinity : lastPlaceOf(data, name)
      from = -1
      while (data[at] === '"' && at <= last) {
        const nameEnd = stringEnd(data, at)
        const start = valueStart(data, nameEnd)
        const end = valueEnd(data, start)
        // Escapes only make a name longer.
        if (nameEnd - at - 2 >= name.length && nameIn(data, at, nameEnd) === name) {
          from = start
          to = end
        }
        at = nextPart(data, end)
      }
    }
  } catch {
    // Links don't check data. A text that is no JSON must not fail each query of its glob.
    return undefined
  }
  return from === -1 ? undefined : data.slice(from, to)
}

/** Returns the last offset at which the name may occur. A text search is far faster than a walk over all members. */
function lastPlaceOf(data: string, name: string): number {
  // Give up if the name could be written with JSON escapes. For a plain name, that takes an escaped ASCII code.
  if (data.includes('\\') && (/[^\w-]/.test(name) || /\\u00[2-7]/.test(data))) return Infinity
  let last = -1
  for (let at = 0; (at = data.indexOf(`${name}"`, at + 1)) !== -1;) last = at
  return last
}

/** Converts a member's JSON text to the value that queries compare. Invalid JSON counts as a missing member. */
export function keyOfMember(json: string | undefined): Key {
  try {
    return json === undefined ? undefined : keyOfJson(json)
  } catch {
    return undefined
  }
}
