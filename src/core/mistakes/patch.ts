import { excerpt } from '../errors/excerpt.ts'
import { jsonKind } from '../json.ts'
import { isObject, isRecord } from '../value.ts'

const NOT_AN_OBJECT =
  'a patch must be an object with the changed fields; leave out JSON.stringify, or use set to replace the entry'

const REPLACES_ARRAY =
  'an object in a patch would replace a whole array; send the whole array, keep the items in an object by id, ' +
  "as in { items: { oil: { done: true } } }, or replace the array by form: 'merge-patch'"

/** Matches the update operators of MongoDB. Other names with `$`, such as `$schema`, are ordinary fields. */
const OPERATOR =
  /^\$(set|setOnInsert|unset|inc|mul|min|max|rename|currentDate|push|pop|pull|pullAll|addToSet|bit)$/

/** Matches each key in JSON that may be an operator or a dotted name. */
const SUSPECT_KEY = /"(\$\w+|[^".]*\.[^"]*)"\s*:/

/**
 * False for most patches, which then need not be parsed.
 * @param stored the JSON of the entry's data
 */
export function isSuspectPatch(patch: string, stored = '{}'): boolean {
  if (jsonKind(patch) !== 'object' || jsonKind(stored) === 'array' || SUSPECT_KEY.test(patch))
    return true
  return patch.indexOf('{') < patch.lastIndexOf('{') && stored.includes('[')
}

/**
 * Finds the first mistake of a patch.
 * @param stored the entry's data; undefined if it is unknown, or hidden from the caller
 * @param form `merge` patches arrays by index, and has an error of its own for a patch that is no object
 */
export function patchMistake(
  patch: unknown,
  stored: unknown,
  form: 'merge' | 'merge-patch' = 'merge-patch',
): string | undefined {
  if (!isRecord(patch)) return form === 'merge' ? undefined : NOT_AN_OBJECT
  const findIn = (changes: Record<string, unknown>, value: unknown): string | undefined => {
    if (form !== 'merge' && Array.isArray(value) && !keepsElements(changes, value))
      return REPLACES_ARRAY
    for (const [name, change] of Object.entries(changes)) {
      const inner = fieldAt(value, name)
      // A field that an earlier mistake has left must be removable.
      if (change === null && inner !== undefined) continue
      const mistake =
        operatorMistake(name) ??
        (changes === patch ? dottedKeyMistake(name, stored) : undefined) ??
        (isRecord(change) ? findIn(change, inner) : undefined)
      if (mistake) return mistake
    }
    return undefined
  }
  return findIn(patch, stored)
}

/** Finds an operator among the amounts of an addition. */
export function additionMistake(amounts: unknown): string | undefined {
  return patchMistake(amounts, undefined, 'merge')
}

/** True if an object has each element of an array as a key. `{ 0: 5 }` does not keep `[0, 0]`. */
function keepsElements(changes: object, array: readonly unknown[]): boolean {
  const isKey = (element: unknown) =>
    (typeof element === 'string' || typeof element === 'number') && Object.hasOwn(changes, element)
  const numbers = array.filter((element) => typeof element === 'number')
  return array.every(isKey) && new Set(numbers).size === numbers.length
}

function operatorMistake(name: string): string | undefined {
  return OPERATOR.test(name)
    ? `the write would store '${name}' as a field; pass the fields directly, remove one with null, and increment with add`
    : undefined
}

function dottedKeyMistake(name: string, stored: unknown): string | undefined {
  const dot = name.indexOf('.')
  return dot !== -1 && isObject(fieldAt(stored, name.slice(0, dot)))
    ? `the key '${excerpt(name)}' of a patch does not reach the nested field; nest the objects, as in { a: { b: 1 } }`
    : undefined
}

function fieldAt(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined
}
