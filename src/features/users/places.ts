import type { Env } from '../../core/env.ts'
import { covers, EVERYTHING, intersect, matches } from '../../core/path.ts'
import type { Where } from '../../core/query/options.ts'
import { testsSet } from '../../core/query/sets.ts'

/** The most roles in a list that releases up to 0.5.0 accept. */
const OLD_MAX_ROLES = 1000

/** A user or a token. It is sent to followers only if it has `at`. */
interface Placed {
  readonly name?: string
  readonly id?: string | undefined
  readonly unlocks?: number | undefined
  readonly at?: readonly string[] | undefined
  readonly roles?: readonly string[] | undefined
  readonly rights?: readonly object[] | undefined
}

/** The node that gets a part. */
export interface Recipient {
  readonly place: string | undefined
  /** True for a release that would refuse a whole list with a row-level permission, and keep its old one. */
  readonly lacksConditions?: boolean | undefined
  /** True for a release that would refuse a whole list with a user's `id` or `unlocks`. */
  readonly lacksIds?: boolean | undefined
  /** True for a release that would refuse a whole list with a condition on `FIELD:keys`. */
  readonly lacksSets?: boolean | undefined
  /** Unless true, the release would refuse a whole list with the verb `publish`. Older saved records lack this. */
  readonly knowsPublish?: boolean | undefined
  /** True for a release that would refuse a whole list with more than {@link OLD_MAX_ROLES} roles. */
  readonly limitsRoles?: boolean | undefined
}

/** The users and tokens that a node can hand to its followers, in the form of a token file. */
export interface SharedUserList {
  /** The plain roles, and then the expanded team roles. */
  readonly roles?: Readonly<Record<string, readonly object[]>>
  readonly people?: readonly Placed[]
  readonly tokens?: readonly Placed[]
}

/**
 * True if a record for the places `pattern` is sent to the node at `place`: for its own use, or to pass it on to the
 * places below. A link by the cluster secret has the place `**`, and gets only what is meant for every place.
 */
export function reaches(pattern: string, place: string): boolean {
  if (place === EVERYTHING) return pattern === EVERYTHING
  return matches(pattern, place) || intersect(pattern, `${place}/**`) !== undefined
}

/** The places that these tokens give to nodes, sorted. */
export function placesOf(tokens: readonly { place?: string | undefined }[] = []): string[] {
  return [...new Set(tokens.flatMap(({ place }) => place ?? []))].sort()
}

/** The patterns that match none of the places. `**` also counts at nodes without a place. */
export function unmatched(patterns: readonly string[], places: readonly string[]): string[] {
  return patterns.filter(
    (pattern) => pattern !== EVERYTHING && !places.some((place) => covers(pattern, place)),
  )
}

/** Splits a user list into one part for each place. */
export class Parts {
  readonly #list: SharedUserList
  readonly #hash: Env['hash']
  readonly #digests = new Map<string, string>()
  #withOwnId: readonly Placed[] | undefined

  constructor(list: SharedUserList, hash: Env['hash']) {
    this.#list = list
    this.#hash = hash
  }

