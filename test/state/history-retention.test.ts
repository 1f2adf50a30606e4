import { expect, test } from 'vitest'
import { resolveOptions } from '../../src/assembly/options.ts'
import { HistoryRetention } from '../../src/state/rules/history-retention.ts'

test('the version limit of an exact path takes precedence, then that of the most specific glob', () => {
  const counts = { '**': 1, 'docs/*': 5, 'docs/plan': 0, '*/plan': 3 }
  const retention = new HistoryRetention(counts, {})
  const paths = ['docs/plan', 'docs/other', 'notes/plan', 'notes/other', 'settings']
  expect(paths.map((path) => retention.versions(path))).toEqual([0, 5, 3, 1, 1])
  expect(new HistoryRetention({ 'docs/*': 5 }, {}).versions('notes/1')).toBe(0)
})

test('history is kept if any version limit is above 0', () => {
  const counts: Record<string, number>[] = [{}, { a: 0 }, { a: 0, b: 1 }]
  const kept = counts.map((each) => new HistoryRetention(each, {}).keepsSome)
  expect(kept).toEqual([false, false, true])
})

test("the maximum age of a history version is the shorter of its path's ttlMs and maxAgeMs", () => {
  const filters = {
    'log/*': { ttlMs: 2000, limit: { maxAgeMs: 500 } },
    'cache/*': { ttlMs: 1000 },
    'top/*': { limit: { count: 10 } },
  }
  const retention = new HistoryRetention({}, filters)
  const paths = ['log/1', 'cache/1', 'top/1', 'notes/1']
  expect(paths.map((path) => retention.maxAgeNs(path))).toEqual([
    500_000_000n,
    1_000_000_000n,
    undefined,
    undefined,
  ])
  expect(paths.map((path) => retention.expires(path))).toEqual([true, true, true, false])
})

test.each([null, [1], 'docs/*', { a: 1.5 }, { a: -1 }, { a: 1001 }, { a: '1' }, { 'a//b': 1 }])(
  'a history option that does not map paths to version limits is refused: %j',
  (history) => {
    const refused = expect.objectContaining({ code: 'SKERRY_OPTION_INVALID' }) as unknown
    expect(() => resolveOptions({ history: history as never })).toThrow(refused)
  },
)
