import type { Key } from '../../core/query/key.ts'
import { CREATED } from '../../core/query/field-name.ts'
import type { Query } from '../../core/query/query.ts'
import { spansOf } from '../../core/query/spans.ts'
import type { CreationRange } from '../../store/creation-index.ts'

/** The highest timestamp that the store's index of creation times accepts. */
const LAST_TIME = 2n ** 63n - 1n

/** Returns the creation times that a query allows, by `from`, `to` and conditions; undefined if it allows all. */
export function periodOf({ options, clauses }: Query): { from: bigint; to: bigint } | undefined {
  const spans = spansOf(CREATED, clauses)
  const [low, high] = [timeOf(spans[0]?.[0], Math.ceil), timeOf(spans.at(-1)?.[1], Math.floor)]
  const from = latest(0n, options.from, low)
  const to = earliest(LAST_TIME, options.to, high)
  if (from === 0n && to === LAST_TIME) return undefined
  return { from: earliest(from, LAST_TIME), to: latest(to, 0n) }
}

/** Returns the range of creation times from which a page of a list by creation is filled. */
export function pageRangeOf(query: Query): CreationRange {
  const { options, limit, isDescending } = query
  const { from = 0n, to = LAST_TIME } = periodOf(query) ?? {}
  const cursor = options.after && latest(0n, earliest(LAST_TIME, options.after.created))
  const range = isDescending
    ? { from, to: earliest(to, cursor) }
    : { from: latest(from, cursor), to }
  return { ...range, reverse: isDescending, expected: limit + 1 }
}

function timeOf(key: Key, round: (time: number) => number): bigint | undefined {
  if (typeof key === 'bigint') return key
  return typeof key === 'number' && Number.isFinite(key) ? BigInt(round(key)) : undefined
}

function latest(first: bigint, ...others: (bigint | undefined)[]): bigint {
  return others.reduce<bigint>((most, time = most) => (time > most ? time : most), first)
}

function earliest(first: bigint, ...others: (bigint | undefined)[]): bigint {
  return others.reduce<bigint>((least, time = least) => (time < least ? time : least), first)
}
