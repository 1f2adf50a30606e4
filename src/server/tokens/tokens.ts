import { isDeepStrictEqual } from 'node:util'
import { foldedName } from '../../core/author.ts'
import { covers, EVERYTHING } from '../../core/path.ts'
import type { Principal, Verb } from '../access/access.ts'
import type { ClaimMapping } from './claims.ts'
import { Holder, type Permission } from './permissions.ts'
import { idOf, type TokenFile, type TokenRecord, type UserRecord } from './schema.ts'
import { digestOf, expiryMs, parseTokenFile, permissionsOf, unchangedSince } from './token-file.ts'

/** The access that a token grants. The object lasts through reloads, for as long as its record is unchanged. */
interface TokenGrant {
  readonly principal: Principal
  /** All that the record says, as one text. */
  readonly definition: string
  isWithdrawn: boolean
}

/** A user who can sign in. The object lasts through reloads, for as long as its fields are unchanged. */
export interface LocalUser {
  readonly id: string
  readonly name: string
  /** The hash of the password. */
  readonly password: string
  /** How often an administrator has reset the count of wrong passwords. */
  readonly unlocks?: number | undefined
  readonly roles: readonly string[]
  readonly rights: readonly Permission[]
}

/** The key of the anonymous permissions among the digests of tokens. */
const NO_TOKEN = ''

/** The tokens and users that count at a node, from its token file or from the list of its leader. */
export class Tokens {
  /** All records, also those for other places. */
  readonly file: TokenFile
  /** Undefined without rules. The object lasts through reloads, for as long as rules and roles are unchanged. */
  readonly claimMapping: ClaimMapping | undefined
  readonly #tokens = new Map<string, TokenGrant>()
  readonly #users = new Map<string, LocalUser>()
  readonly #usersById = new Map<string, LocalUser>()

  /**
   * @param source the text of a token file, or a checked one
   * @param before the tokens that these replace. Changed or removed tokens are marked as withdrawn.
   * @param place where the node is, for a leader's list. Without it, the records without `at` count.
   * @throws Error that describes the fault without quoting a token
   */
  constructor(source: string | TokenFile, before?: Tokens, place?: string) {
    const file = (this.file = typeof source === 'string' ? parseTokenFile(source) : source)
    const counts = ({ at }: Pick<TokenRecord, 'at'>): boolean =>
      place === undefined ? at === undefined : at?.some((each) => covers(each, place)) === true
    const [tokens, users] = before ? [before.#tokens, before.#users] : []
    const { anonymous, claims } = file
    const mapping = claims && { rules: claims, roles: file.roles ?? {} }
    this.claimMapping = isDeepStrictEqual(mapping, before?.claimMapping)
      ? before?.claimMapping
      : mapping
    for (const record of file.tokens?.filter(counts) ?? []) {
      const { name, expires, nodes, roles } = record
      const expiresMs = expires === undefined ? undefined : expiryMs(expires)
      const permissions = [...permissionsOf(record, file), ...(anonymous ?? [])]
      const options = { expiresMs, nodes, roles, place: record.place, subject: name }
      const key = digestOf(record)
      this.#tokens.set(key, tokenGrant(tokens?.get(key), name, permissions, options))
    }
    if (anonymous !== undefined) {
      const grant = tokenGrant(tokens?.get(NO_TOKEN), 'anonymous', anonymous, { anonymous: true })
      this.#tokens.set(NO_TOKEN, grant)
    }
    const isUnchanged = unchangedSince(before?.file, file)
    for (const [index, record] of file.people?.entries() ?? []) {
      if (!counts(record)) continue
      const key = foldedName(record.name)
      const known = users?.get(key)
      const user = known && isUnchanged(record, index) ? known : localUser(known, record, file)
      this.#users.set(key, user)
      this.#usersById.set(user.id, user)
    }
    for (const [key, grant] of tokens ?? []) grant.isWithdrawn = this.#tokens.get(key) !== grant
  }

  /** The principal of callers without a token, if the file grants them permissions. */
  get anonymous(): Principal | undefined {
    return this.#tokens.get(NO_TOKEN)?.principal
  }

  /** The users by their {@link foldedName}. */
  get people(): ReadonlyMap<string, LocalUser> {
    return this.#users
  }

  get usersById(): ReadonlyMap<string, LocalUser> {
    return this.#usersById
  }

  /** The names of tokens that have the `admin` permission, but lack read or write access to some paths. */
  get adminsWithoutData(): string[] {
    const may = (principal: Principal, verb: Verb): boolean => principal.may(verb, EVERYTHING)
    return [...this.#tokens.values()]
      .map(({ principal }) => principal)
      .filter((one) => one.authenticated && may(one, 'admin'))
      .filter((one) => !(may(one, 'read') && may(one, 'write')))
      .map(({ name }) => name)
  }

  /** Looks up a token. Only digests are compared, so timing reveals nothing about the tokens. */
  principalOf(token: string): Principal | undefined {
    return this.#tokens.get(digestOf({ token }))?.principal
  }
}

/** Returns `known` if it has the same fields and permissions, and otherwise a new user. */
function localUser(known: LocalUser | undefined, record: UserRecord, file: TokenFile): LocalUser {
  const { name, password, unlocks, roles } = record
  const rights = permissionsOf(record, file)
  const user = { id: idOf(record), name, password, unlocks, roles, rights }
  return known && JSON.stringify(known) === JSON.stringify(user) ? known : user
}

/** Returns `known` if it allows the same, and otherwise a new grant. */
function tokenGrant(
  known: TokenGrant | undefined,
  ...[name, permissions, options]: ConstructorParameters<typeof Holder>
): TokenGrant {
  const definition = JSON.stringify([name, permissions, options])
  if (known?.definition === definition) return known
  const principal = new Holder(name, permissions, {
    isInTokenFile: true,
    isWithdrawn: () => grant.isWithdrawn,
    ...options,
  })
  const grant: TokenGrant = { definition, principal, isWithdrawn: false }
  return grant
}
