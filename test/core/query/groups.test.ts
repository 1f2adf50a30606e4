import { expect, onTestFinished, test } from 'vitest'
import { fieldsOf } from '../../../src/core/query/fields.ts'
import type { CountQuery } from '../../../src/core/query/options.ts'
import { Tally } from '../../../src/core/query/tally.ts'
import { invalidRange } from '../../../src/core/query/words.ts'
import type { Server } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedBuild } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { containing } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'

const SALES = [
  { shop: 'south', day: 1, cents: 1 },
  { shop: 'north', day: 10, cents: 2 },
  { shop: 'north', day: 2, cents: 4 },
  { shop: 'north', day: 2, cents: 8 },
  { shop: 'north', day: null, cents: 16 },
  { shop: 'north', cents: 32 },
  { day: [1, 2], cents: 64 },
]
const QUERY = { groupBy: ['shop', 'day'], sum: 'cents' } as const
const GROUPS = [
  { values: { day: 1 }, count: 1, sum: 64 },
  { values: { day: 2 }, count: 1, sum: 64 },
  { values: { shop: 'north' }, count: 1, sum: 32 },
  { values: { shop: 'north', day: null }, count: 1, sum: 16 },
  { values: { shop: 'north', day: 2 }, count: 2, sum: 12 },
  { values: { shop: 'north', day: 10 }, count: 1, sum: 2 },
  { values: { shop: 'south', day: 1 }, count: 1, sum: 1 },
]
const FLAGS = ['--group-by', 'shop', '--group-by', 'day', '--sum', 'cents']

async function withSales(node: Server): Promise<Server> {
  for (const [at, sale] of SALES.entries()) await node.state.set(`sales/${at}`, sale)
  return node
}

function groupsIn(entries: readonly object[], groupBy: unknown) {
  const tally = new Tally({ groupBy } as CountQuery, invalidRange)
  for (const data of entries) tally.add(fieldsOf({ path: 'a', data: JSON.stringify(data) }))
  return tally.result('scan').groups
}

const numbers = (length: number) => Array.from({ length }, (_, at) => at)

test.each([
  ['scan', {}],
  ['index', { 'sales/*': ['shop', 'day', 'cents'] }],
])('each interface groups by several fields, by %s', async (source, index) => {
  const { url, state } = await withSales(await runningNode({ index }))
  const expected = { count: 7, sum: 127, groups: GROUPS, source }
  expect(await state.count('sales/*', QUERY)).toStrictEqual(expected)
  expect(await connected(url).count('sales/*', QUERY)).toStrictEqual(expected)
  const answer = await fetch(`${url}/sales/*?groupBy=shop&groupBy=day&sum=cents`)
  expect(await answer.json()).toStrictEqual(expected)
  const { stdout } = await run(['count', 'sales/*', '--url', url, ...FLAGS])
  expect(stdout.split('\n').slice(1, 5)).toEqual([
    '(none)\t2\t1\t64',
    '"north"\t(none)\t1\t32',
    '"north"\tnull\t1\t16',
    '"north"\t2\t2\t12',
  ])
})

test('a device groups its copy and its pending writes by several fields', async () => {
  const node = await withSales(await runningNode())
  const client = connected(node.url, { offline: true, keep: ['sales/*'] })
  await client.sync.caughtUp()
  await node.close()
  await untilOnline(client, false)
  await client.set('sales/new', { shop: 'west', day: 1, cents: 128 })
  const { groups, source } = await client.count('sales/*', QUERY)
  expect(source).toBe('device')
  expect(groups).toStrictEqual([
    ...GROUPS,
    { values: { shop: 'west', day: 1 }, count: 1, sum: 128 },
  ])
})

