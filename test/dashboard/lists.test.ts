import { expect, onTestFinished, test, vi } from 'vitest'
import { termsOf } from '../../src/features/dashboard/search-terms.ts'
import { Inspector } from '../../src/features/dashboard/server/inspector.ts'
import { ConflictLog } from '../../src/features/dashboard/server/journal/conflicts.ts'
import { apiPage } from '../../src/features/dashboard/server/pages/pages.ts'
import { PathIndex } from '../../src/features/dashboard/server/path-index.ts'
import { skerryError } from '../../src/core/errors.ts'
import type { Server } from '../../src/index.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { failure, runningNode } from '../server/running.ts'

type Rows = Record<string, Record<string, unknown>[]>

async function page({ url }: Server, query: string): Promise<Rows> {
  return (await (await fetch(`${url}/?api=${query}`)).json()) as Rows
}

async function paths(node: Server, query: string): Promise<string> {
  return (await page(node, query))['entries']!.map(({ path }) => path).join(' ')
}

/** The pages of a store without a server, for a caller with all permissions. */
async function sourced(filters = {}) {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'n' })
  const state = new State({ store, env, filters })
  const inspector = new Inspector(state.parts)
  const journal = { refresh: vi.fn(), conflicts: new ConflictLog(store, inspector) }
  const ask = async (query: string, more = {}) =>
    (await apiPage(
      { env, store, state, inspector, journal, ...more } as never,
      new URLSearchParams(query),
      { may: () => true } as never,
    )) as Rows
  return { env, store, state, inspector, journal, ask }
}

test('a search box is split into words, globs and conditions', () => {
  expect(termsOf('A/* "B/*" "" n<2 "Open end')).toEqual({
    words: ['b/*', 'open end'],
    globs: ['A/*'],
    conditions: [{ field: 'n', text: 'n<2' }],
  })
})

test('a list sorts numbers, then texts, then the rest, and equal ones by path', async () => {
  const node = await runningNode()
  const long = 'z'.repeat(48)
  const values = [
    { v: null },
    { v: [1] },
    [1],
    { v: `${long}b` },
    { v: `${long}a` },
    { v: true },
    { v: 2 },
  ]
  for (const [n, value] of values.entries()) await node.state.set(`${n}`, value)
  await node.state.set('7', { v: 1, pad: 'x'.repeat(256 * 1024) })
  expect(await paths(node, 'browse&sort=data.v')).toBe('6 5 3 4 0 1 2 7')
  expect(await paths(node, 'browse&sort=data.v&limit=2&page=2')).toBe('3 4')
  const deepest = (n: number) => fetch(`${node.url}/?api=browse&sort=changed&limit=100&page=${n}`)
  expect([(await deepest(2000)).status, (await deepest(2001)).status]).toEqual([200, 400])
})

test('a list has at most 100 rows and 200 groups, and must fit all globs of a search', async () => {
  const { store, ask } = await sourced()
  await store.write(Array.from({ length: 201 }, (_, n) => ({ path: `g${n}/x`, decide: () => '1' })))
  const { entries, groups, ...counts } = await ask('api=browse&limit=101&page=')
  expect([entries!.length, groups!.length, counts]).toEqual([
    ...[100, 200],
    { groupCount: 201, held: 201, total: 201, page: 1, limit: 100 },
  ])
  expect(await ask('api=browse&filter=g7/* */x')).toMatchObject({ total: 1, held: 201 })
  expect(await ask('api=keys&filter=*/x&limit=2&page=2')).toMatchObject({
    keys: ['g10/x', 'g100/x'],
  })
  expect(await ask(`api=browse&filter=${'x '.repeat(16)}`)).toMatchObject({ total: 201 })
})

test('the excerpt of a long value surrounds a word that its path lacks', async () => {
  const { state, ask } = await sourced()
  const [before, after] = ['b'.repeat(30), 'a'.repeat(67)]
  await state.set('Tea/long', `"tea ${'x'.repeat(1000)}${before}Nut${after}y"`)
  await state.set('Tea/short', '"nut"')
  const { entries, partlySearched } = await ask('api=browse&filter=tea nut')
  expect([entries!.map(({ excerpt }) => excerpt), partlySearched]).toEqual([
    [`${before}Nut${after}`, undefined],
    undefined,
  ])
})

