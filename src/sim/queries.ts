import type { Entry } from '../core/entry.ts'
import type { Range } from '../state/reads/range.ts'

/** A query, and a plain JavaScript function that computes its expected result. */
export interface SimQuery {
  readonly range: Range
  readonly answer: (entries: Entry[]) => Entry[]
}

const dataOf = ({ data }: Entry) => JSON.parse(data!) as { n: number; of?: number }
const byNumber = (a: Entry, b: Entry) => dataOf(a).n - dataOf(b).n || (a.path < b.path ? -1 : 1)
const EVEN = Array.from({ length: 200 }, (_, n) => 2 * n)

export const WHOLE: SimQuery = { range: {}, answer: (all) => all }

/** The queries that simulated subscribers watch. */
export const QUERIES: readonly SimQuery[] = [
  { range: { limit: 2 }, answer: (all) => all.slice(0, 2) },
  {
    range: { where: { n: { in: EVEN } } },
    answer: (all) => all.filter((entry) => EVEN.includes(dataOf(entry).n)),
  },
  {
    range: { where: { of: { exists: false } }, orderBy: 'n', limit: 3 },
    answer: (all) =>
      all
        .filter((entry) => !('of' in dataOf(entry)))
        .sort(byNumber)
        .slice(0, 3),
  },
  {
    range: { where: { n: { gte: 20 } }, orderBy: 'n', order: 'desc' },
    answer: (all) =>
      all
        .filter((entry) => dataOf(entry).n >= 20)
        .sort(byNumber)
        .reverse(),
  },
]
