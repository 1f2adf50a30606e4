import { foldedName } from '../../../core/author.ts'
import type { Env } from '../../../core/env.ts'
import type { Principal } from '../../../server/access/access.ts'
import type { Authentication } from '../../../server/tokens/authentication.ts'
import { idOf, type TokenFile } from '../../../server/tokens/schema.ts'
import { isTeamRole, roleOf, withTeam } from '../../../server/tokens/teams.ts'
import { checkTokenFile, digestOf, expiryMs } from '../../../server/tokens/token-file.ts'
import { type LocalUser, Tokens } from '../../../server/tokens/tokens.ts'
import { ANY_TEAM, hidesFields } from '../hiding.ts'
import { Parts } from '../places.ts'
import type { Revision } from './revision.ts'

/** The users of a node: those of its own token file, and those of its leader's list. */
export class UserDirectory {
  /** The place that the leader has given to this node. */
  place: string | undefined
  readonly #authentication: Authentication
  readonly #hash: Env['hash']
  readonly #isFollower: boolean
  readonly #revision: Revision
  #received: Tokens | undefined
  #parts: { readonly of: Tokens; readonly parts: Parts } | undefined

  /** @param isFollower true if the node receives users from its leader */
  constructor(
    authentication: Authentication,
    hash: Env['hash'],
    isFollower: boolean,
    revision: Revision,
  ) {
    this.#revision = revision
    this.#authentication = authentication
    this.#hash = hash
    this.#isFollower = isFollower
  }

  get receivedFile(): Tokens['file'] | undefined {
    return this.#received?.file
  }

  get count(): number {
    const [own, received] = [this.#own?.people, this.#received]
    if (received === undefined) return own?.size ?? 0
    const shadowed = [...(own ?? [])].flatMap(([name, { id }]) =>
      [received.people.get(name), received.usersById.get(id)].filter(Boolean),
    )
    return (own?.size ?? 0) + received.people.size - new Set(shadowed).size
  }

  /** True if the token file may list removed users. Its users are then neither admitted nor handed out. */
  get isFileOutdated(): boolean {
    return this.#revision.isOutdated
  }

  get #own(): Tokens | undefined {
    return this.isFileOutdated ? undefined : this.#authentication.file
  }

  /** True if the node receives users from its leader, and has no list yet. */
  get lacksList(): boolean {
    return this.#isFollower && this.#received === undefined
  }

  /** Any one of the users; undefined if there are none. */
  get somebody(): LocalUser | undefined {
    const [received] = this.#received?.people.values() ?? []
    const [own] = this.#own?.people.values() ?? []
    return received ?? own
  }

  /** Finds a user. The node's own file comes first. */
  named(name: string): LocalUser | undefined {
    const key = foldedName(name)
    return this.#own?.people.get(key) ?? this.#unlessShadowed(this.#received?.people.get(key))
  }

  withId(id: string): LocalUser | undefined {
    return this.#own?.usersById.get(id) ?? this.#unlessShadowed(this.#received?.usersById.get(id))
  }

  /** True if the node's own file is current, and has no user with this id, not even for another place. */
  isAbsentFromFile(id: string): boolean {
    const file = this.#own?.file
    return file !== undefined && !file.people?.some((user) => idOf(user) === id)
  }

  /** Hides a user of the leader's list whose name or id is in the node's own file. */
  #unlessShadowed(user: LocalUser | undefined): LocalUser | undefined {
    const own = this.#own
    if (user === undefined || own === undefined) return user
    return own.usersById.has(user.id) || own.people.has(foldedName(user.name)) ? undefined : user
  }

  /** Looks up a token in the leader's list. */
  principalOf(token: string): Principal | undefined {
    return this.#received?.principalOf(token)
  }

  /**
   * Puts the leader's list into effect, and closes the sockets of users who have lost permissions.
   * @throws Error if the list is invalid; the old list is then kept
   */
  apply(text: string): void {
    const { place, ...list } = JSON.parse(text) as { place?: unknown }
    const file = checkTokenFile(list, { maxRoles: Infinity, checked: this.receivedFile })
    this.place = typeof place === 'string' ? place : undefined
    const { roles = {}, tokens = [], people = [] } = this.place === undefined ? {} : file
    this.#received = new Tokens({ roles, tokens, people }, this.#received, this.place)
    this.#authentication.endWithdrawn()
  }

  /** The user list that this node sends to followers: its leader's list if it receives one, or else its own file. */
  get parts(): Parts | undefined {
    const of = this.#isFollower ? this.#received : this.#own
    if (of === undefined) return undefined
    if (this.#parts?.of !== of)
      this.#parts = { of, parts: new Parts(forTravel(of.file), this.#hash) }
    return this.#parts.parts
  }
}

/**
 * Replaces tokens by their hashes, dates by times that mean the same in every time zone, and team roles by their
 * expansions, which followers of all releases enforce.
 */
function forTravel({ roles = {}, people = [], tokens = [] }: TokenFile): TokenFile {
  const hashed = tokens
    .filter(({ at }) => at !== undefined)
    .map((record) => ({
      ...record,
      token: undefined,
      sha256: digestOf(record),
      expires: record.expires && new Date(expiryMs(record.expires)).toISOString(),
    }))
  const plain = Object.keys(roles).filter((name) => !isTeamRole(roles[name]!))
  const held = [...hashed, ...people].flatMap((record) => (record.at && record.roles) ?? [])
  const expanded = [...new Set([...plain, ...held])].map(
    (name) => [name, roleOf(roles, name)] as const,
  )
  const ofAnyTeam = Object.entries(roles)
    .filter(([, role]) => isTeamRole(role) && hidesFields(role))
    .map(
      ([name, role]) =>
        [
          `${name}:${ANY_TEAM}`,
          withTeam(
            role.filter(({ hide }) => hide),
            ANY_TEAM,
          ),
        ] as const,
    )
  return { roles: Object.fromEntries([...expanded, ...ofAnyTeam]), people, tokens: hashed }
}
