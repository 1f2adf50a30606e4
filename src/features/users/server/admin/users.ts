import { skerryError } from '../../../../core/errors.ts'
import { EVERYTHING } from '../../../../core/path.ts'
import type { Principal } from '../../../../server/access/access.ts'
import type { Logger } from '../../../../server/log.ts'
import { credentialOf, unusableHash } from '../../../../server/tokens/password.ts'
import { Holder } from '../../../../server/tokens/permissions.ts'
import { idOf, type UserRecord } from '../../../../server/tokens/schema.ts'
import { permissionsOf } from '../../../../server/tokens/token-file.ts'
import type { Condition } from '../../../../state/writes/version.ts'
import type { InvitedUser, User } from '../../admin-api.ts'
import type { Accounts } from '../accounts/accounts.ts'
import { type Listing, versionOf } from './listing.ts'
import type { ManagedFile } from './managed-file.ts'

export interface UserFields {
  readonly name: string
  readonly roles: readonly string[]
  readonly at?: readonly string[]
}

/** The user whom a request is about, and its caller. */
export interface Target {
  readonly id: string
  readonly ifMatch: Condition['ifMatch']
  readonly by: Principal
}

/** The changes that administrators make to users. Each is logged with its author. */
export class Users {
  readonly #file: ManagedFile
  readonly #listing: Listing
  readonly #logger: Logger

  constructor(file: ManagedFile, listing: Listing, logger: Logger) {
    this.#file = file
    this.#listing = listing
    this.#logger = logger
  }

  add(fields: UserFields, by: Principal): Promise<InvitedUser> {
    return this.#edit('added', by, (accounts) => {
      const password = unusableHash(this.#file.passwordCost)
      const user = accounts.add({ ...asStored(fields), password })
      return { person: user, invitation: accounts.invite(user, this.#file.nowMs) }
    })
  }

  change(target: Target, fields: Partial<UserFields>): Promise<{ person: User }> {
    return this.#edit('changed', target.by, (accounts) => ({
      person: accounts.change(find(accounts, target), asStored(fields)),
    }))
  }

  invite(target: Target, revokePassword: boolean): Promise<InvitedUser> {
    return this.#edit('invited', target.by, (accounts) => {
      const found = find(accounts, target)
      const user = revokePassword ? accounts.revokePassword(found) : found
      return { person: user, invitation: accounts.invite(user, this.#file.nowMs) }
    })
  }

  unlock(target: Target): Promise<{ person: User }> {
    return this.#edit('unlocked', target.by, (accounts) => ({
      person: accounts.unlock(find(accounts, target)),
    }))
  }

  async remove(target: Target): Promise<void> {
    await this.#edit('removed', target.by, (accounts) => {
      const user = find(accounts, target)
      accounts.remove(user)
      return { person: user }
    })
  }

  async #edit<T extends { person: UserRecord }>(
    action: string,
    by: Principal,
    change: (accounts: Accounts) => T,
  ): Promise<Omit<T, 'person'> & { person: User }> {
    const { person, ...rest } = await this.#file.edit((accounts) => {
      // The caller may have been removed while this request waited.
      if (by.isWithdrawn?.()) throw skerryError('UNAUTHENTICATED', 'the token was revoked')
      const wasAdmin = canAdminister(accounts, by.name)
      const result = change(accounts)
      if (wasAdmin && !canAdminister(accounts, by.name))
        throw skerryError('USER_INVALID', 'this would lock you out; ask another administrator')
      return result
    })
    const { roles, at } = person
    this.#logger.info({ person: idOf(person), roles, at, by: by.name }, `a user was ${action}`)
    const [user] = await this.#listing.describe([person])
    return { person: user!, ...rest }
  }
}

/** For a user who signs in at the leader, `at` is an empty list in the API, and absent in the token file. */
function asStored<T extends Partial<UserFields>>(fields: T): T {
  return fields.at?.length === 0 ? { ...fields, at: undefined } : fields
}

function find(accounts: Accounts, { id, ifMatch = '*' }: Target): UserRecord {
  const user = accounts.withId(id)
  if (user === undefined) throw skerryError('USER_NOT_FOUND', id)
  if (ifMatch !== '*' && ![ifMatch].flat().includes(versionOf(user)))
    throw skerryError('PRECONDITION_FAILED', id, versionOf(user))
  return user
}

function canAdminister(accounts: Accounts, id: string): boolean {
  const user = accounts.withId(id)
  if (user === undefined || user.at || credentialOf(user.password) === 'none') return false
  return new Holder(id, permissionsOf(user, accounts.file)).may('admin', EVERYTHING)
}
