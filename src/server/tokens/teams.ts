import { messageOf } from '../../core/errors.ts'
import { excerpt } from '../../core/errors/excerpt.ts'
import { assertKey, pathFault } from '../../core/path.ts'
import type { Where } from '../../core/query/options.ts'
import { isObject } from '../../core/value.ts'
import type { Permission } from './permissions.ts'

// A role that contains `{team}` is a team role. `editor:red` is the team role `editor` with `red` substituted.

export type Roles = Readonly<Record<string, readonly Permission[]>>

export const TEAM = '{team}'

/** Stands for any team in checks of a role's definition. */
export const SAMPLE_TEAM = 'any-team'

const MAX_TEAM_LENGTH = 128

/** Other operators would match other teams too. With `ne`, two teams would cancel each other's exclusions. */
const TEAM_OPERATORS = ['eq', 'in', 'has', 'hasAny']

const teamRoles = new WeakMap<readonly Permission[], boolean>()

/** True if the permissions contain `{team}`. Cached, since a reload asks for each role of each user. */
export function isTeamRole(permissions: readonly Permission[]): boolean {
  if (!teamRoles.has(permissions))
    teamRoles.set(permissions, JSON.stringify(permissions).includes(TEAM))
  return teamRoles.get(permissions)!
}

/** Returns the definition of the team role with this name, if there is one. */
export function teamRoleNamed(roles: Roles, name: string): readonly Permission[] | undefined {
  return Object.hasOwn(roles, name) && isTeamRole(roles[name]!) ? roles[name] : undefined
}

/**
 * Returns the permissions of a role such as `auditor` or `editor:red`. They contain no `{team}`.
 * @throws Error that says why there is no such role
 */
export function roleOf(roles: Roles, name: string): readonly Permission[] {
  if (teamRoleNamed(roles, name))
    throw new Error(`the role '${name}' needs a team, as in '${name}:red'`)
  if (Object.hasOwn(roles, name)) return roles[name]!
  const [base = ''] = name.split(':', 1)
  if (!Object.hasOwn(roles, base)) throw new Error(describeUnknown(roles, name))
  const [template, team] = [roles[base]!, name.slice(base.length + 1)]
  const fault = isTeamRole(template)
    ? teamFault(template, team)
    : `'${base}' has no ${TEAM}, so a team would not limit it`
  if (fault !== undefined) throw new Error(`there is no role '${excerpt(name)}': ${fault}`)
  return withTeam(template, team)
}

/** @throws Error if there is no such role, or it is a list like `editor:red,guest`, which would pass as one team */
export function assertOneRole(roles: Roles, name: string): void {
  const isRole = (part: string) => Object.hasOwn(roles, part.trim().split(':', 1)[0]!)
  if (!Object.hasOwn(roles, name) && name.split(',').slice(1).some(isRole))
    throw new Error(`there is no role '${excerpt(name)}'; give each role separately`)
  roleOf(roles, name)
}

function describeUnknown(roles: Roles, name: string): string {
  const example = `${JSON.stringify(name)}: [{ "verbs": ["read"], "paths": ["prices/*"] }]`
  const known = Object.keys(roles)
    .map((each) => (teamRoleNamed(roles, each) ? `${each}:TEAM` : each))
    .join(', ')
  const advice = known ? `use one of ${known}` : `add "roles": { ${example} } to the file`
  return `there is no role '${name}'; ${advice}`
}

/** Returns the reason why a team role can't be held for this team, if any. */
export function teamFault(template: readonly Permission[], team: string): string | undefined {
  if (team.length > MAX_TEAM_LENGTH || /[/{}]/.test(team) || pathFault(team) !== undefined)
    return `a team is one path segment of up to ${MAX_TEAM_LENGTH} characters, with none of / * { }`
  try {
    for (const { paths = [] } of template) for (const path of paths) assertKey(inPath(path, team))
    return undefined
  } catch (error) {
    return messageOf(error)
  }
}

/** @throws Error if the definition of this role misuses `{team}`, or its name is ambiguous */
export function assertTeamUse(roles: Roles, name: string): void {
  const [base = ''] = name.split(':', 1)
  if (base !== name && teamRoleNamed(roles, base))
    throw new Error(`its name also means the role '${base}' for one team; remove or rename it`)
  const template = teamRoleNamed(roles, name)
  if (template === undefined) return
  if (base !== name) throw new Error(`a role with ${TEAM} has no colon in its name`)
  if (template.some(({ verbs }) => verbs.includes('admin') || verbs.includes('monitor')))
    throw new Error(`'admin' and 'monitor' reach beyond a team; use a role without ${TEAM}`)
  if (template.some(({ verbs }) => verbs.includes('publish')))
    throw new Error(`'publish' reaches beyond a team; use a role without ${TEAM}`)
  if (isTeamRole(withTeam(template, SAMPLE_TEAM)))
    throw new Error(
      `${TEAM} must be a whole path segment, or a whole operand of ${TEAM_OPERATORS.join(', ')}`,
    )
}

/** Substitutes a valid team wherever `{team}` is allowed, and leaves it elsewhere. */
export function withTeam(template: readonly Permission[], team: string): Permission[] {
  return template.map((permission) => ({
    ...permission,
    ...(permission.paths && { paths: permission.paths.map((path) => inPath(path, team)) }),
    ...(permission.where && { where: inWhere(permission.where, team) as Where }),
  }))
}

function inPath(path: string, team: string): string {
  return path
    .split('/')
    .map((segment) => (segment === TEAM ? team : segment))
    .join('/')
}

function inWhere(where: unknown, team: string): unknown {
  const filled = (operand: unknown): unknown =>
    Array.isArray(operand) ? operand.map(filled) : operand === TEAM ? team : operand
  return mapValues(where, (condition, field) => {
    if (field === '$or' && Array.isArray(condition))
      return condition.map((branch) => inWhere(branch, team))
    if (condition === TEAM) return team
    return mapValues(condition, (operand, operator) =>
      TEAM_OPERATORS.includes(operator) ? filled(operand) : operand,
    )
  })
}

function mapValues(value: unknown, map: (value: unknown, key: string) => unknown): unknown {
  if (!isObject(value) || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, map(each, key)]))
}
