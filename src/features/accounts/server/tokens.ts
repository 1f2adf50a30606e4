import { isDeepStrictEqual } from 'node:util'
import { withReason } from '../../../core/error-reasons.ts'
import { messageOf, skerryError } from '../../../core/errors.ts'
import type { Principal } from '../../../server/access/access.ts'
import { invalid } from '../../../server/options/kinds.ts'
import type {
  AccountRoles,
  AccountSource,
  Authentication,
} from '../../../server/tokens/authentication.ts'
import { Holder, type Permission } from '../../../server/tokens/permissions.ts'
import type { TokenFile } from '../../../server/tokens/schema.ts'
import { roleOf, SAMPLE_TEAM } from '../../../server/tokens/teams.ts'
import type { Store } from '../../../store/store.ts'
import type { Row, Tables } from './database/tables.ts'
import type { AccountOptions } from './options.ts'
import type { Shares } from './shares.ts'
import { isSame, sign } from './signature.ts'
import { isBanned, suspensionOf } from './suspensions.ts'

const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url')
const HEADER = `${encoded({ alg: 'HS512', typ: 'skerry-account' })}.`

/** Anybody may get an account, and each socket may buffer 2 MiB. This allows two tabs in each of a user's sessions. */
const MAX_SOCKETS = 200

const refusal = (why: string) => skerryError('UNAUTHENTICATED', why)

export const rolesOfMember = (member: Row): string[] =>
  String(member['role'])
    .split(',')
    .map((name) => name.trim())

interface Parts {
  readonly store: Store
  readonly tables: Tables
  readonly authentication: Authentication
  readonly shares: Shares
  /** True if the app has the plugin `admin`. */
  readonly hasBans: boolean
}

/** Issues and checks the tokens of sessions. A token is a JWT, so a device knows its user while offline. */
export class AccountTokens implements AccountSource {
  readonly #parts: Parts
  readonly #secret: string
  readonly #roles: readonly string[]
  readonly #teamRoles: ReadonlyMap<string, readonly string[]>

  constructor(parts: Parts, { secret, roles = [], teamRoles = {} }: AccountOptions) {
    this.#parts = parts
    this.#secret = secret
    this.#roles = roles
    this.#teamRoles = new Map(Object.entries(teamRoles))
  }

  get given(): AccountRoles {
    return { roles: this.#roles, teamRoles: this.#teamRoles }
  }

  issue(session: { id: string; userId: string }): string {
    return this.#signed(encoded({ sub: session.userId, sid: session.id }))
  }

  check({ roles = {} }: TokenFile): void {
    const verbsOf = (option: string, name: string, team = '') => {
      try {
        return roleOf(roles, name + team).flatMap(({ verbs }) => verbs)
      } catch (error) {
        return invalid(option, name, messageOf(error))
      }
    }
    // The token file itself refuses `admin` and `monitor` in a team role.
    for (const name of [...this.#teamRoles.values()].flat())
      verbsOf('teamRoles', name, `:${SAMPLE_TEAM}`)
    for (const name of this.#roles) {
      if (verbsOf('roles', name).some((verb) => verb === 'admin' || verb === 'monitor'))
        invalid('roles', name, "anybody can sign up, so it must not have 'admin' or 'monitor'")
    }
  }

  principalOf(token: string): Promise<Principal> | undefined {
    return token.startsWith(HEADER) ? this.#verify(token) : undefined
  }

  hasLostAccess(id: string): boolean | undefined {
    const { tables } = this.#parts
    if (tables.get('deleted', id)) return true
    const user = tables.get('user', id)
    if (user === undefined) return undefined
    return suspensionOf(tables, id) !== undefined || (this.#parts.hasBans && isBanned(user))
  }

  /** True if a user or token of the token file has this id. An account with it gets no access. */
  isInTokenFile(id: string): boolean {
    const { usersById, file } = this.#parts.authentication.file!
    return usersById.has(id) || (file.tokens ?? []).some(({ name }) => name === id)
  }

  #signed(claims: string): string {
    return `${HEADER}${claims}.${sign(this.#secret, HEADER + claims)}`
  }

  isOfDeletedUser(token: string): boolean {
    const claims = this.#claimsOf(token)
    return claims !== undefined && this.#isDeleted(claims.sub)
  }

  /** A guest who has signed up does not count, since their device would erase the writes that it has yet to send. */
  #isDeleted(user: string): boolean {
    const marker = this.#parts.tables.get('deleted', user)
    return marker !== undefined && !marker['linkedTo']
  }

  /** Returns undefined unless this node has signed the token. */
  #claimsOf(token: string): { sub: string; sid: string } | undefined {
    const claims = token.split('.')[1] ?? ''
    if (!isSame(token, this.#signed(claims))) return undefined
    return JSON.parse(Buffer.from(claims, 'base64url').toString()) as { sub: string; sid: string }
  }

  async #verify(token: string): Promise<Principal> {
    const { store, tables } = this.#parts
    const claims = this.#claimsOf(token)
    if (!claims) throw refusal('unknown token')
    const { sub, sid } = claims
    await store.catchUp?.()
    // Only the marker of a deletion counts. A user who is merely missing may have been lost in a restore.
    if (this.#isDeleted(sub))
      throw withReason('account-deleted', refusal('the account was deleted'))
    if (suspensionOf(tables, sub)) throw refusal('the account is suspended')
    const session = tables.get('session', sid)
    const expiresMs = Date.parse(String(session?.['expiresAt']))
    // Better Auth dates its rows by the machine's clock.
    if (!(expiresMs > Date.now())) throw refusal('the session has ended')
    this.#parts.shares.noteUse(session!)
    return this.#holderOf(sub, sid, expiresMs)
  }

  #holderOf(id: string, sessionId: string, expiresMs: number): Principal {
    const { tables, authentication } = this.#parts
    const members = [...tables.of('member').having('userId', id)]
    const roles = [...new Set([...this.#roles, ...members.flatMap((one) => this.#rolesIn(one))])]
    const permissions = this.#permissionsOf(id, roles)
    if (!permissions) throw refusal("the user's id is also used in the token file")
    let checkedFile = authentication.file
    // All open sockets are asked at each change of a member, so this must be quick.
    const isWithdrawn = (): boolean => {
      const now = tables.of('member').having('userId', id)
      if (now.size !== members.length || !members.every((member) => now.has(member))) return true
      if (checkedFile !== authentication.file) {
        if (!isDeepStrictEqual(permissions, this.#permissionsOf(id, roles))) return true
        checkedFile = authentication.file
      }
      return !tables.get('session', sessionId)
    }
    const holder = new Holder(id, permissions, { subject: id, roles, expiresMs, isWithdrawn })
    return Object.assign(holder, { maxSockets: MAX_SOCKETS })
  }

  /** A team is named by the organization's id, since users choose its slug. */
  #rolesIn(member: Row): string[] {
    return rolesOfMember(member)
      .flatMap((name) => this.#teamRoles.get(name) ?? [])
      .map((name) => `${name}:${String(member['organizationId'])}`)
  }

  /** Returns undefined if the token file uses the id. */
  #permissionsOf(id: string, roles: readonly string[]): Permission[] | undefined {
    if (this.isInTokenFile(id)) return undefined
    const { file } = this.#parts.authentication.file!
    return roles.flatMap((role) => roleOf(file.roles ?? {}, role))
  }
}
