import { runThrough } from '../../../core/backlog.ts'
import { fieldsOf } from '../../../core/query/fields.ts'
import { type Key, keyOf } from '../../../core/query/key.ts'
import { CREATED, isNested } from '../../../core/query/field-name.ts'
import { OPERATORS } from '../../../core/query/operators.ts'
import { type Clause, isEquality, type Query } from '../../../core/query/query.ts'
import { patternOf } from '../../../core/query/target.ts'
import type { TextCandidates } from '../../../core/query/text-index.ts'
import { type FieldIndex, type Lookup, type Start } from './field-index.ts'
import type { Selector } from './selector.ts'
import type { VersionSet } from './version-set.ts'
import type { Version } from './version.ts'

/** The number of entries that are read sooner than another index is built to narrow them down. */
const FEW = 64

/** The most matches of a condition that narrow a full-text search before entries are read. */
const MAX_INTERSECTED = 8192

/** Lists the versions of a path or glob, without most of those that fail the selector's conditions. */
export function candidates(set: VersionSet, { target, query }: Selector): Version[] {
  const glob = patternOf(target)
  return versionsOf(lookUp(set, glob, query, isIndexable)) ?? set.matching(glob)
}

/**
 * Lists accepted versions in any order, among them the first ones up to the selector's limit. It either walks the index
 * of the order until it has enough, or reads all that the conditions look up, whichever is likely to read less.
 * @param accepts must refuse all that the selector does
 */
export function firstAccepted(
  set: VersionSet,
  selector: Selector,
  accepts: (version: Version) => boolean,
): Version[] {
  const { query } = selector
  if (query.limit === Infinity) return candidates(set, selector).filter(accepts)
  const glob = patternOf(selector.target)
  if (query.isRanked) {
    const found = lookUpWords(set, glob, query, lookUpValues(set, glob, query, isIndexable))
    return found ? bestRanked(set, found, query, accepts) : set.matching(glob).filter(accepts)
  }
  const [orderBy, { collate }] = [query.sortField ?? CREATED, query.options]
  const isLeftToWalk = (clause: Clause) =>
    clause.field === orderBy &&
    !isNested(orderBy) &&
    query.clauses.includes(clause) &&
    (collate === undefined || clause.operator === 'contains')
  const lookup = lookUp(set, glob, query, (each) => isIndexable(each) && !isLeftToWalk(each))
  const compound = () => set.compoundIndexOf(glob, query)
  const sorted = () =>
    set.hasCompoundIndex(glob, query) ? compound() : set.indexOf(glob, orderBy, collate)
  const index = lookup && lookup.size <= FEW ? undefined : sorted()
  // If the matches are spread evenly, a walk finds one in each `index.size / lookup.size` entries.
  if (index && (!lookup || lookup.size ** 2 > query.limit * index.size))
    return walk(index, query, accepts, compound)
  return (versionsOf(lookup) ?? set.matching(glob)).filter(accepts)
}

/** @param compound builds the index by all sort fields, which pays only once a walk has met many ties */
function walk(
  index: FieldIndex,
  query: Query,
  accepts: (version: Version) => boolean,
  compound?: () => FieldIndex | undefined,
): Version[] {
  const { isDescending, limit, sortField } = query
  const { after } = query.options
  // A plain index breaks ties by path in the direction of the walk. Any other order needs all entries that tie.
  const needsTies = query.terms.length !== 1 && !index.compound
  let spareTies = compound && needsTies && query.terms.length > 1 ? Math.max(FEW, limit) : Infinity
  const start: Start | undefined = after && {
    key: sortField === undefined ? keyOf(after.created) : after.key,
    ...(!needsTies && { path: after.path, place: after }),
  }
  const clauses = query.clauses.filter(({ field }) => field === (sortField ?? CREATED))
  const found: Version[] = []
  let lastKey: Key
  index.walk(clauses, { isDescending, start }, (version, key) => {
    if (found.length >= limit && !(needsTies && query.compareValues(key, lastKey) === 0))
      return false
    lastKey = key
    const isAccepted = accepts(version)
    if (isAccepted) found.push(version)
    const mayPrecedeCursor = !isAccepted && start && query.compareValues(key, start.key) === 0
    if (found.length > limit || mayPrecedeCursor) spareTies--
    return spareTies >= 0
  })
  return spareTies >= 0 ? found : walk(compound?.() ?? index, query, accepts)
}

