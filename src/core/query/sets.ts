import { nextPart, skipSpace, stringEnd, valueEnd, valueStart } from '../json.ts'
import { isField, isOwnTime, isSet, withoutSuffix } from './field-name.ts'
import { PATH } from './key.ts'
import { stringAt } from './whole.ts'

/** True for a valid field of the data with the suffix `:keys`. */
export function isSetField(field: unknown): boolean {
  if (typeof field !== 'string' || !isSet(field)) return false
  const plain = withoutSuffix(field)
  return isField(plain) && plain !== PATH && !isOwnTime(plain)
}

/** Returns the JSON array of those keys of the object at `start` whose values are neither false nor null. */
export function setJson(data: string, start: number): string {
  const keys = new Set<string>()
  for (let at = skipSpace(data, start + 1); data[at] === '"';) {
    const nameEnd = stringEnd(data, at)
    const [key, from] = [stringAt(data, at, nameEnd), valueStart(data, nameEnd)]
    // Of two fields with one name, the last counts.
    if (key !== null) keys[data[from] === 'f' || data[from] === 'n' ? 'delete' : 'add'](key)
    at = nextPart(data, valueEnd(data, from))
  }
  return JSON.stringify([...keys])
}
