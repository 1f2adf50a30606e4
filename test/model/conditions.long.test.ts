import * as fc from 'fast-check'
import type { Read, Where } from './model.ts'
import { watch, weighted, writes } from './programs.ts'
import type { Step } from './run.ts'
import { modelTest } from './scene.ts'

const is = fc.constantFrom

/** The later time sorts first as text. */
const [EARLY, LATE] = ['2026-02-01T00:30+02:00', '2026-01-31T23:00Z']

const group = is<unknown>('tea', 'THÉ', ['tea', 'wool'], ['wool'], [], EARLY, LATE)

const where = is<Where>(
  { group: { ne: 'tea' } },
  { n: { notIn: [0, 1, 2] } },
  { group: { has: 'tea' } },
  { group: { hasAny: ['tea', 'wool'] }, n: { lt: 4 } },
  { group: { contains: 'e' } },
  { group: { since: LATE } },
  { group: { before: LATE } },
)

/** A delete by `ne` is refused where it meets an array, as `test/core/query/delete.test.ts` holds. */
const whereToDelete = where.map((one): Where => (one['group']?.['ne'] ? { n: { ne: 2 } } : one))

const glob = is('shared/*')
const data = fc.record({ group, n: fc.nat(5), text: is(10) })
const list: fc.Arbitrary<Read> = fc.record({
  op: is('list'),
  path: glob,
  query: fc.record({ where }),
})

modelTest('lists, watches and deletes take just the entries that meet their conditions', {
  runs: 15,
  steps: weighted<Step['does']>(
    [10, fc.record({ op: is('set'), path: is('shared/a', 'shared/b', 'shared/z'), data })],
    [2, writes],
    [4, fc.record({ op: is('delete'), path: glob, where: whereToDelete })],
    [4, list],
    [1, list.map((read) => ({ ...read, op: 'count' }))],
    [2, list.map(watch)],
  ),
})
