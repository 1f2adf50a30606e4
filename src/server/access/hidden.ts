import { covers, EVERYTHING, sharedKeys } from '../../core/path.ts'
import type { HiddenFields } from '../../core/protocol/hidden-fields.ts'
import { findHiddenField } from '../../core/query/hidden.ts'
import type { CountQuery } from '../../core/query/options.ts'
import type { ConditionalPermission } from '../../core/query/permission.ts'
import { queryOf, type Range } from '../../state/reads/range.ts'
import { hiddenFieldError } from '../../state/rules/hidden-fields.ts'
import { grantedTo, type Principal } from './access.ts'

// Works out which fields a caller's permissions may hide within a path or glob, whatever its entries hold.

/** Lists the fields that one of a caller's permissions hides within a pattern, and no wider one shows. */
export function listHiddenBy(
  principal: Principal,
  { paths, scope }: ConditionalPermission,
  pattern: string,
): string[] {
  const { signature, options } = scope
  if (options.hide === undefined) return []
  const hidden = sharedKeys([pattern], paths).flatMap((part) => {
    if (principal.may('read', part)) return []
    const wider = principal.conditions!('read', part).filter(
      (other) =>
        other.paths.some((path) => covers(path, part)) &&
        other.scope.signature.every((condition) => signature.includes(condition)),
    )
    return options.hide!.filter((name) =>
      wider.every((other) => other.scope.options.hide?.includes(name)),
    )
  })
  return [...new Set(hidden)]
}

function listHiddenAt(principal: Principal, pattern: string): string[] {
  const permissions = principal.conditions?.('read', pattern) ?? []
  return permissions.flatMap((permission) => listHiddenBy(principal, permission, pattern))
}

/**
 * Refuses a query by a field that may be hidden. Every other query has the same matches in the stored and the shown
 * data, so indexes serve it.
 * @throws SKERRY_FIELD_HIDDEN
 */
export function assertQueryShown(principal: Principal, pattern: string, range: Range & CountQuery) {
  const hidden = listHiddenAt(principal, pattern)
  const field = hidden.length > 0 ? findHiddenField(queryOf(range), range, hidden) : undefined
  if (field !== undefined) throw hiddenFieldError(pattern, field)
}

/** Describes a caller's hidden fields for the greeting; undefined if there are none. */
export function describeHidden(principal: Principal): HiddenFields | undefined {
  const permissions = principal.conditions?.('read', EVERYTHING) ?? []
  const hidden = new Map<string, string[]>()
  for (const permission of permissions.filter(({ scope }) => scope.options.hide)) {
    for (const path of permission.paths) {
      const names = [...(hidden.get(path) ?? []), ...listHiddenBy(principal, permission, path)]
      if (names.length > 0) hidden.set(path, [...new Set(names)])
    }
  }
  if (hidden.size === 0) return undefined
  const hiding = [...hidden.keys()]
  for (const path of [...grantedTo(principal).read, ...permissions.flatMap(({ paths }) => paths)])
    for (const part of sharedKeys([path], hiding))
      if (listHiddenAt(principal, part).length === 0) hidden.set(part, [])
  return Object.fromEntries(hidden)
}
