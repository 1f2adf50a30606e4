import type { Entry } from '../../core/entry.ts'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import { excerpt } from '../../core/errors/excerpt.ts'
import { fieldsIn, joinFields } from '../../core/json.ts'
import { isObject } from '../../core/merge/merge.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { isHiddenName } from '../../core/query/hidden.ts'
import type { ConditionalPermission } from '../../core/query/permission.ts'
import type { Query } from '../../core/query/query.ts'
import { detached } from '../../core/text.ts'

// Applies `hide` of read permissions to single entries.

export interface Reader {
  may(verb: 'read', pattern: string): boolean
  conditions?(verb: 'read', pattern: string): readonly ConditionalPermission[]
}

/** A stored entry, the data that a write would create, or only the path of a missing entry. */
type Judged = Pick<Entry, 'path' | 'created'> & { readonly data?: string | null | undefined }

const NONE: readonly string[] = []

/**
 * Lists the fields that all permissions which accept the entry hide. If none accepts it, lists those that any hides at
 * its path, or a writer could change a hidden value while the entry is out of their sight.
 * @param scopes the conditions of the caller's read permissions
 */
export function listHidden(entry: Judged, scopes: readonly Query[] | undefined): readonly string[] {
  if (!scopes?.some(({ options }) => options.hide)) return NONE
  const { path, data } = entry
  const covering = scopes.filter((scope) => scope.isWithin(path))
  if (covering.length === 1) return covering[0]!.options.hide ?? NONE
  const fields = data ? fieldsOf({ ...entry, data }) : undefined
  const accepting = covering.filter((scope) =>
    fields ? scope.accepts(entry, fields) : scope.allClauses.length === 0,
  )
  return [...new Set(covering.flatMap(({ options }) => options.hide ?? []))].filter((name) =>
    accepting.every(({ options }) => options.hide?.includes(name)),
  )
}

/** Returns the conditions under which a caller reads a path or glob; undefined unless one of them hides a field. */
export function findHidingScopes(by: Reader | undefined, pattern: string): Query[] | undefined {
  const permissions = by?.conditions?.('read', pattern)
  if (!permissions?.some(({ scope }) => scope.options.hide) || by!.may('read', pattern))
    return undefined
  return permissions.map(({ scope }) => scope)
}

/** Like {@link listHidden}, by the permissions of a caller. */
export function listHiddenFrom(by: Reader | undefined, entry: Judged): readonly string[] {
  return listHidden(entry, findHidingScopes(by, entry.path))
}

/** Removes fields from JSON text. It is joined again even if it has none, or its spacing would tell. */
export function omitHidden(data: string, hidden: readonly string[]): string {
  if (hidden.length === 0 || !isObject(data)) return data
  const fields = fieldsIn(data)
  for (const name of fields.keys()) if (isHiddenName(hidden, name)) fields.delete(name)
  return joinFields(fields)
}

/** @param shown the entry as read filters show it */
export function maskEntry(stored: Entry, scopes: readonly Query[] | undefined, shown = stored) {
  const hidden = listHidden(stored, scopes)
  // Keep no reference to the stored data, since lists and views count only what is shown.
  return hidden.length === 0 ? shown : { ...shown, data: detached(omitHidden(shown.data!, hidden)) }
}

export function hiddenFieldError(pattern: string, field: string): SkerryError {
  const why = `it hides the field '${excerpt(field)}'; leave that out of queries and writes`
  return skerryError('FIELD_HIDDEN', pattern, why)
}
