import { EVERYTHING, intersect } from '../../core/path.ts'
import { widenPlaceholders } from '../../core/query/permission.ts'

// The permissions with `hide` in a list of users.

/** The parts of a permission that decide whether a follower gets it. */
export interface SharedPermission {
  readonly verbs: readonly string[]
  readonly paths?: readonly string[]
  readonly hide?: readonly string[]
}

/** A list has the `hide` of a team role once for all teams, in a role such as `tech:*` that nobody can hold. */
export const ANY_TEAM = '*'

export function hidesFields(permissions: readonly SharedPermission[] | undefined): boolean {
  return permissions?.some(({ hide }) => hide) === true
}

/** True for a role such as `tech:red`, if the list has `tech:*` too. */
export function isOfOneTeam(name: string, roles: object): boolean {
  const general = `${name.split(':', 1)[0]}:${ANY_TEAM}`
  return name !== general && Object.hasOwn(roles, general)
}

/** Leaves out the permissions with `hide`, and `write` on their paths, with which a `set` would erase the fields. */
export function omitHiding(permissions: readonly SharedPermission[]): readonly SharedPermission[] {
  const hidden = permissions
    .filter(({ hide }) => hide)
    .flatMap(listPatterns)
    .map(widenPlaceholders)
  if (hidden.length === 0) return permissions
  const isAffected = (path: string) =>
    hidden.some((other) => intersect(widenPlaceholders(path), other))
  return permissions.flatMap((permission) => {
    const { verbs, hide } = permission
    if (hide) return []
    if (!verbs.includes('write')) return permission
    const affected = listPatterns(permission).filter(isAffected)
    if (affected.length === 0) return permission
    const others = listPatterns(permission).filter((path) => !isAffected(path))
    // `fields` is valid only with `write`.
    const rest = {
      ...permission,
      verbs: verbs.filter((verb) => verb !== 'write'),
      fields: undefined,
    }
    return [
      { ...rest, paths: affected },
      ...(others.length > 0 ? [{ ...permission, paths: others }] : []),
    ]
  })
}

function listPatterns({ paths = [EVERYTHING] }: SharedPermission): readonly string[] {
  return paths
}
