import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { MAX_SEARCHED_CHARACTERS } from '../../src/features/dashboard/server/pages/matcher.ts'
import { Shops } from './shops.ts'
import { directory } from '../server/directory.ts'
import { failure, runningNode } from '../server/running.ts'

type Query = Record<string, string>

function ask({ url }: Server, query: Query, token?: string): Promise<Response> {
  const headers: Query = token === undefined ? {} : { authorization: `Bearer ${token}` }
  return fetch(`${url}/?${new URLSearchParams(query).toString()}`, { headers })
}

async function page(node: Server, query: Query, token?: string): Promise<Record<string, unknown>> {
  const response = await ask(node, query, token)
  expect(response.status, JSON.stringify(query)).toBe(200)
  return (await response.json()) as Record<string, unknown>
}

/** The last segments of the paths in the list of a page. */
async function names(node: Server, query: Query, token?: string): Promise<string> {
  const { entries, conflicts, differences } = await page(node, query, token)
  const rows = (entries ?? conflicts ?? differences) as { path: string }[]
  return rows.map(({ path }) => path.split('/').at(-1)).join(' ')
}

test('a search finds words in paths and values, in any order, and sorts by any column', async () => {
  const node = await runningNode()
  const { text } = node.state
  await text.set('prices/tea', '{"name":"green Tea","price":10}')
  await text.set('prices/coffee', '{"name":"Dark roast","price":9.5}')
  await text.set('notes/1', String.raw`"Zo\u00eb likes dark tea, see https:\/\/tea.example"`)
  await text.set('prices/jam', '{"name":"Plum","price":"ask"}')
  const expected: [Query, string][] = [
    [{ filter: 'dark coffee' }, 'coffee'],
    [{ filter: ' TEA ' }, '1 tea'],
    [{ filter: 'zoë https://tea' }, '1'],
    [{ filter: '"dark tea"' }, '1'],
    [{ filter: '"tea dark"' }, ''],
    [{ filter: 'dark prices/*' }, 'coffee'],
    [{ filter: 'dark', group: 'notes' }, '1'],
    [{ filter: 'price < 10' }, 'coffee'],
    [{ filter: 'price:gte:9 green' }, 'tea'],
    [{ filter: 'name="Dark roast"' }, 'coffee'],
    [{ sort: '-changed' }, 'jam 1 coffee tea'],
    [{ sort: '-path', limit: '3', page: '2' }, '1'],
    [{ sort: 'data.price' }, 'coffee tea jam 1'],
    [{ sort: '-data.price' }, 'tea coffee jam 1'],
    [{ sort: 'data.name' }, 'coffee tea jam 1'],
  ]
  for (const [query, found] of expected) {
    expect(await names(node, { api: 'browse', ...query }), JSON.stringify(query)).toBe(found)
  }
  await text.set('user:42', '1')
  expect(await names(node, { api: 'browse', filter: 'user:42' })).toBe('user:42')
  const refused: Query[] = [
    { sort: 'size' },
    { filter: 'price:like:1' },
    { filter: 'a '.repeat(17) },
    { filter: 'a', page: '9999999' },
  ]
  for (const query of refused)
    expect((await failure(await ask(node, { api: 'browse', ...query }))).status).toBe(400)
})

test('a hit in a long value comes with its surroundings, and a value that is too long is counted', async () => {
  const node = await runningNode()
  await node.state.set('long', `${'x'.repeat(5000)} a walnut`)
  await node.state.set('huge', `${'x'.repeat(MAX_SEARCHED_CHARACTERS)} a walnut`)
  expect(await page(node, { api: 'browse', filter: 'walnut' })).toMatchObject({
    entries: [{ path: 'long', excerpt: expect.stringMatching(/^x+ a walnut/) as string }],
    partlySearched: 1,
  })
})

test('a search lets other work run, also on a store in memory', async () => {
  let spentMs = 0
  const steps: string[] = []
  const read = <T>(_path: string, entry: T): T => {
    spentMs += 10
    steps.push('read')
    setImmediate(() => steps.push('other'))
    return entry
  }
  const env = { ...machineEnv, monotonicMs: () => machineEnv.monotonicMs() + spentMs }
  const node = await runningNode({ filters: { 'a/*': { read } } }, env)
  for (let n = 0; n < 20; n++) await node.state.set(`a/${n}`, n)
  steps.length = 0
  await page(node, { api: 'browse', filter: 'nothing' })
  expect(steps.filter((step) => step === 'read')).toHaveLength(20)
  expect(steps.join()).not.toContain('read,'.repeat(5))
})

