import { foldedName } from '../../../../core/author.ts'
import { messageOf, skerryErrorFrom } from '../../../../core/errors.ts'
import { type PasswordCost, unusableHash } from '../../../../server/tokens/password.ts'
import { idOf, type UserRecord, type TokenFile } from '../../../../server/tokens/schema.ts'
import { assertUser } from '../../../../server/tokens/token-file.ts'
import type { Invitation } from '../../admin-api.ts'
import { type InvitationRecord, newInvitation } from './invitations.ts'
import type { AccountState } from './state.ts'

const MAX_USED_IDS = 500_000

/** A token file and its state during one edit. Commands and the admin API change users by the same methods. */
export class Accounts {
  file: TokenFile
  readonly #usedIds: Set<string>
  readonly #removedIds: Set<string>
  readonly #invitations: Map<string, InvitationRecord>
  readonly #cost: PasswordCost | undefined

  constructor(file: TokenFile, state: AccountState, cost?: PasswordCost) {
    this.#cost = cost
    this.file = file
    this.#usedIds = new Set([...state.usedIds, ...this.people.map(idOf)])
    this.#removedIds = new Set(state.removedIds)
    this.#invitations = new Map(state.invitations?.map((record) => [record.id, record]))
  }

  get people(): readonly UserRecord[] {
    return this.file.people ?? []
  }

  get state(): AccountState {
    const invitations = [...this.#invitations.values()]
    const present = new Set(this.people.map(idOf).filter((id) => this.#removedIds.has(id)))
    const removedIds = [...this.#removedIds].filter(
      (id) => this.#usedIds.has(id) && !present.has(id),
    )
    return {
      usedIds: [...this.#usedIds],
      ...(removedIds.length > 0 && { removedIds }),
      ...(invitations.length > 0 && { invitations }),
    }
  }

  named(name: string): UserRecord | undefined {
    const key = foldedName(name)
    return this.people.find((user) => foldedName(user.name) === key)
  }

  withId(id: string): UserRecord | undefined {
    return this.people.find((user) => idOf(user) === id)
  }

  /** Adds a user. Without an `id`, they get one that nobody has had. */
  add(record: UserRecord): UserRecord {
    const id = record.id ?? this.#unusedId(record.name)
    if (this.#usedIds.add(id).size > MAX_USED_IDS)
      throw new Error(`${MAX_USED_IDS} user ids are used; delete the oldest from its .state file`)
    const user = identified(record, id)
    this.#validate(user)
    this.file = { ...this.file, people: [...this.people, user] }
    return user
  }

  /** Replaces the given fields, and keeps the id. A move from followers to the leader revokes the password. */
  change(user: UserRecord, fields: Partial<Omit<UserRecord, 'id'>>): UserRecord {
    let changed = identified({ ...user, ...fields }, idOf(user))
    // Followers have had the hash, and a stolen follower must not give access to the leader.
    if (user.at && !changed.at) changed = { ...changed, password: unusableHash(this.#cost) }
    this.#validate(changed, user)
    if (changed.password !== user.password) this.#invitations.delete(idOf(user))
    const users = this.people.map((each) => (each === user ? changed : each))
    this.file = { ...this.file, people: users }
    return changed
  }

  revokePassword(user: UserRecord): UserRecord {
    return this.change(user, { password: unusableHash(this.#cost) })
  }

  unlock(user: UserRecord): UserRecord {
    return this.change(user, unlocked(user))
  }

  unlockAll(): void {
    this.file = { ...this.file, people: this.people.map(unlocked) }
  }

  /** Makes an invitation, in place of any earlier one. */
  invite(user: UserRecord, nowMs: number): Invitation {
    const [invitation, record] = newInvitation(user, nowMs)
    this.#invitations.set(record.id, record)
    return invitation
  }

  remove(user: UserRecord): void {
    this.#removedIds.add(idOf(user))
    this.#invitations.delete(idOf(user))
    this.file = { ...this.file, people: this.people.filter((each) => each !== user) }
  }

  /** Accepts a restored file. Its invitations end, since they may have been used or revoked after the backup. */
  accept(revision: number): void {
    this.#invitations.clear()
    this.file = { ...this.file, revision: Math.max(this.file.revision ?? 0, revision) }
  }

  /** Reports the mistakes that a manager can make without positions in a file that they never see. */
  #validate(user: UserRecord, replaced?: UserRecord): void {
    try {
      assertUser(user, this.file)
      if (/\p{Cs}/u.test(user.name)) throw new Error('the name is not valid Unicode')
      if ((this.named(user.name) ?? replaced) !== replaced)
        throw new Error('a user with that name already exists')
    } catch (error) {
      throw skerryErrorFrom(error, 'USER_INVALID', messageOf(error))
    }
  }

  #unusedId(name: string): string {
    // An id is a segment of paths and URLs, which the dots can't be.
    const taken = new Set(['.', '..', ...this.#usedIds].map(foldedName))
    if (!taken.has(foldedName(name))) return name
    // A token's name is its holder's id.
    for (const token of this.file.tokens ?? []) taken.add(foldedName(token.name))
    let number = 2
    while (taken.has(foldedName(`${name}-${number}`))) number++
    return `${name}-${number}`
  }
}

function unlocked(user: UserRecord): UserRecord {
  return { ...user, unlocks: (user.unlocks ?? 0) + 1 }
}

/** Omits an id that equals the name, which is its default. */
function identified(user: UserRecord, id: string): UserRecord {
  return { ...user, id: id === user.name ? undefined : id }
}