test('a row that is unreadable or was just deleted does not fail its list', async () => {
  const { state, ask } = await sourced()
  for (const path of ['a', 'b']) await state.set(path, '1')
  const get = vi.spyOn(state, 'peek').mockRejectedValueOnce(skerryError('NOT_FOUND', 'a'))
  get.mockResolvedValueOnce(undefined).mockRejectedValueOnce(new Error('a defect'))
  expect((await ask('api=browse'))['entries']).toEqual([
    { path: 'a', error: 'SKERRY_NOT_FOUND' },
    { path: 'b' },
  ])
  await expect(ask('api=browse')).rejects.toThrow('a defect')
})

test('a search of values lets a filter prepare them, and one of paths does not', async () => {
  const beforeRead = vi.fn()
  const { ask } = await sourced({ 'a/*': { beforeRead } })
  const calls = []
  for (const query of ['sort=changed', 'sort=data.n', 'filter=tea'])
    calls.push((await ask(`api=browse&${query}`), beforeRead.mock.calls.length))
  expect(calls).toEqual([0, 1, 2])
})

test('paths are paged alike where a read filter hides some', async () => {
  const { state, ask } = await sourced({ 'a/1': { read: () => undefined } })
  for (const path of ['a/1', 'a/2', 'a/3', 'b/2']) await state.set(path, '1')
  expect(await ask('api=keys&filter=a/*&limit=1&page=2')).toMatchObject({ keys: ['a/3'], total: 2 })
})

test('a static node opens no page, nor the lists of its state', async () => {
  const node = await runningNode({ static: true, filters: { 'a/*': { open: true } } })
  const code = 'SKERRY_ROUTE_CLOSED'
  expect(await failure(await fetch(`${node.url}/?api=rights`))).toMatchObject({ code })
  await expect(node.state.text.paths()).rejects.toMatchObject({ code })
  await expect(node.state.text.deletes(1)).rejects.toMatchObject({ code })
})

test('the front page varies by what the caller accepts', async () => {
  const { url, state } = await runningNode()
  await state.set('a', 1)
  const answer = await fetch(url, { headers: { accept: 'application/json' } })
  expect(answer.headers.get('vary')).toMatch(/(^|, )accept(,|$)/i)
  expect(await answer.json()).toEqual({ keys: ['a'] })
  expect((await state.text.paths())?.slice(0, 9)).toEqual(['a'])
})

test('deletes are listed up to a limit, and only those that can be restored form a burst', async () => {
  const node = await runningNode({ id: 'n', history: { 'kept/*': 2, 'one/*': 2 } })
  const all = ['kept/1', 'kept/2', 'one/1', 'lost/1', 'lost/2']
  for (const path of all) await node.state.set(path, 1)
  for (const path of all) await node.state.delete(path)
  expect(await node.state.text.deletes(2, (path) => path !== 'lost/2')).toMatchObject([
    { path: 'lost/1', version: undefined },
    { path: 'one/1', writer: 'n', version: expect.any(String) as string },
  ])
  expect(await page(node, 'deleted')).toMatchObject({ bursts: [{ group: 'kept', count: 2 }] })
  expect(await paths(node, 'deleted&filter=kept/*')).toBe('kept/2 kept/1')
  expect(await paths(node, 'deleted&filter=lost&limit=1&page=2')).toBe('lost/1')
})

const LARGE = JSON.stringify('x'.repeat(8192))

