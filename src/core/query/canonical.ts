// Separate from field-name.ts, which is part of the client's first download.
import { isOwnTime, isSet, KEYS, namesOf } from './field-name.ts'
import { PATH } from './key.ts'

/** Caches {@link canonical}. */
const spellings = new WeakMap<readonly string[], string>()

/** Returns the same text for all spellings of a field, such as `a.b` and `"a".b`. */
export function canonical(field: string): string {
  if (!field.includes('"')) return field
  const names = namesOf(field)
  let text = spellings.get(names)
  if (text !== undefined) return text
  text = names.map((name) => (/^[^".:<>=!]+$/.test(name) ? name : JSON.stringify(name))).join('.')
  // In quotes, these name fields of the data.
  if (text === PATH || isOwnTime(text)) text = `"${text}"`
  if (isSet(field)) text += KEYS
  spellings.set(names, text)
  return text
}
