import { excerpt } from '../errors/excerpt.ts'
import { jsonKind } from '../json.ts'
import { isObject, isRecord } from '../value.ts'

const NOT_AN_OBJECT =
  "a patch must be an object with the changed fields, without JSON.stringify; use set to replace the entry, or form: 'json-patch' for a JSON Patch"

const INDEX = /^\d+$/

/** Matches the update operators of MongoDB. Other names with `$`, such as `$schema`, are ordinary fields. */
const OPERATOR =
  /^\$(set|setOnInsert|unset|inc|mul|min|max|rename|currentDate|push|pop|pull|pullAll|addToSet|bit)$/

/** Matches each key in JSON that may be an index, an operator or a dotted name. */
const SUSPECT_KEY = /"(\d+|\$\w+|[^".]*\.[^"]*)"\s*:/

/** False for the JSON of most patches, which then need no look at their entry. */
export function isSuspectPatch(patch: string): boolean {
  return jsonKind(patch) !== 'object' || SUSPECT_KEY.test(patch)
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
  let found: string | undefined
  const visit = (changes: Record<string, unknown>, value: unknown): void => {
    if (form !== 'merge' && Array.isArray(value)) found ??= indexMistake(changes)
    for (const [name, change] of Object.entries(changes)) {
      const inner = fieldAt(value, name)
      // A field that an earlier mistake has left must be removable.
      if (change !== null || inner === undefined) found ??= keyMistake(name, value)
      if (isRecord(change)) visit(change, inner)
    }
  }
  visit(patch, stored)
  return found
}

function indexMistake(changes: object): string | undefined {
  return Object.keys(changes).some((name) => INDEX.test(name))
    ? 'a patch with indexes as keys replaces the whole array by an object; send the whole array, ' +
        'or keep the items of a checklist in an object by id: { items: { oil: { done: true } } }'
    : undefined
}

function keyMistake(name: string, stored: unknown): string | undefined {
  if (OPERATOR.test(name)) {
    return `a patch stores '${name}' as a field; pass the fields directly, remove one with null, and increment with add`
  }
  if (!name.includes('.') || name.split('.').reduce(fieldAt, stored) === undefined) return undefined
  return `the key '${excerpt(name)}' of a patch does not reach the nested field; nest the objects, as in { a: { b: 1 } }`
}

function fieldAt(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined
}