test.each<[string, (string | null)[], string[] | undefined, object]>([
  [
    'the winner stands',
    ['1', '2', '1'],
    undefined,
    {
      winner: { text: '1', stands: true },
      loser: { stands: false },
      partial: false,
      restorable: true,
    },
  ],
  [
    'a delete won',
    [null, '2', null],
    undefined,
    { winner: { text: null, stands: true }, current: undefined, restorable: true },
  ],
  ['a delete lost', ['1', null, '1'], undefined, { loser: { text: null }, restorable: false }],
  [
    'the loser is too large to keep',
    ['1', LARGE, '1'],
    ['a'],
    { loser: { text: undefined }, partial: false, restorable: false },
  ],
  [
    'one member lost',
    ['{"a":1,"b":1}', '{"a":2,"b":1}', '{"a":2,"b":3}'],
    ['a'],
    {
      ...{ winner: { text: '{"a":1}', stands: false }, loser: { text: '{"a":2}', stands: true } },
      ...{ partial: true, restorable: true, current: expect.any(String) as string },
    },
  ],
  [
    'a member lost, and the entry is gone',
    ['{"a":1}', '{"a":2}', null],
    ['a'],
    { restorable: false },
  ],
  ['a member lost to a delete', [null, '{"a":2}', '{}'], ['a'], { restorable: false }],
])('a conflict in which %s', async (_, [won, lost, present], members, shown) => {
  const { state, journal, ask } = await sourced()
  if (present) await state.set('a', present)
  const side = (data: string | null) => ({ path: 'a', created: 1n, updated: 0n, origin: 'p', data })
  journal.conflicts.note({ winner: side(won!), loser: side(lost!), ...(members && { members }) }, 1)
  expect(await ask('api=conflicts')).toMatchObject({ conflicts: [shown], total: 1 })
})

test('conflicts are paged newest first, found by either value, and hidden with their entry', async () => {
  const read = (_: string, entry: { data: unknown }) =>
    String(entry.data) === '0' ? undefined : entry
  const { state, journal, ask } = await sourced({ hidden: { read } })
  await state.set('hidden', '0')
  for (const [atMs, path] of ['a', 'b', 'c', 'hidden'].entries()) {
    const side = (data: string) => ({ path, created: 1n, updated: 0n, origin: 'p', data })
    journal.conflicts.note({ winner: side('"won"'), loser: side(`"lost${atMs}"`) }, atMs)
  }
  expect(await ask('api=conflicts&limit=2&page=2')).toMatchObject({
    conflicts: [{ path: 'a' }],
    total: 3,
  })
  expect(await ask('api=conflicts&filter=lost1')).toMatchObject({ conflicts: [{ path: 'b' }] })
})

test('differences are the shared changes beyond what a peer has acknowledged, page by page', async () => {
  const { store, ask } = await sourced()
  const all = ['b/old', ...Array.from({ length: 300 }, (_, n) => `a/${n}`), 'b/new', 'local']
  await store.write(all.map((path) => ({ path, decide: () => (path === 'b/new' ? LARGE : '1') })))
  const peer = {
    status: () => ({ sync: { peers: [{ peer: 'p', linked: true }] } }),
    positions: () => [
      { peer: 'p', key: 'a/*', position: 2 },
      { peer: 'p', key: 'b/*', position: 1 },
      { peer: 'q', key: '**', position: 0 },
    ],
  }
  expect(await ask('api=differences&node=p&limit=2&page=150', peer)).toMatchObject({
    differences: [
      { path: 'a/299', here: { text: '1', origin: 'n' } },
      { path: 'b/new', here: { text: undefined } },
    ],
    ...{ total: 300, more: false, keys: ['a/*', 'b/*'] },
  })
  expect(await ask('api=differences&node=p&filter=b/*', peer)).toMatchObject({ total: 1 })
})

test('the cache of paths is kept while in use, and dropped after a failure or a rewind', async () => {
  const { env, store } = await sourced()
  const [visit, unwatch] = [vi.fn(store.visitPaths.bind(store)), vi.fn()]
  const watch = vi.fn<LocalStore['watch']>(() => unwatch)
  const index = new PathIndex({ visitPaths: visit, watch }, env)
  onTestFinished(() => index.close())
  visit.mockRejectedValueOnce(new Error('broken'))
  await expect(index.read()).rejects.toThrow('broken')
  for (let round = 0; round < 3; round++) await index.read().then(() => env.advance(59_999))
  expect([visit.mock.calls.length, unwatch.mock.calls.length]).toEqual([2, 1])
  watch.mock.lastCall![0]({ rewound: true, changes: [] } as never)
  await index.read()
  expect([visit.mock.calls.length, unwatch.mock.calls.length]).toEqual([3, 2])
})

