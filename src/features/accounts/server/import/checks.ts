import { excerpt } from '../../../../core/errors/excerpt.ts'
import { pathFault } from '../../../../core/path.ts'
import { isTeamRole, teamFault } from '../../../../server/tokens/teams.ts'
import type { TokenFile } from '../../../../server/tokens/schema.ts'
import type { ImportedTeam, ImportedUser } from '../../import-api.ts'
import type { Draft } from '../database/draft.ts'
import { MAX_MEMBERSHIPS } from '../shares.ts'
import { digestAddress, RECEIPTS } from './receipts.ts'

const MAX_ID_LENGTH = 128
const MAX_NAME_LENGTH = 256
const MAX_EMAIL_LENGTH = 254

/** Matches the addresses that Better Auth's sign-in accepts, in lower case. */
const EMAIL = /^(?:[\w'+-]+\.)*[\w'+-]*[\w+-]@(?:[a-z\d][a-z\d-]*\.)+[a-z]{2,}$/

/** Users and teams share the markers of deletions, so the deletion of one would erase the other's data. */
const SHARED_ID = 'users and teams need different ids, so give those of the teams a prefix'

/** A user of an import, with an id, and an address in lower case. */
export interface Candidate extends ImportedUser {
  readonly id: string
  readonly teams: readonly ImportedTeam[]
}

/** What the app's settings allow. */
export interface Rules {
  readonly tokenFile: TokenFile
  /** The roles in a team; undefined if the app has no teams. */
  readonly teamRoles: readonly string[] | undefined
  readonly isInTokenFile: (id: string) => boolean
}

/** Returns why a user can't be imported, if there is a reason. It does not check the password's hash. */
export function findFault(draft: Draft, user: Candidate, rules: Rules): string | undefined {
  return (
    findFormFault(user) ??
    findClash(draft, user, rules) ??
    user.teams.map((team) => findTeamFault(draft, user, team, rules)).find(Boolean) ??
    findExcess(draft, user)
  )
}

function findFormFault({ id, email, name = '' }: Candidate): string | undefined {
  if (email.length > MAX_EMAIL_LENGTH || !EMAIL.test(email))
    return 'its address is not one with which a user can sign in'
  if (id.length > MAX_ID_LENGTH || /[/{}]/.test(id) || pathFault(id) !== undefined)
    return `its id must be one path segment of up to ${MAX_ID_LENGTH} characters, with none of / * { }`
  if (name.length > MAX_NAME_LENGTH) return `its name has more than ${MAX_NAME_LENGTH} characters`
  return undefined
}

/** An import never merges into an account that it has not made, which would give that account's data away. */
function findClash(draft: Draft, { id, email }: Candidate, rules: Rules): string | undefined {
  const [receipt] = draft.having(RECEIPTS, 'id', id)
  const [holder] = draft.having('user', 'email', email)
  if (receipt && (receipt['address'] === digestAddress(email) || holder?.id === id))
    return undefined
  if (holder?.['isPending'])
    return `an unverified sign-up has its address; remove that by 'skerry account delete ${holder.id}'`
  if (holder) return `the account ${holder.id} already has its address`
  if (draft.having('user', 'id', id).length > 0)
    return `an account with another address has its id '${id}'`
  if (isIdOf(draft, 'organization', id)) return `a team has its id '${id}'; ${SHARED_ID}`
  return rules.isInTokenFile(id) ? `the token file uses its id '${id}'` : undefined
}

function findTeamFault(
  draft: Draft,
  user: Candidate,
  { id, role, name = '' }: ImportedTeam,
  { teamRoles, tokenFile }: Rules,
): string | undefined {
  if (!teamRoles) return 'it has teams, and this app has no plugin organization'
  const team = `its team '${excerpt(id)}'`
  const templates = Object.values(tokenFile.roles ?? {}).filter(isTeamRole)
  const fault = teamFault(templates.flat(), id)
  if (fault !== undefined) return `${team} is invalid: ${fault}`
  if (id === user.id || isIdOf(draft, 'user', id))
    return `${team} has the id of a user; ${SHARED_ID}`
  if (name.length > MAX_NAME_LENGTH)
    return `the name of ${team} has more than ${MAX_NAME_LENGTH} characters`
  const unknown = role?.split(',').find((each) => !teamRoles.includes(each.trim()))
  if (unknown === undefined) return undefined
  return `${team} has no role '${excerpt(unknown)}'; use ${teamRoles.join(', ')}`
}

function findExcess(draft: Draft, { id, teams }: Candidate): string | undefined {
  const all = new Set<unknown>(teams.map((team) => team.id))
  for (const member of draft.having('member', 'userId', id)) all.add(member['organizationId'])
  return all.size > MAX_MEMBERSHIPS
    ? `a user can be in at most ${MAX_MEMBERSHIPS} teams`
    : undefined
}

export function wasDeleted(draft: Draft, model: string, id: string): boolean {
  return draft.having('deleted', 'id', id)[0]?.['model'] === model
}

function isIdOf(draft: Draft, model: string, id: string): boolean {
  return draft.having(model, 'id', id).length > 0 || wasDeleted(draft, model, id)
}