test('all deleted entries are listed and searched, also once their tombstones are collected', async () => {
  const node = await runningNode({
    id: 'office',
    memory: false,
    data: await directory(),
    history: { '**': 3 },
  })
  const paths = Array.from({ length: 120 }, (_, n) => `guests/${n}`)
  await node.state.batch(paths.map((path, n) => ({ op: 'set', path, data: `Guest no${n}.` })))
  await node.state.batch(paths.map((path) => ({ op: 'delete', path })))
  for (const isCollected of [false, true]) {
    if (isCollected)
      await node.store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: false })
    expect((await node.store.newest('guests/7')) === undefined).toBe(isCollected)
    expect((await page(node, { api: 'deleted', page: '3' }))['entries']).toHaveLength(20)
    expect(await page(node, { api: 'deleted', filter: 'NO7.' })).toMatchObject({
      ...{ total: 1, held: 120, bursts: [{ group: 'guests', count: 120 }] },
      entries: [{ path: 'guests/7', by: 'office', text: '"Guest no7."' }],
    })
  }
  await node.state.set('guests/7', 1)
  expect(await page(node, { api: 'deleted', to: '1' })).toMatchObject({ total: 0, held: 119 })
})

const CLERK = 'clerk-0123456789abcdef'
const READER = 'reader-0123456789abcdef'

/** Tokens that read only `open/*`, and filters that hide `open/hidden…` and the field `cost`. */
async function guarded(): Promise<ServerOptions> {
  const tokenFile = `${await directory()}/tokens.json`
  const reads = { verbs: ['read'], paths: ['open/*'] }
  const tokens = [
    { name: 'clerk', token: CLERK, rights: [reads, { verbs: ['monitor', 'history'] }] },
    { name: 'reader', token: READER, rights: [reads] },
  ]
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  return {
    tokenFile,
    filters: {
      'open/*': {
        read: (path, entry) =>
          path.includes('hidden')
            ? undefined
            : { ...entry, data: { price: (entry.data as { price: number }).price } },
      },
    },
  }
}

test('conflicts and differences show both values after a restart, within permissions and read filters', async () => {
  const shops = new Shops(runningNode)
  const { state } = await shops.open('office', {
    history: { '**': 5 },
    keys: ['open/*', 'closed/*'],
  })
  const shop = await shops.openShop('shop')
  const paths = ['open/tea', 'open/hidden', 'closed/wage']
  const writeAll = async (node: Server, price: number, suffix = ''): Promise<void> => {
    for (const path of paths) await node.state.set(path + suffix, { price, cost: 'secret' })
    await shops.pass(10)
  }
  await shops.cut('shop')
  await writeAll(shops.office, 1)
  await writeAll(shop, 2)
  await shops.mend('shop')
  await writeAll(shops.office, 0, '-old')
  for (const path of paths) await state.delete(`${path}-old`)
  await shops.cut('shop')
  const copies = async (path: string) =>
    (await page(shops.office, { api: 'copies', path }))['copies']
  expect(await copies('open/tea')).toEqual([{ node: 'shop', state: 'has' }])
  await state.set('local', 1)
  expect(await copies('local')).toEqual([{ node: 'shop', state: 'unshared' }])
  await shops.pass(10)
  await writeAll(shops.office, 3)
  expect(await names(shops.office, { api: 'differences', node: 'shop', filter: 'open/*' })).toBe(
    'tea hidden',
  )

  await shops.restart('office', await guarded())
  const { office } = shops
  await expect.poll(() => office.status().sync.peers[0]?.endedMs).toBeDefined()
  const asked = { node: 'shop', path: 'open/tea' }
  const price = (n: number, origin: string) => ({ text: `{"price":${n}}`, origin })
  const expected = {
    browse: { entries: [{ path: 'open/tea' }], held: 1 },
    deleted: { entries: [{ path: 'open/tea-old', text: '{"price":0}' }], held: 1 },
    conflicts: {
      conflicts: [{ winner: price(2, 'shop'), loser: price(1, 'office'), restorable: false }],
      total: 1,
    },
    differences: {
      differences: [{ here: price(3, 'office'), there: price(2, 'shop') }],
      total: 1,
    },
    copies: { copies: [{ state: 'lacks', there: price(2, 'shop') }] },
    journal: { conflicts: [{}, {}, {}] },
  }
  for (const [api, shown] of Object.entries(expected)) {
    const answer = await page(office, { api, ...asked }, CLERK)
    expect(answer, api).toMatchObject(shown)
    expect(JSON.stringify(answer), api).not.toMatch(/secret|hidden|wage/)
    for (const filter of 'total' in answer ? ['secret', 'cost=secret'] : []) {
      expect(await names(office, { api, ...asked, filter }, CLERK), api).toBe('')
    }
    expect((await ask(office, { api, ...asked })).status, api).toBe(401)
    expect((await ask(office, { api, ...asked }, READER)).status, api).toBe(
      'held' in shown ? 200 : 403,
    )
  }
  expect(await page(office, { api: 'copies', path: 'open/hidden' }, CLERK)).toEqual({
    copies: [],
  })
  expect((await ask(office, { api: 'copies', path: 'closed/wage' }, CLERK)).status).toBe(403)
  expect((await ask(office, { api: 'differences', node: 'nobody' }, CLERK)).status).toBe(400)
  await office.state.text.clearHistory('open/*')
  expect(await office.store.notes('journal/conflicts/')).toHaveLength(1)
})