test('a peer that is away is shown with the version of the moment it left, for up to 20 peers', async () => {
  const node = await runningNode({ history: { a: 5 } })
  const { store, state } = node
  const timestamps: number[] = []
  for (const n of [1, 2, 3, 4]) {
    await state.set('a', n)
    timestamps.push(Date.now())
    await expect.poll(() => Date.now(), { interval: 1 }).toBeGreaterThan(timestamps.at(-1)! + 1)
  }
  const peers = Array.from({ length: 21 }, (_, n) => ({
    peer: `p${n}`,
    durable: true,
    endedMs: timestamps[1]! + 1,
  }))
  const source = {
    ...{ store, state: state.text, inspector: new Inspector(state.text.parts) },
    status: () => ({ sync: { peers } }),
    positions: () => peers.map(({ peer }) => ({ peer, key: 'a', position: 0 })),
  }
  const query = new URLSearchParams('api=copies&path=a')
  expect(await apiPage(source as never, query, { may: () => true } as never)).toMatchObject({
    copies: [...Array<object>(20).fill({ there: { text: '2' } }), { there: undefined }],
  })
})

test('the node view has its identity and progress, and the permissions view has their expiry', async () => {
  const node = await runningNode()
  const { id, url, epoch, run, seq } = node.status()
  expect(await page(node, 'info')).toEqual({
    ...{ id, url, epoch, run, seq, ready: true, durable: false, sockets: 0, watched: 0 },
    uptimeMs: expect.any(Number) as number,
  })
  const principal = { name: 'ada', expiresMs: 7, may: () => true }
  expect(
    apiPage(
      { state: node.state.text } as never,
      new URLSearchParams('api=rights'),
      principal as never,
    ),
  ).toMatchObject({ name: 'ada', expiresMs: 7 })
})

test.each(['keys', 'browse'])(
  'the list %s asks for a token if it has nothing to show without one',
  async (api) => {
    const { state, inspector } = await sourced()
    await state.set('closed', '1')
    const anonymous = { anonymous: true, may: (_: string, path: string) => path === 'open' }
    const ask = () =>
      apiPage({ state, inspector } as never, new URLSearchParams({ api }), anonymous as never)
    await expect(ask()).rejects.toMatchObject({ code: 'SKERRY_UNAUTHENTICATED' })
    await state.set('open', '1')
    expect(await ask()).toMatchObject({ total: 1 })
  },
)

test('the last 100,000 deletes are listed, those of one moment by path', async () => {
  const { store, inspector } = await sourced()
  const old = Array.from({ length: 99_999 }, (_, n) => ({ path: 'old', stamp: BigInt(n) }))
  const together = ['b', 'a'].map((path) => ({ path, stamp: 100_000n }))
  Object.assign(store, { deletions: () => [old, together] })
  const listed = []
  for await (const deletion of inspector.deletions(() => true)) listed.push(deletion)
  expect([listed.length, listed[0], listed[1], listed.at(-1)]).toEqual([
    100_000,
    together[1],
    together[0],
    old[1],
  ])
})

test('a delete under a read filter is no difference to show', async () => {
  const { store, ask } = await sourced({ filtered: { read: (_: string, entry: object) => entry } })
  for (const data of ['1', null])
    await store.write(['filtered', 'plain'].map((path) => ({ path, decide: () => data })))
  const peer = {
    status: () => ({ sync: { peers: [{ peer: 'p' }] } }),
    positions: () => [{ peer: 'p', key: '*', position: 0 }],
  }
  expect(await ask('api=differences&node=p', peer)).toMatchObject({
    differences: [{ path: 'plain', here: { text: null } }],
  })
})

test('the cache of paths follows a list that is deleted as a whole', async () => {
  const { env, store, state } = await sourced()
  for (const path of ['a/1', 'b/1']) await state.set(path, '1')
  const watch = vi.fn<LocalStore['watch']>(() => vi.fn())
  const index = new PathIndex({ visitPaths: store.visitPaths.bind(store), watch }, env)
  await index.read()
  watch.mock.lastCall![0]({ deleted: ['a/*'], changes: [] } as never)
  expect((await index.read())?.slice(0, 9)).toEqual(['b/1'])
})
