import type { Env } from '../../core/env.ts'
import { EVERYTHING, intersect, matches } from '../../core/path.ts'

/** A person or a token. Only those with `at` travel. */
interface Placed {
  readonly at?: readonly string[] | undefined
  readonly roles?: readonly string[] | undefined
  readonly rights?: readonly object[] | undefined
}

/** The node that gets a part. */
export interface Recipient {
  readonly place: string | undefined
  /** True for a release that would refuse a whole list with a conditional right, and go on with its old one. */
  readonly lacksConditions?: boolean | undefined
}

/** The people and tokens that a node can hand to its followers, in the form of a token file. */
export interface PeopleList {
  readonly roles?: Readonly<Record<string, readonly object[]>>
  readonly people?: readonly Placed[]
  readonly tokens?: readonly Placed[]
}

/**
 * True if a record for the places `pattern` goes to the node at `place`: for its own use, or to pass it on to the
 * places below. A link by the cluster secret has the place `**`, and gets only what is meant for every place.
 */
export function reaches(pattern: string, place: string): boolean {
  if (place === EVERYTHING) return pattern === EVERYTHING
  return matches(pattern, place) || intersect(pattern, `${place}/**`) !== undefined
}

/** Cuts a list into the parts for each place. */
export class Parts {
  readonly #list: PeopleList
  readonly #hash: Env['hash']
  readonly #digests = new Map<string, string>()

  constructor(list: PeopleList, hash: Env['hash']) {
    this.#list = list
    this.#hash = hash
  }

  /** The part as JSON. It holds nothing of other places, so it does not change with them. No place gets nobody. */
  textOf({ place, lacksConditions }: Recipient): string {
    const usable = (rights: readonly object[] | undefined) =>
      rights?.filter((right) => !(lacksConditions && ('where' in right || 'fields' in right)))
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
    const [people, tokens] = [within(this.#list.people), within(this.#list.tokens)]
    const used = new Set([...people, ...tokens].flatMap(({ roles = [] }) => roles))
    const roles = Object.fromEntries(
      [...used].map((name) => [name, usable(this.#list.roles![name])]),
    )
    return JSON.stringify({ place, roles, people, tokens })
  }

  digestOf(recipient: Recipient): string {
    const key = JSON.stringify([recipient.place, recipient.lacksConditions === true])
    if (!this.#digests.has(key)) this.#digests.set(key, this.#hash(this.textOf(recipient)))
    return this.#digests.get(key)!
  }

  /** True if the recipient's part lacks rights that a newer release would get. */
  omitsRights(recipient: Recipient): boolean {
    return this.digestOf(recipient) !== this.digestOf({ place: recipient.place })
  }
}
