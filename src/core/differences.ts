import type { Entry } from './entry.ts'
import {
  countedKeys,
  isObject,
  isSame,
  keyOf,
  MAX_FIELD_DEPTH,
  namesOf,
  valuesOf,
  versionIn,
} from './merge/merge.ts'

/** A field that differs between two values. A text is undefined where the field is missing. */
export interface Difference {
  /** The field's key, as `core/merge` writes it; undefined for the whole value. */
  readonly key: string | undefined
  readonly before: string | undefined
  readonly after: string | undefined
}

/** Lists the innermost fields that differ between two JSON texts. An array is compared whole. */
export function differencesOf(before: string, after: string): Difference[] {
  const found: Difference[] = []
  const longer = before.length > after.length ? before : after
  const visit = (one: Difference, depth: number): void => {
    if (one.before === one.after) return
    if (!isObject(one.before) || !isObject(one.after) || depth === MAX_FIELD_DEPTH) {
      if (!isSame(one.before, one.after, longer)) found.push(one)
      return
    }
    const [olds, values] = [valuesOf(one.before), valuesOf(one.after)]
    for (const name of new Set([...olds.keys(), ...values.keys()]))
      visit(
        { key: keyOf(name, one.key), before: olds.get(name), after: values.get(name) },
        depth + 1,
      )
  }
  visit({ key: undefined, before, after }, 0)
  return found
}

/** Lists the keys of an entry's counters: the fields that were added to since they were last set. */
export function countsOf(entry: Entry | undefined): string[] {
  return entry?.members === undefined || entry.data === null ? [] : countedKeys(versionIn(entry))
}

/**
 * Lists the keys of the numbers in the value of a field, or of a whole entry. Any of them may be a counter at some
 * node.
 */
export function numbersIn(value: string | undefined, key?: string, depth = 0): string[] {
  if (!isObject(value)) return key !== undefined && /^[-\d]/.test(value ?? '') ? [key] : []
  if (depth === MAX_FIELD_DEPTH) return []
  return [...valuesOf(value)].flatMap(([name, text]) =>
    numbersIn(text, keyOf(name, key), depth + 1),
  )
}

/** Writes an operation of a JSON Patch on the field with this key. */
export function operationOn(op: string, key: string | undefined, value?: string): string {
  const names = key === undefined ? [] : namesOf(key)
  const pointer = names
    .map((name) => `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`)
    .join('')
  return `{"op":"${op}","path":${JSON.stringify(pointer)}${value === undefined ? '' : `,"value":${value}`}}`
}