  /** Returns a recipient's part as JSON, unaffected by changes at other places. Without a place, it has no users. */
  textOf(recipient: Recipient): string {
    const { place, lacksConditions, lacksIds, lacksSets, knowsPublish, limitsRoles } = recipient
    const usable = (permissions: readonly object[] | undefined) =>
      permissions
        ?.filter((right) => !(lacksConditions && ('where' in right || 'fields' in right)))
        .filter((right: { where?: Where }) => !(lacksSets && testsSet(right.where)))
        .flatMap((right) => (knowsPublish ? right : withoutPublish(right)))
    const known = new Map<string, boolean>()
    const isReached = (pattern: string): boolean => {
      if (!known.has(pattern)) known.set(pattern, place !== undefined && reaches(pattern, place))
      return known.get(pattern)!
    }
    const within = (records: readonly Placed[] = []): Placed[] =>
      records
        .filter(({ at }) => at?.some(isReached))
        .map((record) => ({
          ...record,
          at: record.at!.filter(isReached),
          rights: usable(record.rights),
        }))
    const [placed, tokens] = [within(this.#list.people), within(this.#list.tokens)]
    const users = lacksIds ? placed.flatMap(withoutId) : placed
    const used = new Set([...users, ...tokens].flatMap(({ roles = [] }) => roles))
    // A long list keeps its plain roles first, so that a region also omits only team roles.
    const ordered =
      used.size > OLD_MAX_ROLES
        ? Object.keys(this.#list.roles!).filter((name) => used.has(name))
        : [...used]
    const sent = new Set(limitsRoles ? ordered.slice(0, OLD_MAX_ROLES) : ordered)
    const roles = Object.fromEntries(
      [...sent].map((name) => [name, usable(this.#list.roles![name])]),
    )
    const limited = (records: Placed[]) =>
      sent.size === used.size ? records : records.flatMap((record) => withOnlyRoles(record, sent))
    return JSON.stringify({ place, roles, people: limited(users), tokens: limited(tokens) })
  }

  digestOf(recipient: Recipient): string {
    const { place, lacksConditions = false, lacksIds = false, limitsRoles = false } = recipient
    const key = JSON.stringify([
      place,
      lacksConditions,
      lacksIds,
      limitsRoles,
      !recipient.lacksSets,
      !recipient.knowsPublish,
    ])
    if (!this.#digests.has(key)) this.#digests.set(key, this.#hash(this.textOf(recipient)))
    return this.#digests.get(key)!
  }

  /** True if the recipient's part lacks permissions that a newer release would get. */
  omitsPermissions(recipient: Recipient): boolean {
    return this.digestOf(recipient) !== this.digestOf({ ...recipient, lacksConditions: false })
  }

  /** True if the recipient's part lacks permissions with conditions on sets. */
  omitsSets(recipient: Recipient): boolean {
    const newer = { ...recipient, lacksConditions: false }
    return this.digestOf(newer) !== this.digestOf({ ...newer, lacksSets: false })
  }

  /** True if the recipient's part lacks the permission to post events. */
  omitsPublish(recipient: Recipient): boolean {
    return this.digestOf(recipient) !== this.digestOf({ ...recipient, knowsPublish: true })
  }

  /** True if the recipient's part lacks team roles that a newer release would get. */
  omitsRoles(recipient: Recipient): boolean {
    return this.digestOf(recipient) !== this.digestOf({ ...recipient, limitsRoles: false })
  }

  /** True if the recipient's part lacks users that a newer release would get. */
  omitsUsers({ place, lacksIds }: Recipient): boolean {
    if (!lacksIds || place === undefined) return false
    this.#withOwnId ??= this.#list.people?.filter(hasOwnId) ?? []
    return this.#withOwnId.some(({ at }) => at?.some((pattern) => reaches(pattern, place)))
  }
}

/** An empty `roles` is invalid, so a record that loses all its roles stays only for permissions of its own. */
function withOnlyRoles(record: Placed, sent: ReadonlySet<string>): Placed[] {
  const roles = record.roles?.filter((name) => sent.has(name))
  if (roles?.length !== 0) return [{ ...record, roles }]
  return record.rights?.length ? [{ ...record, roles: undefined }] : []
}

function withoutPublish(permission: { readonly verbs?: readonly string[] }): object[] {
  if (!permission.verbs?.includes('publish')) return [permission]
  const verbs = permission.verbs.filter((verb) => verb !== 'publish')
  return verbs.length > 0 ? [{ ...permission, verbs }] : []
}

function hasOwnId({ name, id = name }: Placed): boolean {
  return id !== name
}

/** Release 0.3.0 uses the name as the id, so it would give a user with another id somebody else's data. */
function withoutId(user: Placed): Placed[] {
  return hasOwnId(user) ? [] : [{ ...user, id: undefined, unlocks: undefined }]
}
