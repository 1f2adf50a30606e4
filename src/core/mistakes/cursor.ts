import { fieldOf } from '../query/field-name.ts'
import type { ListQuery } from '../query/options.ts'
import { termsIn } from '../query/terms.ts'
import { isObject } from '../value.ts'

/** Finds an `after` that was cut down so far that it lacks a sorted field. A whole entry may lack one. */
export function cursorMistake(options: object | undefined): string | undefined {
  const { after, orderBy } = (options ?? {}) as ListQuery
  if (!isObject(after) || typeof orderBy !== 'string') return undefined
  const { data, updated } = after as { data?: unknown; updated?: unknown }
  if (data !== undefined && updated !== undefined) return undefined
  const lacking = (termsIn(orderBy) ?? [{ field: orderBy }]).find(
    ({ field }) =>
      field !== '$path' &&
      field !== '$created' &&
      (field === '$updated' ? updated : fieldOf(data, field)) === undefined,
  )
  return (
    lacking &&
    `'after' lacks '${lacking.field}', so the list would end early or repeat; pass the whole entry`
  )
}
