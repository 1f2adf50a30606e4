import type { Entry } from '../entry.ts'
import { jsonKind, membersIn } from '../json.ts'
import { type Fields, type Key, keyOfJson, PATH } from './key.ts'

/** Reads members from the JSON text of an entry, exactly. Each object is split once, when it is first needed. */
export function fieldsOf(entry: Pick<Entry, 'path' | 'data'>): Fields {
  let top: Members | undefined
  let nested: Map<string, Members> | undefined
  const jsonAt = (member: string): string | undefined => {
    if (!member.includes('.')) return (top ??= membersOf(entry.data!)).get(member)
    const parent = member.slice(0, member.lastIndexOf('.'))
    nested ??= new Map()
    if (!nested.has(parent)) nested.set(parent, membersOf(jsonAt(parent)))
    return nested.get(parent)!.get(member.slice(parent.length + 1))
  }
  let lastMember = PATH
  let lastKey: Key = entry.path
  const keyAt = (member: string): Key => {
    try {
      const json = jsonAt(member)
      return json === undefined ? undefined : keyOfJson(json)
    } catch {
      // Links don't check data. A text that is no JSON has no members, and must not fail each query of its glob.
      return undefined
    }
  }
  return (member) => {
    // Many views ask for the same member in a row.
    if (member !== lastMember) lastKey = member === PATH ? entry.path : keyAt(member)
    lastMember = member
    return lastKey
  }
}

type Members = ReadonlyMap<string, string>

function membersOf(json: string | undefined): Members {
  return json !== undefined && jsonKind(json) === 'object' ? membersIn(json) : new Map()
}
