import { type Fields, type Key, keyJson, keyOf, PATH } from './key.ts'
import type { Position, Query } from './query.ts'

// A paging cursor of an order with directions is sent with `[value]` for each term, or `[]` for a missing field.

/** Serializes the sort values of a cursor; empty if its only field is missing. */
export function cursorJson({ key, sortKeys }: Position): string {
  return sortKeys ? `[${sortKeys.map((each) => `[${keyJson(each)}]`).join()}]` : keyJson(key)
}

/** Converts the sort values of a received cursor. Malformed ones are left out, so that the query refuses it. */
export function cursorKeys(
  { path, key, sortKeys: given }: { path: string; key?: unknown; sortKeys?: unknown },
  orderBy?: string,
): Pick<Position, 'key' | 'sortKeys'> {
  if (!Array.isArray(given) || !given.every(Array.isArray))
    return { key: orderBy === PATH ? path : keyOf(key), sortKeys: undefined }
  const sortKeys = given.map(([value]): Key => keyOf(value))
  return { key: sortKeys[0], sortKeys }
}

/** True if a sort value is an integer that `JSON.parse` may round. */
export function hasLongKey({ key, sortKeys = [key] }: Position): boolean {
  return sortKeys.some((each) => typeof each === 'bigint')
}

/** Restores the rounded integers of a query's cursor from the fields of its entry. */
export function exactCursor({ terms, options }: Query, fields: Fields): Position {
  const after = options.after!
  const keys = terms.map(({ field }, at): Key => {
    const given: Key = after.sortKeys ? after.sortKeys[at] : after.key
    const stored = fields(field)
    return typeof stored === 'bigint' && keyOf(Number(stored)) === given ? stored : given
  })
  return { ...after, key: keys[0], sortKeys: after.sortKeys && keys }
}
