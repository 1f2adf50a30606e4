import type { StateEntry, Value } from './value.ts'

/** Structural sharing: returns the new value, reusing the old objects of unchanged entries and data. */
export function sharedValue(before: Value | undefined, after: Value): Value {
  if (before === undefined || !isList(before) || !isList(after)) return shared(before, after)
  const known = new Map(before.map((entry) => [entry.path, entry]))
  const entries = after.map((entry) => shared(known.get(entry.path), entry))
  const isSame =
    entries.length === before.length && entries.every((entry, at) => entry === before[at])
  return isSame ? before : entries
}

function isList(value: Value): value is readonly StateEntry[] {
  return Array.isArray(value)
}

function shared<T>(before: unknown, after: T): T {
  if (before === after || !isObject(before) || !isObject(after)) return after
  if (Array.isArray(before) !== Array.isArray(after)) return after
  const names = Object.keys(after)
  let isSame = names.length === Object.keys(before).length
  const parts = names.map((name) => {
    const part = Object.hasOwn(before, name) ? shared(before[name], after[name]) : after[name]
    isSame &&= Object.hasOwn(before, name) && part === before[name]
    return [name, part] as const
  })
  if (isSame) return before as T
  return (Array.isArray(after) ? parts.map(([, part]) => part) : Object.fromEntries(parts)) as T
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
