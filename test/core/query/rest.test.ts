import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Filter, StateEntry } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { failure, runningNode } from '../../server/running.ts'
import { type Article, names, shop } from './shop.ts'

test('conditions and orders in a URL, and the source of each answer', async () => {
  const { url } = await shop()
  for (const [query, found, source] of [
    ['where=barcode:4006', 'assam', 'index'],
    ['where=barcode:0042', 'mocha', 'index'],
    ['where=stock:3.0', 'assam', 'index'],
    ['where=stock:"3"', '', 'index'],
    ['where=group=tea', 'sencha assam', 'scan'],
    ['where=group:tea&where=stock:lt:5', 'assam', 'index'],
    ['where=stock >= 3&where=stock<12', 'assam', 'index'],
    ['where=group:in:coffee,"cups, pots"', 'pot mocha', 'scan'],
    ['where=barcode:startsWith:400&order=asc', 'assam sencha', 'index'],
    ['where=stock:exists&limit=1', 'sencha', 'index'],
    ['where=stock:exists:false', 'pot', 'index'],
    ['where={"stock":{"gt":3}}', 'sencha', 'index'],
    ['where=__proto__:exists', '', 'scan'],
    ['orderBy=stock&order=desc&limit=2', 'sencha assam', 'index'],
    ['orderBy=$path', 'assam mocha pot sencha', 'scan'],
  ]) {
    const answer = await fetch(`${url}/articles/*?${query}`)
    expect([names(await answer.json()), answer.headers.get('skerry-source')], query).toEqual([
      found,
      source,
    ])
  }
})

test('an unknown parameter is refused, but not a cache buster', async () => {
  const { url } = await shop()
  const found = async (query: string) =>
    names(await (await fetch(`${url}/articles/*?${query}`)).json())
  const refused = await fetch(`${url}/articles/*?barcode=5&v=1`)
  expect(refused.status).toBe(400)
  expect(await refused.text()).toMatch(/'barcode' .* the parameter is unknown/)
  expect(await (await fetch(`${url}/articles/*?search=`)).text()).toContain("can't be empty")
  expect(await found('where=barcode:5&v=1')).toBe('pot')
})

test('a bad query is refused, and never answered with the whole list', async () => {
  const { url, state } = await shop()
  const many = Array.from({ length: 17 }, (_, n) => `where=m${n}:1`).join('&')
  const conditions = [
    '',
    'stock',
    'a!1',
    'a:neq:1',
    'a:lt:true',
    'a:exists:1',
    'a:"b',
    'a..b:1',
    '{',
    '{"a":{}}',
    '{"a":[1]}',
    '{"a":{"b":1}}',
    'a:1&where=a:2',
    `a:${'x'.repeat(1024)}`,
    `{"a":${'['.repeat(3000)}${']'.repeat(3000)}}`,
  ]
  for (const query of [
    ...conditions.map((text) => `where=${text}`),
    many,
    'where[a]=1',
    'orderBy=',
    'orderBy=-a',
    'sum=',
  ]) {
    const answer = await fetch(`${url}/articles/*?${query}`)
    expect(await failure(answer), query).toEqual({ status: 400, code: 'SKERRY_RANGE_INVALID' })
  }
  const client = connected(url)
  for (const where of [
    { a: undefined },
    { a: NaN },
    { a: { in: 1 } },
    null,
    'a:1',
    new Map(),
    () => true,
  ]) {
    const options = { where: where as never }
    await expect(state.list('articles/*', options)).rejects.toThrow(/where/)
    expect(() => state.watch('articles/*', options)).toThrow(/where/)
    await expect(client.list('articles/*', options)).rejects.toThrow(/where/)
  }
})

test('pages have each entry once, by cursor and by the last entry, whatever the field holds', async () => {
  const { url, state } = await runningNode()
  const values = [
    'null',
    '1',
    '1.0',
    '9007199254740993',
    '9007199254740995',
    '9007199254740996',
    '1e999',
    '"a\\n"',
    '[]',
  ]
  for (const [n, value] of values.entries()) await state.text.set(`x/${n}`, `{"v":${value}}`)
  await state.set('x/none', {})
  const all = 'none 0 1 2 3 4 5 6 7 8'
  const linked: unknown[] = []
  for (let query: string | undefined = '?orderBy=v&limit=1'; query !== undefined;) {
    const answer: Response = await fetch(`${url}/x/*${query}`)
    linked.push(...((await answer.json()) as unknown[]))
    query = /<(.*)>/.exec(answer.headers.get('link') ?? '')?.[1]
  }
  expect(names(linked)).toBe(all)
  const client = connected(url)
  const [here, there]: [StateEntry[], StateEntry[]] = [[], []]
  for (let page = 0; page < 11; page++) {
    here.push(...(await state.list('x/*', { orderBy: 'v', limit: 1, after: here.at(-1) })))
    there.push(...(await client.list('x/*', { orderBy: 'v', limit: 1, after: there.at(-1) })))
  }
  expect([names(here), names(there)]).toEqual([all, all])
  expect(names(await client.list('x/*', { where: { v: 9007199254740995n } }))).toBe('4')
})

