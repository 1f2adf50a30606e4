import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { firstAccepted } from '../../../src/client/offline/replica/search.ts'
import { Selector } from '../../../src/client/offline/replica/selector.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { entryOf, type Version } from '../../../src/client/offline/replica/version.ts'
import { targetOf } from '../../../src/core/query/target.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'

const GLOB = 'tasks/*'

function tasks(count: number, dataOf: (n: number) => object) {
  const table = new EntryTable(() => 0)
  const set = (n: number, data: object | null) => {
    const path = `tasks/${n}`
    const times = { created: BigInt(n + 1), updated: 0n, atMs: 0 }
    table.set(path, { path, data: data && JSON.stringify(data), node: '', ...times })
  }
  for (let n = 0; n < count; n++) set(n, dataOf(n))
  /** Reads the page after an entry, and checks it against a scan. */
  const page = (options: Parameters<typeof targetOf>[1], last?: Version) => {
    const after = last && entryOf(last)
    const selector = new Selector(targetOf(GLOB, { ...options, after }), table)
    let reads = 0
    const found = selector.first(
      firstAccepted(table, selector, (each) => (reads++, selector.accepts(each))),
    )
    expect(found).toEqual(
      selector.first(table.matching(GLOB).filter((each) => selector.accepts(each))),
    )
    return { found, reads, hasIndex: table.hasCompoundIndex(GLOB, selector.query) }
  }
  return { set, page }
}

const PAGE = { orderBy: 'priority:desc,due:asc', limit: 20 }

test.each([400, 2000])('among %d entries with many ties, a page reads only its own', (count) => {
  const { page } = tasks(count, (n) => ({ priority: n % 3, due: (n * 7919) % 1009 }))
  const last = page(PAGE).found.at(-1)
  expect([page(PAGE).reads, page(PAGE, last).reads]).toEqual([20, 21])
  expect(page({ ...PAGE, where: { priority: 0 } }).reads).toBe(20)
})

test('few ties cause no further index', () => {
  const { page } = tasks(400, (n) => ({ priority: n >> 3, due: -n }))
  expect(page(PAGE, page(PAGE).found.at(-1)).hasIndex).toBe(false)
})

test('pages equal those of a scan, for any values, directions and edits', async () => {
  const value = fc.constantFrom(1, 2, 'a', 'B', 'ä', null, undefined, true, [1, 'a'], { x: 1 })
  const direction = fc.constantFrom('asc', 'desc')
  const given = fc.record({
    firsts: fc.array(value, { minLength: 2, maxLength: 2 }),
    seconds: fc.array(value, { minLength: 7, maxLength: 7 }),
    directions: fc.tuple(direction, direction),
    collate: fc.constantFrom(undefined, 'de'),
    where: fc.constantFrom(undefined, { a: { ne: 1 } }, { a: { gte: 1 } }, { b: { ne: 'a' } }),
    edits: fc.array(fc.tuple(fc.nat(320), fc.option(fc.record({ a: value, b: value }))), {
      minLength: 6,
    }),
  })
  const property = fc.property(given, ({ firsts, seconds, directions, collate, where, edits }) => {
    const { page, set } = tasks(300, (n) => ({ a: firsts[n % 2], b: seconds[n % 7] }))
    const options = { orderBy: `a:${directions[0]},b:${directions[1]}`, collate, limit: 60 }
    expect(page(options).hasIndex).toBe(true)
    let last: Version | undefined
    for (const edit of edits) {
      set(...edit)
      last = page({ ...options, where }, last).found.at(-1)
    }
  })
  await fc.assert(property, { seed: firstSeed(), numRuns: runCount(8, { soak: 1000 }) })
})
