import type { Auth, User } from 'better-auth'
import type { OrganizationOptions } from 'better-auth/plugins/organization'
import { messageOf, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import type { Authentication } from '../../../server/tokens/authentication.ts'
import { isTeamRole, teamFault } from '../../../server/tokens/teams.ts'
import type { Account, AccountPage, AccountQuery } from '../operator-api.ts'
import type { Database } from './database/database.ts'
import type { Draft } from './database/draft.ts'
import type { Row } from './database/tables.ts'
import type { Directory } from './directory.ts'
import type { TeamApi } from './invite-links.ts'
import { resume, suspend } from './suspensions.ts'
import { rolesOfMember } from './tokens.ts'

export interface AccountView extends Account {
  readonly teams: { id: string; name: string; roles: string[]; endsWithUser: boolean }[]
}

export interface DeletedAccount {
  readonly id: string
  readonly wasDeleted: true
}

interface Parts {
  readonly auth: Auth
  readonly database: Database
  readonly authentication: Authentication
  readonly directory: Directory
  /** The options of the plugin `organization`, if the app has it. */
  readonly teams: OrganizationOptions | undefined
}

/** What an operator does to accounts. A `user` is an id or an address. */
export class AccountOperator {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  list(query: AccountQuery): Promise<AccountPage> {
    // A transaction first takes in the commits of other servers.
    return this.#parts.database.transact(() => this.#parts.directory.list(query))
  }

  /** @throws SKERRY_ACCOUNT_NOT_FOUND */
  show(user: string): Promise<AccountView | DeletedAccount> {
    return this.#parts.database.transact((draft) => {
      if (draft.having('deleted', 'id', user)[0]?.['model'] === 'user')
        return { id: user, wasDeleted: true }
      const account = this.#parts.directory.describe(userIn(draft, user))
      const teams = draft.having('member', 'userId', account.id).map((member) => {
        const team = draft.having('organization', 'id', member['organizationId'])[0]!
        const isAlone = draft.having('member', 'organizationId', team.id).length === 1
        const endsWithUser = isAlone && !this.#parts.teams?.disableOrganizationDeletion
        return { id: team.id, name: team['name'], roles: rolesOfMember(member), endsWithUser }
      })
      return { ...account, teams } as AccountView
    })
  }

  /** @throws SKERRY_ACCOUNT_NOT_FOUND */
  suspend(user: string, reason?: string): Promise<Account> {
    return this.#change(user, (draft, id) => suspend(draft, id, reason))
  }

  /** @throws SKERRY_ACCOUNT_NOT_FOUND */
  resume(user: string): Promise<Account> {
    return this.#change(user, resume)
  }

  /** Resolves to the account as it is afterwards. */
  async #change(user: string, change: (draft: Draft, id: string) => void): Promise<Account> {
    const found = await this.#parts.database.transact((draft) => {
      const row = userIn(draft, user)
      change(draft, row.id)
      return row
    })
    return this.#parts.directory.describe(found)
  }

  /** Resolves to the account as it was. */
  async delete(user: string): Promise<AccountView | DeletedAccount> {
    const account = await this.show(user)
    if ('wasDeleted' in account) return account
    const { internalAdapter, options } = await this.#parts.auth.$context
    const found = (await internalAdapter.findUserById(account.id)) as User
    await options.user?.deleteUser?.beforeDelete?.(found)
    await internalAdapter.deleteUser(account.id)
    // A database hook of the app can cancel a deletion without an error.
    if (await internalAdapter.findUserById(account.id))
      throw skerryError('USER_INVALID', 'a hook of the app has refused the deletion')
    await options.user?.deleteUser?.afterDelete?.(found)
    return account
  }

  /** @throws SKERRY_ACCOUNT_NOT_FOUND, SKERRY_TEAM_NOT_RESTORED */
  async restoreTeam(id: string, user: string): Promise<{ id: string; owner: string }> {
    const { auth, database, teams } = this.#parts
    const owner = await database.transact((draft) => this.#checkedOwner(draft, id, user))
    try {
      const { adapter } = await auth.$context
      const data = { id, name: id, slug: id, createdAt: new Date() }
      if (!database.tables.get('organization', id))
        await adapter.create({ model: 'organization', data, forceAllowId: true })
      // The mark lets a repetition add the owner anew, if the run has ended before their hook did.
      await database.transact((draft) => {
        this.#checkedOwner(draft, id, owner)
        for (const member of draft.having('member', 'organizationId', id))
          draft.put('member', member.id, undefined)
        mark(draft, id, true)
      })
      const role = (teams!.creatorRole ?? 'owner') as 'owner'
      const api = auth.api as unknown as TeamApi
      await api.addMember({ body: { organizationId: id, userId: owner, role } })
      await database.transact((draft) => mark(draft, id, undefined))
    } catch (error) {
      const why = `${messageOf(error)}; fix that, and repeat the command`
      throw skerryErrorFrom(error, 'TEAM_NOT_RESTORED', id, why)
    }
    return { id, owner }
  }

  /** Returns the id of `user`, if they may get the team. */
  #checkedOwner(draft: Draft, team: string, user: string): string {
    const refusal = (why: string) => skerryError('TEAM_NOT_RESTORED', team, why)
    if (!this.#parts.teams) throw refusal('this app has no plugin organization')
    const { roles = {} } = this.#parts.authentication.file!.file
    const fault = teamFault(Object.values(roles).filter(isTeamRole).flat(), team)
    if (fault !== undefined) throw refusal(fault)
    if (draft.having('deleted', 'id', team).length > 0)
      throw refusal('it was deleted, and its id is not used again')
    // Users and teams share the markers of deletions.
    if (draft.having('user', 'id', team).length > 0) throw refusal('that is the id of a user')
    const { id, emailVerified } = userIn(draft, user)
    if (!emailVerified) throw refusal('the owner has not verified their address yet')
    const isRestoring = draft.having('organization', 'id', team)[0]?.['isRestoring']
    const members = draft.having('member', 'organizationId', team)
    if (members.some(({ userId }) => !isRestoring || userId !== id))
      throw refusal('it exists and has members; its owner can invite the missing ones again')
    return id
  }
}

function userIn(draft: Draft, user: string): Row {
  const found =
    draft.having('user', 'id', user)[0] ?? draft.having('user', 'email', user.toLowerCase())[0]
  if (!found) throw skerryError('ACCOUNT_NOT_FOUND', user)
  return found
}

function mark(draft: Draft, id: string, isRestoring: true | undefined): void {
  for (const team of draft.having('organization', 'id', id))
    draft.put('organization', id, { ...team, isRestoring })
}