/** Reads the candidates of a full-text search, best first, until no further one can be within the limit. */
function bestRanked(
  set: VersionSet,
  { ranked }: TextCandidates,
  { limit, search }: Query,
  accepts: (version: Version) => boolean,
): Version[] {
  const found: Version[] = []
  let inOrder = 0
  for (const candidate of ranked) {
    const version = candidate && set.get(candidate.path)
    if (!version || !accepts(version)) continue
    found.push(version)
    // An entry whose rank the index can't tell may come too early.
    const isInOrder = candidate.key >= 0 || candidate.key === search!.rankOf(fieldsOf(version))
    if (isInOrder && ++inOrder === limit) break
  }
  return found
}

function lookUpWords(set: VersionSet, glob: string, { search }: Query, byValues?: Lookup) {
  const index = search && set.textIndexOf(glob, search.fields)
  if (!index) return undefined
  const among = byValues && byValues.size <= MAX_INTERSECTED ? byValues.versions() : undefined
  return runThrough(
    index.find(
      search,
      among?.map(({ path }) => path),
    ),
  )
}

/** Finds a lookup that has all matches of the query, by its conditions and its full-text search. */
function lookUp(
  set: VersionSet,
  glob: string,
  query: Query,
  isUsable: (clause: Clause) => boolean,
): Lookup | undefined {
  const byValues = lookUpValues(set, glob, query, isUsable)
  const found = lookUpWords(set, glob, query, byValues)
  if (!found) return byValues
  const versions = () => [...found.ranked].flatMap((each) => (each && set.get(each.path)) ?? [])
  return { size: found.size, versions }
}

/** Finds the smallest lookup for the query's conditions. With `$or`, that may be one lookup for each branch. */
function lookUpValues(
  set: VersionSet,
  glob: string,
  query: Query,
  isUsable: (clause: Clause) => boolean,
): Lookup | undefined {
  const lookUpAll = (clauses: readonly Clause[]) => {
    const usable = clauses.filter(isUsable).sort((a, b) => costOf(a) - costOf(b))
    return smallest([...new Set(usable.map(({ field }) => field))], (field) =>
      set.indexOf(glob, field)?.lookUp(usable.filter((each) => each.field === field)),
    )
  }
  return smallest(query.plans, (plan) => {
    if (!plan.every((clauses) => clauses.some(isUsable))) return undefined
    const lookups = plan.flatMap((clauses) => lookUpAll(clauses) ?? [])
    if (lookups.length < plan.length) return undefined
    return {
      size: lookups.reduce((sum, { size }) => sum + size, 0),
      versions: () => lookups.flatMap((each) => each.versions()),
    }
  })
}

function smallest<T>(ways: readonly T[], lookUpBy: (way: T) => Lookup | undefined) {
  let best: Lookup | undefined
  for (const way of ways) {
    const lookup = lookUpBy(way)
    if (lookup && lookup.size < (best?.size ?? Infinity)) best = lookup
    if (best && best.size <= FEW) break
  }
  return best
}

export function isIndexable({ operator }: Clause): boolean {
  return !OPERATORS[operator].isNegative
}

/** Orders conditions for lookups: equality tends to find the fewest, and `contains` passes over the whole index. */
function costOf(clause: Clause): number {
  return isEquality(clause) ? 0 : clause.operator === 'contains' ? 2 : 1
}

function versionsOf(lookup: Lookup | undefined): Version[] | undefined {
  return lookup && [...new Set(lookup.versions())]
}
