import type { Entry } from '../entry.ts'
import { jsonKind, membersIn } from '../json.ts'
import { type Fields, type Key, keyOf, keyOfJson, MAX_KEY_CHARACTERS, PATH } from './key.ts'
import { memberOf } from './target.ts'

/** Reads members from the JSON text of an entry, exactly. The text is read once, when it is first needed. */
export function fieldsOf(entry: Pick<Entry, 'path' | 'data'>): Fields {
  let parsed: unknown
  let exact: Fields | undefined
  return (member) => {
    if (member === PATH) return entry.path
    try {
      // Parsing is the fastest way for a short text, but it rounds long integers.
      if (entry.data!.length <= MAX_KEY_CHARACTERS) {
        const key = keyOf(memberOf((parsed ??= JSON.parse(entry.data!)), member))
        if (typeof key !== 'bigint') return key
      }
      return (exact ??= splitFields(entry.data!))(member)
    } catch {
      // Links don't check data. A text that is no JSON must not fail each query of its glob.
      return undefined
    }
  }
}

/** Cuts members out of the text, and parses only these. */
function splitFields(data: string): Fields {
  const objects = new Map<string, ReadonlyMap<string, string> | undefined>()
  const keys = new Map<string, Key>()
  const jsonAt = (member: string): string | undefined => {
    const dot = member.lastIndexOf('.')
    const parent = member.slice(0, Math.max(0, dot))
    if (!objects.has(parent)) {
      const json = parent === '' ? data : jsonAt(parent)
      objects.set(parent, json && jsonKind(json) === 'object' ? membersIn(json) : undefined)
    }
    return objects.get(parent)?.get(member.slice(dot + 1))
  }
  return (member) => {
    const json = jsonAt(member)
    if (json !== undefined && !keys.has(member)) keys.set(member, keyOfJson(json))
    return keys.get(member)
  }
}
