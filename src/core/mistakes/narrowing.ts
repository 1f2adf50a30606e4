import { skerryError } from '../errors.ts'
import { isTypoOf } from './spelling.ts'

/** The names that narrow or condition a request somewhere in Skerry. A write honours each of them, or refuses it. */
export const NARROWINGS: readonly string[] = [
  ...['where', 'orderBy', 'order', 'collate', 'limit', 'after', 'from', 'to', 'readable'],
  ...['count', 'groupBy', 'sum', 'before', 'since', 'filter'],
  ...['ifMatch', 'ifNoneMatch', 'ifUnmodifiedSince', 'commit', 'dryRun'],
]

const LOWER_CASE = new Set(NARROWINGS.map((name) => name.toLowerCase()))

/** The names whose misspellings are refused too. The others are too close to ordinary words. */
const CONDITIONS = ['where', 'ifMatch', 'ifNoneMatch']

/**
 * Refuses a narrowing that the write would ignore, also one spelt as `If-Match` or `where[done]`. Other names pass.
 * @throws SKERRY_CONDITION_INVALID
 */
export function assertHonoured(given: Iterable<string>, honoured: readonly string[]): void {
  for (const name of given) {
    if (honoured.includes(name)) continue
    const plain = plainName(name)
    if (LOWER_CASE.has(plain) || CONDITIONS.some((each) => isTypoOf(plain, each))) {
      throw unhonoured(name, honoured)
    }
  }
}

/**
 * Refuses a search on a write to many entries, which it would not narrow. Other writes ignore these names, since apps
 * may pass on the query of their page.
 * @throws SKERRY_CONDITION_INVALID
 */
export function assertNoSearch(given: Iterable<string>): void {
  for (const name of given)
    if (['search', 'searchfields', 'typos'].includes(plainName(name))) throw unhonoured(name, [])
}

function plainName(name: string): string {
  return name.replace(/[-_$]|[[.].*/gs, '').toLowerCase()
}

/** Matches a parameter that only defeats caches. Names that a field may have too count only with a number. */
const CACHE_BUSTER =
  /^(_+|cb|no-?cache|cache[-_]?bust(er)?|[\d.]+)=|^(t|ts|v|timestamp|rand|random|rnd)=[\d.]+$/i

/**
 * Refuses all that a delete by glob does not know. It may be meant to narrow the delete, as `?done=true` is.
 * @throws SKERRY_CONDITION_INVALID
 */
export function assertAllKnown(
  given: Iterable<[name: string, value: string]>,
  known: readonly string[],
  request?: string,
): void {
  const unknown = findUnknown(given, known)
  if (unknown !== undefined) throw unhonoured(unknown, known, request)
}

/** Finds the first parameter that is neither known nor a cache buster. */
export function findUnknown(
  given: Iterable<[name: string, value: string]>,
  known: readonly string[],
): string | undefined {
  for (const [name, value] of given)
    if (!known.includes(name) && !CACHE_BUSTER.test(`${name}=${value}`)) return name
  return undefined
}

export function unhonoured(name: string, honoured: readonly string[], request = 'write'): Error {
  const taken = honoured.filter((each) => CONDITIONS.includes(each))
  const instead = taken.length > 0 ? `; it supports ${taken.join(', ')}` : ''
  return skerryError('CONDITION_INVALID', `this ${request} does not support '${name}'${instead}`)
}
