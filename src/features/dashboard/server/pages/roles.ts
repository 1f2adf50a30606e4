import { EVERYTHING } from '../../../../core/path.ts'
import { assertMay, type Principal } from '../../../../server/access/access.ts'
import type { AccountRoles } from '../../../../server/tokens/authentication.ts'
import type { TokenFile } from '../../../../server/tokens/schema.ts'
import { isOnPage, searchIn } from './query.ts'
import type { PagesSource } from './source.ts'

/** Lists a page of the roles of the token file and of the leader's list, with their permissions. */
export function rolesPage(
  { tokenFiles }: PagesSource,
  query: URLSearchParams,
  principal: Principal,
) {
  assertMay(principal, 'admin', EVERYTHING)
  const search = searchIn(query)
  const { own, accounts, received } = tokenFiles()
  const all = [
    ...rolesIn(own, accounts),
    ...rolesIn(received).map((role) => ({ ...role, fromLeader: true })),
  ]
  const roles = all.filter((_role, at) => isOnPage(search, at))
  return { roles, total: all.length, anonymous: own?.anonymous }
}

function rolesIn(
  { roles = {}, people = [], tokens = [], claims = [] }: TokenFile = {},
  accounts?: AccountRoles,
) {
  const countByRole = (holders: readonly { readonly roles?: readonly string[] }[]) => {
    // `editor:red` counts for the team role `editor`.
    const defined = (name: string) => (Object.hasOwn(roles, name) ? name : name.split(':', 1)[0]!)
    const counts = new Map<string, number>()
    for (const holder of holders)
      for (const name of new Set(holder.roles?.map(defined)))
        counts.set(name, (counts.get(name) ?? 0) + 1)
    return (name: string) => counts.get(name) ?? 0
  }
  const [usersOf, tokensOf] = [countByRole(people), countByRole(tokens)]
  const rulesOf = countByRole(claims.map(({ role }) => ({ roles: [role] })))
  const everyAccountHas = countByRole(accounts ? [accounts] : [])
  const teamRoles = [...(accounts?.teamRoles ?? [])]
  return Object.entries(roles).map(([name, permissions]) => ({
    name,
    permissions,
    users: usersOf(name),
    tokens: tokensOf(name),
    claimRules: rulesOf(name),
    ...(accounts && {
      everyAccount: everyAccountHas(name) > 0,
      memberRoles: teamRoles.filter(([, given]) => given.includes(name)).map(([member]) => member),
    }),
  }))
}
