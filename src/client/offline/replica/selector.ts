import { matches, sharedKeys } from '../../../core/path.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { keyOf } from '../../../core/query/key.ts'
import { optionsIn, type TargetOptions } from '../../../core/query/parse.ts'
import { Query } from '../../../core/query/query.ts'
import { exactJson, patternOf } from '../../../core/query/target.ts'
import { clientError } from '../../error.ts'
import { isListed, type Version } from './version.ts'

/** Starts the text of a search among the conditions. */
const SEARCH = 'search '

export function isSearch({ conditions }: Pick<Selector, 'conditions'>): boolean {
  return conditions.some((each) => each.startsWith(SEARCH))
}

interface Known {
  /** The paths and globs that the token may read. */
  readonly rights: readonly string[]
  get(path: string): Version | undefined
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
    this.query = new Query(withExactCursor(options, known), refuse)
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

  matches(path: string): boolean {
    return this.globs.some((glob) => matches(glob, path))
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

  /** True if rounded numbers may have put a version that a node has listed out of its place. */
  mayMisplace(version: Version): boolean {
    return !this.accepts(version) || typeof this.#cursorOf(version).key === 'bigint'
  }

  #cursorOf(version: Version) {
    return this.query.placeOf(version, fieldsOf(version))
  }
}

/** Restores a long number in `after` that `JSON.parse` has rounded, as a node does. */
function withExactCursor(options: TargetOptions, known: Known): TargetOptions {
  const { after, orderBy } = options
  if (typeof orderBy !== 'string' || typeof after?.key !== 'bigint') return options
  const version = known.get(after.path)
  const key = version?.data && fieldsOf(version)(orderBy)
  const isRounded = typeof key === 'bigint' && keyOf(Number(key)) === after.key
  return isRounded ? { ...options, after: { ...after, key } } : options
}

export function refuse(name: string, _value: unknown, why: string): never {
  throw clientError('CLIENT_OPTION_INVALID', name, why)
}