test('counts and sums, by group', async () => {
  const { url } = await shop()
  const ask = async (query: string) => (await fetch(`${url}/articles/*?${query}`)).json()
  expect(await ask('count')).toEqual({ count: 4, source: 'index' })
  expect(await ask('sum=stock&where=stock>1')).toEqual({ count: 2, sum: 15, source: 'index' })
  const groups = [
    { value: 'coffee', count: 1, sum: 1 },
    { value: 'cups, pots', count: 1, sum: 0 },
    { value: 'tea', count: 2, sum: 15 },
  ]
  expect(await ask('groupBy=group&sum=stock')).toEqual({
    count: 4,
    sum: 16,
    groups,
    source: 'scan',
  })
})

test('a plain WebSocket takes the same query', async () => {
  const { url } = await shop()
  const address = `${url.replace('http', 'ws')}/articles/*`
  const socket = new WebSocket(`${address}?where=group:tea&limit=1`)
  const [frame] = (await once(socket, 'message')) as [Buffer]
  socket.close()
  expect(names((JSON.parse(String(frame)) as { data: unknown }).data)).toBe('sencha')
  for (const limit of [0, 10_001]) {
    await expect(once(new WebSocket(`${address}?limit=${limit}`), 'open')).rejects.toThrow('400')
  }
})

/** Hides coffee, and the stock of all others. */
const show = (entry: StateEntry<Article>) =>
  entry.data.group === 'coffee'
    ? undefined
    : { ...entry, data: { group: entry.data.group.toUpperCase() } }

test.each<Filter<Article>>([
  { read: (_, entry) => show(entry) },
  { readList: (_, entries) => entries.flatMap((entry) => show(entry) ?? []) },
])('nobody finds, counts or orders by what a filter hides: %o', async (filter) => {
  const { state } = await shop({ filters: { 'articles/*': filter } })
  const hidden = { where: { stock: { gt: 0 } } }
  expect(await state.list('articles/*', hidden)).toEqual([])
  expect(names(await state.list('articles/*', { orderBy: 'stock', limit: 9 }))).toBe(
    'assam pot sencha',
  )
  expect((await state.count('articles/*', { groupBy: 'barcode', sum: 'stock' })).groups).toEqual([
    { count: 3, sum: 0 },
  ])
  const watches = [hidden, { where: { group: 'TEA' }, limit: 2 }].map((each) =>
    state.watch('articles/*', each),
  )
  await expect.poll(() => watches.map(({ value }) => names(value))).toEqual(['', 'sencha assam'])
  await state.set('articles/oolong', { group: 'tea', stock: 1 })
  await expect.poll(() => watches.map(({ value }) => names(value))).toEqual(['', 'oolong sencha'])
})

test('a query needs the permission to read its glob, and an index of a wider one shows no more', async () => {
  const [token, tokenFile] = ['t'.repeat(40), join(scratchDir(), 'tokens.json')]
  const permissions = [{ verbs: ['read'], paths: ['sales/north/*'] }]
  writeFileSync(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'north', token, rights: permissions }] }),
  )
  const { url, state } = await runningNode({ tokenFile, index: { 'sales/*/*': ['n'] } })
  for (const path of ['sales/north/1', 'sales/south/2']) await state.set(path, { n: 1 })
  const [client, options] = [connected(url, { token }), { where: { n: 1 } }]
  expect(names(await client.list('sales/north/*', options))).toBe('1')
  expect(await client.count('sales/north/*')).toEqual({ count: 1, source: 'index' })
  await expect(client.list('sales/*/*', options)).rejects.toMatchObject({ status: 403 })
  await expect(client.count('sales/*/*')).rejects.toMatchObject({ status: 403 })
  const watch = client.watch('sales/*/*', options)
  await expect.poll(() => watch.failure?.status).toBe(403)
  const headers = { authorization: `Bearer ${token}` }
  expect((await fetch(`${url}/sales/*/*?count`, { headers })).status).toBe(403)
})
