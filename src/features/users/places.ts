import type { Env } from '../../core/env.ts'
import { covers, EVERYTHING, intersect, matches } from '../../core/path.ts'

/** A user or a token. It is sent to followers only if it has `at`. */
interface Placed {
  readonly at?: readonly string[] | undefined
  readonly roles?: readonly string[] | undefined
}

/** The users and tokens that a node can hand to its followers, in the form of a token file. */
export interface SharedUserList {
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
  readonly #digests = new Map<string | undefined, string>()

  constructor(list: SharedUserList, hash: Env['hash']) {
    this.#list = list
    this.#hash = hash
  }

  /** Returns the part for a place as JSON, unaffected by changes at other places. Without a place, it has no users. */
  textOf(place: string | undefined): string {
    const known = new Map<string, boolean>()
    const isReached = (pattern: string): boolean =>
      known.getOrInsertComputed(pattern, () => place !== undefined && reaches(pattern, place))
    const within = (records: readonly Placed[] = []): Placed[] =>
      records
        .filter(({ at }) => at?.some(isReached))
        .map((record) => ({ ...record, at: record.at!.filter(isReached) }))
    const people = within(this.#list.people)
    const tokens = within(this.#list.tokens)
    const used = new Set([...people, ...tokens].flatMap(({ roles = [] }) => roles))
    const roles = Object.fromEntries([...used].map((name) => [name, this.#list.roles![name]]))
    return JSON.stringify({ place, roles, people, tokens })
  }

  digestOf(place: string | undefined): string {
    return this.#digests.getOrInsertComputed(place, () => this.#hash(this.textOf(place)))
  }
}
