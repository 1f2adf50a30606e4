import { expect, test } from 'vitest'
import { z } from 'zod'
import { createSchemas } from '../../src/client/model-schemas.ts'
import { isolated } from '../../src/core/isolated.ts'
import { fieldsOf } from '../../src/core/query/fields.ts'
import { Tally } from '../../src/core/query/tally.ts'
import { invalidRange } from '../../src/core/query/words.ts'
import type { Watched } from '../../src/core/watch.ts'
import type { Filter } from '../../src/index.ts'
import { FolderLimits } from '../../src/state/folders/limits.ts'
import { firm, PUMP, readStored, ROLES, SHOWN } from '../server/tokens/hide/firm.ts'
import { scene } from '../state/scene.ts'
import { countCalls } from '../support/calls.ts'

// Work grows with its input, and not with the settings that concern other paths.

const range = (length: number) => Array.from({ length }, (_, n) => n)

/** Resolves to the factor by which the work grows from one size to another. */
async function measureGrowth(
  [small, large]: readonly [number, number],
  prepare: (size: number) => (() => unknown) | Promise<() => unknown>,
): Promise<number> {
  const before = await countCalls(await prepare(small))
  return (await countCalls(await prepare(large))) / before
}

test('a set does not test each permission that hides a field', async () => {
  const growth = await measureGrowth([1, 500], async (size) => {
    const others = range(size).map((n) => {
      const paths = ['firms/{team}/parts/*', `firms/f${n}/orders/*`]
      return [`role${n}`, [{ verbs: ['read'], paths, hide: ['cents'] }]] as const
    })
    const { node, olga } = await firm({}, { roles: { ...ROLES, ...Object.fromEntries(others) } })
    await olga.set(PUMP, SHOWN)
    expect(await readStored(node)).toEqual({ ...SHOWN, cents: 700 })
    return () => olga.batch(range(50).map(() => ({ op: 'set', path: PUMP, data: SHOWN })))
  })
  expect(growth).toBeLessThan(1.3)
})

test('a write to a folder without a limit does not test the limits of all others', async () => {
  const growth = await measureGrowth([1, 500], async (size) => {
    const { store, env } = await scene()
    const limits = Object.fromEntries(range(size).map((n) => [`firms/f${n}`, { entries: 9 }]))
    const folders = new FolderLimits(limits, { store, env, failed: () => undefined })
    return () => folders.findFullAbove('firms/free/parts/1')
  })
  expect(growth).toBeLessThan(1.3)
})

const read: Filter['read'] = (_path, { data }) => ({ data: { ...data, cents: undefined } })

test('a list does not test the filters of other folders for each entry', async () => {
  const growth = await measureGrowth([1, 200], async (size) => {
    const others = range(size).map((n) => [`b${n}/*`, { read }] as const)
    const { values, fill } = await scene({
      filters: { 'a/*': { read }, ...Object.fromEntries(others) },
    })
    await fill(300)
    return () => values.list('a/*')
  })
  expect(growth).toBeLessThan(1.3)
})

const SEAT = { status: 'free' }

test.each<[string, (n: number) => [from: string, shown: object, to: string, sent: object]]>([
  ['moves entries with equal values', (n) => [`a/${n}`, SEAT, `b/${n}`, SEAT]],
  ['moves entries with one id', (n) => [`a/${n}/state`, { n }, `b/${n}/state`, { n }]],
  [
    'replaces entries by others with their status',
    (n) => [`a/${n}`, { ...SEAT, n }, `b/new${n}`, { ...SEAT, n: -1 - n, cents: 1 }],
  ],
])('a batch that %s does not compare each with all others', async (_name, describe) => {
  const growth = await measureGrowth([20, 200], async (size) => {
    const { values } = await scene({ filters: { '**': { read } } })
    const pairs = range(size).map(describe)
    await values.batch(
      pairs.map(([path, shown]) => ({ op: 'set', path, data: { ...shown, cents: 5 } })),
    )
    return () =>
      values.batch(
        pairs.flatMap(([from, , to, data]) => [
          { op: 'delete', path: from },
          { op: 'set', path: to, data },
        ]),
      )
  })
  expect(growth).toBeLessThan(11)
})

test('several sums read an entry once', async () => {
  const data = JSON.stringify(Object.fromEntries(range(100).map((n) => [`f${n}`, n])))
  const growth = await measureGrowth([1, 8], (size) => {
    const tally = new Tally({ groupBy: 'f99', sum: range(size).map((n) => `f${n}`) }, invalidRange)
    return () => tally.add(fieldsOf({ path: 'a', data }))
  })
  expect(growth).toBeLessThan(1.3)
})

test('the change of one group of a long total does not compare the others', async () => {
  const groups = range(2000).map((value) => ({ value, count: 1, sums: { cents: 1 } }))
  const watched = { value: { count: 2000, groups } }
  const own = isolated(watched as unknown as Watched<Error>)
  const first = own.value
  watched.value = { count: 2001, groups: groups.with(7, { ...groups[7]!, count: 2 }) }
  expect(await countCalls(() => own.value)).toBeLessThan(2 * groups.length)
  expect(own.value).toEqual(watched.value)
  expect(first).toEqual({ count: 2000, groups })
  expect((own.value as typeof watched.value).groups[7]).not.toBe(watched.value.groups[7])
})

test("a device's check does not compare each write of a batch with all others", async () => {
  const schemas = createSchemas({ 'a/*': { schema: z.object({ n: z.number() }) } })
  const growth = await measureGrowth([50, 500], (size) => {
    const drafts = range(size).map((n) => ({ op: 'set', path: `a/${n}`, data: { n } }) as const)
    return () => schemas.inspect(drafts)
  })
  expect(growth).toBeLessThan(11)
})