test('groups show nothing that a read filter or a permission hides, also with an index', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read'], paths: ['sales/*'], where: { shop: 'north' } }],
  })
  const index = { 'sales/*': ['shop', 'day', 'cents'] }
  const node = await runningNode({
    tokenFile,
    index,
    filters: {
      'sales/*': {
        read: (_, sale) => ({ ...sale, data: { ...(sale.data as object), day: undefined } }),
      },
    },
  })
  const client = connected((await withSales(node)).url, { token: tokenOf('ada') })
  expect((await client.count('sales/*', { ...QUERY, readable: true })).groups).toStrictEqual([
    { values: { shop: 'north' }, count: 5, sum: 62 },
  ])
})

test('a node of 0.9.0 groups by several fields, and by one, as this one does', async () => {
  const old = await (await releasedBuild('c1dcbf44')).createServer({ memory: true, port: 0 })
  onTestFinished(() => old.close())
  await old.listen()
  const { url } = await withSales(old)
  const current = await withSales(await runningNode())
  const byDay = async (node: Server) =>
    (await fetch(`${node.url}/sales/*?groupBy=day&sum=cents`)).text()
  expect(await connected(url).count('sales/*', QUERY)).toEqual(
    await connected(current.url).count('sales/*', QUERY),
  )
  expect(await byDay(current)).toBe(await byDay(old))
})

test('a mistake in several fields is not blamed on the age of the node', async () => {
  const { url } = await withSales(await runningNode())
  const message = containing('name each field once')
  const count = connected(url).count('sales/*', { groupBy: ['day', 'day'] })
  await expect(count).rejects.toMatchObject({ message })
  const twice = await run(['count', 'sales/*', '--url', url, ...FLAGS, '--group-by', 'day'])
  expect(twice).toMatchObject({ code: 1, stderr: message })
})

test('a misspelt field of a list, and a list in one string, get a hint', async () => {
  const { state } = await withSales(await runningNode())
  expect((await state.count('sales/*', { groupBy: ['shop', 'dya'] })).hints).toEqual([
    containing("'dya' is in none of the entries"),
  ])
  expect((await state.count('sales/*', { groupBy: 'shop,day' })).hints).toEqual([
    containing('give groupBy a list'),
  ])
})

test('an entry counts once for each combination of its arrays and sets', () => {
  const task = { tags: { bug: true, ui: true, old: false }, helpers: ['ada', 'bob', 'ada'] }
  expect(groupsIn([task], ['tags:keys', 'helpers'])).toEqual([
    { values: { 'tags:keys': 'bug', helpers: 'ada' }, count: 1 },
    { values: { 'tags:keys': 'bug', helpers: 'bob' }, count: 1 },
    { values: { 'tags:keys': 'ui', helpers: 'ada' }, count: 1 },
    { values: { 'tags:keys': 'ui', helpers: 'bob' }, count: 1 },
  ])
  expect(groupsIn([task], ['helpers'])![0]).toEqual({ values: { helpers: 'ada' }, count: 1 })
  expect(groupsIn([{ a: numbers(2000), b: 1 }], ['a', 'b'])).toHaveLength(2000)
})

test.each<[unknown, object[], string]>([
  [[], [], 'from 1 to 4 fields'],
  [['a', 'b', 'c', 'd', 'e'], [], 'from 1 to 4 fields'],
  [['a', undefined], [], 'name a field'],
  [['a', ['b']], [], 'name a field'],
  [['a', '"a"'], [], 'each field once'],
  [['l.sku', 'l.size'], [{ l: [{ sku: 1, size: 2 }] }], "only one field inside 'l'"],
  [['a', 'b'], [{ a: numbers(40), b: numbers(26) }], 'more than 1000 combinations'],
  [['a', 'b'], numbers(101).map((a) => ({ a, b: numbers(100) })), 'more than 10000 values'],
  [['a', 'b'], [{ a: 'x'.repeat(1024), b: numbers(10_000) }], 'characters; narrow it'],
])('groupBy %j is refused (%#)', (groupBy, entries, why) => {
  expect(() => groupsIn(entries, groupBy)).toThrow(why)
})
