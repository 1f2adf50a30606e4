import { excerpt } from '../errors/excerpt.ts'
import { jsonKind } from '../json.ts'
import type { Mistake } from '../strictness.ts'
import { isObject, isRecord } from '../value.ts'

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
 * Finds the most serious mistake of a patch.
 * @param stored the entry's data; undefined if it is unknown, or hidden from the caller
 * @param form `merge` patches arrays by index, and has an error of its own for a patch that is no object
 * @param mayHaveMore true if a read filter could hide fields of `stored`
 */
export function patchMistake(
  patch: unknown,
  stored: unknown,
  form: 'merge' | 'merge-patch' = 'merge-patch',
  mayHaveMore = false,
): Mistake | undefined {
  if (!isRecord(patch))
    return form === 'merge' ? undefined : replacement(patch, stored, mayHaveMore)
  let found: Mistake | undefined
  const visit = (changes: Record<string, unknown>, value: unknown): void => {
    if (form !== 'merge' && Array.isArray(value)) {
      const mistake = indexMistake(changes, value)
      if (!found || mistake?.isCertain) found = mistake
    }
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

function replacement(patch: unknown, stored: unknown, mayHaveMore: boolean): Mistake {
  const isOperations = Array.isArray(patch) && patch.every(isOperation)
  const isNeverMeant = Array.isArray(patch) ? isOperations : typeof patch !== 'boolean'
  // A text or a list of operations describes changes, and those would be lost even with an empty entry.
  const hasNoChanges = typeof patch === 'number' || (Array.isArray(patch) && patch.length === 0)
  const isEmpty = isRecord(stored) && Object.keys(stored).length === 0 && !mayHaveMore
  const remedy = isOperations
    ? "pass the changed fields as an object; a JSON Patch needs REST, the command, or form: 'json-patch' in server.state"
    : 'pass the changed fields as an object, without JSON.stringify, or use set'
  return {
    message: `a patch that is not an object replaces the whole entry; ${remedy}`,
    isCertain: isNeverMeant && isRecord(stored) && !(hasNoChanges && isEmpty),
  }
}

function isOperation(item: unknown): boolean {
  return typeof fieldAt(item, 'op') === 'string' && typeof fieldAt(item, 'path') === 'string'
}

function indexMistake(changes: object, array: readonly unknown[]): Mistake | undefined {
  const fields = Object.entries(changes)
  if (!fields.some(([name]) => INDEX.test(name))) return undefined
  return {
    message:
      'a patch with indexes as keys replaces the whole array by an object; send the whole array, ' +
      'or keep the items of a checklist in an object by id: { items: { oil: { done: true } } }',
    isCertain:
      fields.every(([name, change]) => isRecord(change) && isRecord(fieldAt(array, name))) &&
      losesField({ ...array }, changes),
  }
}

function keyMistake(name: string, stored: unknown): Mistake | undefined {
  if (OPERATOR.test(name)) {
    return {
      message: `a patch stores '${name}' as a field; pass the fields directly, remove one with null, and increment with add`,
    }
  }
  if (!name.includes('.') || name.split('.').reduce(fieldAt, stored) === undefined) return undefined
  return {
    message: `the key '${excerpt(name)}' of a patch does not reach the nested field; nest the objects, as in { a: { b: 1 } }`,
  }
}

/** True if `before` has a field, at any depth, that a deep merge would keep but `after` lacks. */
export function losesField(before: unknown, after: unknown): boolean {
  if (!isRecord(before)) return false
  return Object.entries(before).some(([name, value]) => {
    const kept = fieldAt(after, name)
    return kept === undefined || (isRecord(kept) && losesField(value, kept))
  })
}

function fieldAt(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined
}
