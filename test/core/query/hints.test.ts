import { expect, test } from 'vitest'
import { rangeOf } from '../../../src/server/rest/query.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { runningNode } from '../../server/running.ts'
import { names, shop } from './shop.ts'

const ARTICLES = {
  a: {
    name: 'Zucker',
    stock: '3',
    n: 1,
    tags: ['tea', 7],
    at: '2026-01-31T09:30:00+01:00',
    'Art.-Nr.': 2,
    owner: 'user:1',
  },
  b: {
    name: 'Äpfel, süß',
    stock: '12',
    n: 2,
    tags: ['sale'],
    at: '2026-01-31T09:00:00.000000001Z',
    'a:b,"': 1,
    $path: 1,
  },
  c: {
    name: 'eBook',
    stock: 0,
    n: 3,
    tags: [],
    at: '2026-01-30T23:00:00-12:00',
    'Art.-Nr.': 1,
    day: '2026-01-31',
    '': { '': 1 },
  },
}

/** Each query, the entries that it finds, and a part of its hint. */
const QUERIES: [string, string, string?][] = [
  ['where=tags:has:tea', 'a'],
  ['where=tags:hasAny:7,tea,sale', 'b a'],
  ['where=tags:has:none', ''],
  ['where=name:contains:APFEL, SUSS', 'b'],
  ['where=n!=1', 'c b'],
  ['where=owner<>user:1', 'c b'],
  ['where=owner:user:2', ''],
  ['where=n:9', ''],
  ['where=stock:3', 'a'],
  ['where=nothing:exists', ''],
  ['where=at:since:2026-01-31T10:00+01:00', 'c b'],
  ['where=at:before:2026-01-31T09:00:00.000000001Z', 'a'],
  ['where=at:before:9999-12-31T23:59Z', 'c b a'],
  ['where=$updated:since:2020-01-01T00:00Z', 'c b a'],
  ['where=$updated:before:2020-01-01T00:00Z', ''],
  ['where="Art.-Nr."<2', 'c'],
  ['where="a:b,\\"":exists', 'b'],
  ['where="$path":1', 'b'],
  ['where=""."":1', 'c'],
  ['orderBy=$created&limit=2', 'a b'],
  ['orderBy=$updated&limit=3', 'b c a'],
  ['orderBy=name&collate=de&limit=2', 'b c'],
  ['orderBy=name&collate=sv&limit=2', 'c a'],
  ['orderBy=at&collate=time&limit=2', 'a b'],
  ['where=größe<5', '', "'größe' is in none"],
  ['where=Art.-Nr<5', '', 'double quotes'],
  ['where=stock<5', 'c', 'numbers as text'],
  ['where=tags:tea', '', 'use has'],
  ['where=name:has:e', '', 'not arrays'],
  ['where=n:contains:1', '', 'holds numbers, not texts'],
  ['where=n:less:2', '', "'less:' is not an operator"],
  ['where=n=>2', '', "'>' is not an operator"],
  ['where=name:Zu*', '', "'*' is not an operator"],
  ['where=at>2026-01-31T09:10:00Z', 'a', 'use since'],
  ['where=day:since:2026-01-01T00:00Z', '', 'with a zone'],
  ['where=$updated>2020-01-01', '', 'use since'],
  ['orderBy=created', 'a b c', '$created'],
  ['orderBy=name&limit=1', 'a', 'collate to a language'],
  ['orderBy=at&limit=1', 'c', "collate to 'time'"],
  ['orderBy=stock&limit=3', 'c b a', 'numbers as text'],
]

test.each([
  ['scan', []],
  ['index', ['x/*=name,stock,n,tags,at,day,größe,$updated,"Art.-Nr.","a:b,\\""']],
])('a query by %s finds what it means, or gets a hint', async (source, index) => {
  // The option is given as its flag would be.
  const { url, state } = await runningNode({ index: index as never })
  for (const [id, data] of Object.entries(ARTICLES)) await state.set(`x/${id}`, data)
  await state.patch('x/a', { sold: true })
  for (const [query, found, hint] of QUERIES) {
    const answer = await fetch(`${url}/x/*?${query}`)
    const hints: unknown = JSON.parse(answer.headers.get('skerry-hints')!)
    expect.soft(hints, query).toEqual(hint ? [expect.stringContaining(hint)] : [])
    expect.soft(names(await answer.json()), query).toBe(found)
  }
  const hints = [expect.stringContaining('a sum skips')]
  expect(await state.count('x/*', { sum: 'stock' })).toEqual({ count: 3, sum: 0, source, hints })
  expect(await state.count('x/*', { where: { tags: { has: 7 } } })).toEqual({ count: 1, source })
  const [after] = await state.list('x/*', { orderBy: '$updated' })
  expect(names(await state.list('x/*', { orderBy: '$updated', after }))).toBe('c a')
  for (const query of [
    'collate=de',
    'orderBy=n&collate=xx',
    'orderBy=n&collate=de_DE',
    'where=at:since:2026-02-30T00:00Z',
    'where=at:since:2026-01-31',
  ])
    expect((await fetch(`${url}/x/*?${query}`)).status, query).toBe(400)
})

test('watches and a client without a connection find the same', async () => {
  const node = await runningNode()
  for (const [id, data] of Object.entries(ARTICLES)) await node.state.set(`x/${id}`, data)
  const client = connected(node.url, { offline: true })
  const ranges = QUERIES.map(([query]) => rangeOf('x/*', new URLSearchParams(query)))
  const found = QUERIES.map(([, each]) => each)
  const watches = ranges.map((range) => node.state.watch('x/*', range))
  await node.state.patch('x/a', { sold: true })
  await expect.poll(() => watches.map(({ value }) => names(value))).toEqual(found)
  await client.list('x/*')
  await node.close()
  await untilOnline(client, false)
  const lists = await Promise.all(ranges.map((range) => client.list('x/*', range)))
  expect(lists.map(names)).toEqual(found)
})

test('a hint reveals nothing about entries outside the glob', async () => {
  const { state } = await runningNode({ index: { 'x/*/*': ['n'] } })
  await state.set('x/north/1', { n: 9 })
  await state.set('x/south/1', { n: '1' })
  const hintsOf = async (glob: string) =>
    (await state.list(glob, { where: { n: { lt: 5 } } })).hints
  expect(await hintsOf('x/north/*')).toEqual([])
  expect(await hintsOf('x/south/*')).toHaveLength(1)
})

test('an empty text takes no unique value', async () => {
  const { state } = await runningNode({ unique: { 'x/*': ['code'] } })
  for (const [id, code] of ['', '', 'a'].entries()) await state.set(`x/${id}`, { code })
  await expect(state.set('x/0', { code: 'a' })).rejects.toMatchObject({ status: 409 })
})

test('clients, commands and the page get the hint', async () => {
  const { url } = await shop()
  const hints = ["'stok' is in none of the entries searched; check its spelling"]
  expect((await connected(url).list('articles/*', { where: { stok: 1 } })).hints).toEqual(hints)
  expect(await (await fetch(`${url}/?api=browse&filter=stok != 1`)).json()).toMatchObject({ hints })
  for (const command of ['list', 'count', 'delete']) {
    const { stderr } = await run([command, 'articles/*', '--where', 'stok:1', '--url', url])
    expect(stderr).toContain(`hint: ${hints[0]}\n`)
  }
})
