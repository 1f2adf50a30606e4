import { firstWhere } from '../../../core/binary-search.ts'
import { matches, sharedKeys } from '../../../core/path.ts'
import { isCovered } from '../../../core/patterns.ts'
import { type HiddenFields, listHiddenWithin } from '../../../core/protocol/hidden-fields.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { exactCursor, hasLongKey } from '../../../core/query/cursor.ts'
import { findHiddenField } from '../../../core/query/hidden.ts'
import { optionsIn, type TargetOptions } from '../../../core/query/parse.ts'
import { Query } from '../../../core/query/query.ts'
import { exactJson, patternOf } from '../../../core/query/target.ts'
import { ClientError, clientError } from '../../error.ts'
import { isListed, type Version } from './version.ts'

/** Starts the text of a search among the conditions. */
const SEARCH = 'search '

export const FIELD_HIDDEN = 'SKERRY_FIELD_HIDDEN'

interface Known {
  /** The paths and globs that the token may read. */
  readonly rights: readonly string[]
  peek(path: string): Version | undefined
}

/** The path, glob or query of a read. It selects among a device's versions by the node's own query code. */
export class Selector {
  readonly target: string
  readonly options: TargetOptions
  readonly query: Query
  /** The pattern of the read; with `readable`, the parts of it that the token may read. */
  readonly globs: readonly string[]
  /** One text for each option that narrows the list, except the limit. */
  readonly conditions: readonly string[]

  /** @throws SKERRY_CLIENT_OPTION_INVALID */
  constructor(target: string, known: Known) {
    const options = optionsIn(target, refuse) ?? {}
    this.target = target
    this.options = options
    this.query = withExactCursor(new Query(options, refuse), known)
    this.globs = options.readable
      ? sharedKeys([patternOf(target)], known.rights)
      : [patternOf(target)]
    const { where = {}, search, from, to, after } = options
    this.conditions = [
      ...Object.entries(where).map(exactJson),
      ...(search === undefined ? [] : [SEARCH + exactJson(search)]),
      ...(from === undefined && to === undefined ? [] : [`${from} ${to}`]),
      ...(after === undefined ? [] : [target]),
    ]
  }

  /** Returns the error with which a node would refuse a query by a hidden field. */
  findRefusal(hidden: HiddenFields | undefined): ClientError | undefined {
    const glob = patternOf(this.target)
    const field =
      hidden && findHiddenField(this.query, this.options, listHiddenWithin(hidden, glob))
    if (field === undefined) return undefined
    const message = `a permission hides the field '${field}' of '${glob}'; leave that out of queries`
    return new ClientError({ code: FIELD_HIDDEN, status: 403, message })
  }

  matches(path: string): boolean {
    const { globs } = this
    return globs.length === 1 ? matches(globs[0]!, path) : isCovered(path, globs)
  }

  /** True if the version belongs to the list, and does not sort after `last`. */
  accepts(version: Version, last?: Version): boolean {
    if (!isListed(version) || !this.matches(version.path)) return false
    if (this.conditions.length > 0 && !this.query.accepts(version, fieldsOf(version))) return false
    return !last || this.query.compare(this.#cursorOf(version), this.#cursorOf(last)) <= 0
  }

  /** Sorts accepted versions, and applies the limit. */
  first(versions: readonly Version[]): Version[] {
    const { compare, limit } = this.query
    const found: { version: Version; cursor: ReturnType<Query['placeOf']> }[] = []
    const trim = () => found.sort((a, b) => compare(a.cursor, b.cursor)).splice(limit)[0]
    let beyond: ReturnType<typeof trim>
    for (const version of versions) {
      const cursor = this.#cursorOf(version)
      if (beyond && compare(cursor, beyond.cursor) > 0) continue
      if (found.push({ version, cursor }) > 2 * limit) beyond = trim()
    }
    trim()
    return found.map(({ version }) => version)
  }

  /** Like {@link first} for both lists together, but reads few entries of the one that is sorted already. */
  merge(sorted: readonly Version[], added: readonly Version[]): Version[] {
    const { limit } = this.query
    const isSortCheaper = added.length * Math.log2(sorted.length + 2) > sorted.length
    if (isSortCheaper) return this.first(sorted.concat(added))
    const merged = [...sorted]
    for (const version of added) merged.splice(this.#findPlace(merged, version), 0, version)
    merged.splice(limit)
    return merged
  }

  /** Replaces an entry of a sorted list by its new version, without a pass over the list. Undefined if it moves. */
  replace(sorted: readonly Version[], version: Version): Version[] | undefined {
    const at = this.#findPlace(sorted, version) - 1
    if (sorted[at]?.path !== version.path) return undefined
    const replaced = [...sorted]
    replaced[at] = version
    return replaced
  }

  /** True if rounded numbers may have put a version that a node has listed out of its place. */
  mayMisplace(version: Version): boolean {
    return !this.accepts(version) || hasLongKey(this.#cursorOf(version))
  }

  /** Finds the index of the first entry that sorts after the version. */
  #findPlace(sorted: readonly Version[], version: Version): number {
    const { compare } = this.query
    const cursor = this.#cursorOf(version)
    return firstWhere(sorted.length, (at) => compare(this.#cursorOf(sorted[at]!), cursor) > 0)
  }

  #cursorOf(version: Version) {
    return this.query.placeOf(version, fieldsOf(version))
  }
}

/** Restores a long number in `after` that `JSON.parse` has rounded, as a node does. */
function withExactCursor(query: Query, known: Known): Query {
  const { after } = query.options
  const version = after && hasLongKey(after) ? known.peek(after.path) : undefined
  if (!version?.data) return query
  return new Query({ ...query.options, after: exactCursor(query, fieldsOf(version)) }, refuse)
}

export function refuse(name: string, _value: unknown, why: string): never {
  throw clientError('CLIENT_OPTION_INVALID', name, why)
}
