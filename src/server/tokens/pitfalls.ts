import { EVERYTHING } from '../../core/path.ts'
import { VERBS } from '../access/access.ts'
import { isConditional } from './conditional.ts'
import { Holder, type Permission } from './permissions.ts'
import type { TokenFile } from './schema.ts'
import { isTeamRole, SAMPLE_TEAM, TEAM, withTeam } from './teams.ts'

/** Lists warnings about a valid token file that allows more than its author probably means. */
export function pitfallsOf(file: TokenFile): string[] {
  const { roles = {}, tokens = [], anonymous = [] } = file
  // Roles are checked one by one, since a second role is the usual way to widen the first.
  const lists = [
    ...Object.entries(roles).map(
      ([name, permissions]) => [`the role '${name}'`, withTeam(permissions, SAMPLE_TEAM)] as const,
    ),
    ...tokens.map(({ name, rights = [] }) => [`the token '${name}'`, rights] as const),
    ["'anonymous'", anonymous] as const,
  ]
  const warnings = lists.flatMap(([owner, permissions]) =>
    verbsWithVoidConditions(permissions, anonymous).map(
      (verb) =>
        `'where' or 'fields' of ${owner} does not limit '${verb}', since a plain permission of its own or of 'anonymous' covers the same paths`,
    ),
  )
  for (const [name, permissions] of Object.entries(roles))
    warnings.push(...teamPitfalls(permissions, anonymous).map((why) => `the role '${name}' ${why}`))
  return warnings
}

function holderOf(permissions: readonly Permission[]): Holder {
  return new Holder('', permissions, { subject: 'any-user' })
}

/** Lists the ways in which the paths of a team role reach beyond its team. */
function teamPitfalls(role: readonly Permission[], anonymous: readonly Permission[]): string[] {
  if (!isTeamRole(role)) return []
  const member = holderOf(withTeam(role, SAMPLE_TEAM))
  const outsider = holderOf([...withTeam(role, 'other'), ...anonymous])
  const pitfalls = VERBS.filter((verb) =>
    member.paths(verb).some((path) => path.includes(SAMPLE_TEAM) && outsider.may(verb, path)),
  ).map(
    (verb) =>
      `does not limit '${verb}' to its team, since another permission of its own or of 'anonymous' covers all teams`,
  )
  if (role.some(({ paths }) => paths?.some((path) => path.startsWith(TEAM))))
    pitfalls.push(`opens any top-level path to a team of that name; begin with teams/${TEAM}`)
  return pitfalls
}

/** Lists the verbs of each conditional permission that adds nothing to the plain ones. */
function verbsWithVoidConditions(
  permissions: readonly Permission[],
  anonymous: readonly Permission[],
): string[] {
  return permissions.filter(isConditional).flatMap((permission) => {
    const [limited, whole] = [holderOf([permission]), holderOf([...permissions, ...anonymous])]
    return VERBS.filter((verb) => {
      // `fields` never limits reads.
      if (verb === 'read' && permission.where === undefined) return false
      const paths = limited.conditions(verb, EVERYTHING).flatMap((one) => one.paths)
      return paths.some((path) => whole.may(verb, path))
    })
  })
}
