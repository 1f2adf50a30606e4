import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import * as current from '../../../src/client.ts'
import { Cipher } from '../../../src/client/offline/encryption/cipher.ts'
import { releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { article, ARTICLES, browserOn, FEW_BLOCKS, KEPT, stockedNode } from './catalogue.ts'
import { Quota } from './quota.ts'
import { sqlDatabase } from './sql-database.ts'
import { dataOf, NOWHERE } from './tablet.ts'
import { LastingEngine } from './lasting.ts'

const released = await releasedClient('c1dcbf44')

const byCode = (code: string) => ({ where: { code } })
const idsOf = (entries: readonly current.Entry[] = []) => entries.map(({ index }) => index)

test.each([
  ['memory', async () => new LastingEngine()],
  ['SQLite', () => current.sqliteStorage(sqlDatabase(':memory:'))('till')],
])('a till in %s finds, shows and sells articles without loading the others', async (_, engine) => {
  const [node, browser] = [await stockedNode(), browserOn(await engine())]
  await browser.stockUp(node.url, 'code', 'name')
  const { tab, blocks } = browser.observed()
  expect(dataOf(await tab.list(KEPT, byCode('c7')))).toEqual({ 7: article(7) })
  expect(tab.sync.state).toMatchObject({ ready: true, complete: true, files: { missing: 0 } })
  expect(idsOf(await tab.list(KEPT, byCode('unknown')))).toEqual([])
  expect(idsOf(await tab.list(KEPT, { orderBy: 'name', limit: 3 }))).toEqual(['0', '400', '343'])
  const watch = tab.watch(KEPT, byCode('c7'))
  await expect.poll(() => idsOf(watch.value)).toEqual(['7'])
  await Promise.all([tab.add('articles/7', { left: -1 }), tab.push('sales/*', 1)])
  expect(watch.value).toMatchObject([{ data: { left: 8 }, pending: true }])
  const outbox = await browser.engine.read(['outbox'], (tables) => tables.outbox.all())
  expect(outbox).toMatchObject([{ kind: 'add' }, { kind: 'set' }])
  await browser.open(node.url).sync.caughtUp()
  await expect.poll(() => watch.value![0]!.pending).toBeUndefined()
  expect([await node.state.get('articles/7'), ...watch.value!]).toMatchObject(
    Array(2).fill({ data: { left: 8 } }),
  )
  expect(blocks.count).toBeLessThan(20)
  expect(await tab.list(KEPT)).toHaveLength(ARTICLES)
})

test('the first write of a start wins over a saved version that is dated later than the clock', async () => {
  const [node, browser] = [await stockedNode(), browserOn()]
  vi.setSystemTime(Date.now() + 50_000)
  await node.state.set('articles/1', 'ahead').finally(() => vi.useRealTimers())
  await browser.stockUp(node.url)
  const tab = browser.open()
  await tab.set('articles/1', 'mine')
  expect(await tab.get('articles/1')).toMatchObject({ data: 'mine' })
})

test('answers by a stored index are migrated, and searches and lookups by a migrated field load their glob', async () => {
  const [node, before] = [await stockedNode(), browserOn()]
  await before.stockUp(node.url, 'code', 'title', '$created')
  const migrations = { [KEPT]: [{ from: 'name', to: 'title' }] }
  const { tab, blocks } = browserOn(before.engine, {
    migrations,
    offline: before.offline,
  }).observed()
  expect(dataOf(await tab.list(KEPT, byCode('c1')))).toMatchObject({ 1: { title: 'name 7' } })
  expect(blocks.count).toBe(1)
  const found = [
    tab.list(KEPT, { where: { title: 'name 7' }, orderBy: 'code' }),
    tab.list(KEPT, { search: { text: 'c5', fields: ['code'] }, limit: 1 }),
  ]
  const watch = tab.watch(KEPT, { where: { title: 'name 7' } })
  await expect.poll(() => idsOf(watch.value).sort()).toEqual(['1', '401'])
  expect((await Promise.all(found)).map((list) => idsOf(list))).toEqual([['1', '401'], ['5']])
})

test('an encrypted device answers after reading a few rows', async () => {
  const [node, engines] = [await stockedNode(), new Map<string, LastingEngine>()]
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const { open } = browserOn(undefined, { storage, encryption: { key: () => new Uint8Array(32) } })
  const first = open(node.url)
  await first.sync.caughtUp()
  await first.list(KEPT, byCode('c7'))
  const opened = vi.spyOn(Cipher.prototype, 'open')
  onTestFinished(() => opened.mockRestore())
  const rowsUntilAnswer = async () => {
    opened.mockClear()
    const tab = open()
    expect(dataOf(await tab.list(KEPT, byCode('c7')))).toEqual({ 7: article(7) })
    const rows = opened.mock.calls.length
    await tab.close()
    return rows
  }
  await expect.poll(rowsUntilAnswer, { interval: 500 }).toBeLessThan(100)
})

test.each([
  ['the first sync', 2],
  ['a later sync', 2],
  ['a later sync', 0],
])(
  'files that %s refers to count as missing at a start, and then %d, without a load',
  async (when, left) => {
    const [node, browser] = [await stockedNode(), browserOn()]
    if (when === 'a later sync') await browser.stockUp(node.url)
    for (const n of ['1', '2'])
      await node.state.set(`articles/${n}`, { photo: { $file: n.repeat(64), size: 1 } })
    await browser.stockUp(node.url)
    if (left === 0) {
      for (const n of ['1', '2']) await node.state.delete(`articles/${n}`)
      await browser.stockUp(node.url)
    }
    const { tab, blocks } = browser.observed()
    const missing: number[] = []
    tab.sync.subscribe(({ ready, files }) => ready && missing.push(files.missing))
    await expect.poll(() => missing.at(-1)).toBe(left)
    if (left > 0) expect(missing).not.toContain(0)
    expect(blocks.count).toBe(0)
  },
)

test('a sale on a full device displaces only the stored indexes', async () => {
  const [node, quota] = [await stockedNode(), new Quota(Infinity)]
  const browser = browserOn(await quota.storage('till'))
  await browser.stockUp(node.url, 'code')
  const tab = browser.open()
  await tab.get('articles/1')
  quota.bytes = quota.used
  await tab.push('sales/*', 1)
  expect([await browser.indexed(), tab.sync.state.noRoomFor]).toEqual([[], []])
  expect(await browser.open().list(KEPT)).toHaveLength(ARTICLES)
})

test('a tab of 0.9.0 lists, sells and erases beside one with a partial table', async () => {
  const [node, browser] = [await stockedNode(), browserOn()]
  await browser.stockUp(node.url, 'code')
  const tab = browser.open()
  await tab.get('articles/1')
  expect(await browser.open(NOWHERE, released).list(KEPT)).toHaveLength(ARTICLES)
  const old = browser.open(node.url, released)
  await old.patch('articles/3', { code: 'moved' })
  await old.sync.caughtUp()
  expect(await tab.list(KEPT, byCode('moved'))).toHaveLength(1)
  expect(await tab.list(KEPT)).toHaveLength(ARTICLES)
  await browser.stockUp(node.url, 'code')
  expect(idsOf(await browser.open().list(KEPT, byCode('moved')))).toEqual(['3'])
  await old.erase()
  expect(await browser.rows()).toEqual([])
})

test('a tab that has missed a save counts a later acknowledged addition on top of it', async () => {
  const [node, browser] = [await stockedNode(), browserOn()]
  await browser.stockUp(node.url)
  const tab = browser.open()
  await tab.count(KEPT)
  const silenced = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => silenced.mockRestore())
  for (const url of [node.url, NOWHERE]) {
    const other = browser.open(url)
    await other.add('articles/1', { left: -1 })
    if (url === node.url) await other.sync.caughtUp()
    await other.close()
  }
  await browser.acknowledgeAll()
  // A dismissal reads the outbox again.
  await tab.sync.dismiss('nothing')
  expect(await tab.get('articles/1')).toMatchObject({ data: { left: 7 } })
})

test.each([
  ['a delete', { op: 'delete', path: 'articles/1' }],
  ['a delete by glob', { op: 'delete', path: KEPT }],
  ['a new entry', { op: 'set', path: 'articles/new', data: article(1) }],
  ['an addition', { op: 'add', path: 'articles/1', data: { left: -1 } }],
] as const)(
  'a tab goes on showing %s that another has delivered and saved, but not yet announced',
  async (_, write) => {
    const node = await stockedNode()
    const browser = browserOn()
    await browser.stockUp(node.url, 'code')
    const tab = browser.open()
    await tab.batch([write])
    const read = async () => ({
      entry: (await tab.get('articles/1'))?.data,
      list: dataOf(await tab.list(KEPT, byCode('c1'))),
    })
    const shown = await read()
    const silenced = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
    onTestFinished(() => silenced.mockRestore())
    await browser.open(node.url).sync.caughtUp()
    // A dismissal reads the outbox again.
    await tab.sync.dismiss('nothing')
    expect(tab.sync.state.pending).toBe(0)
    expect(await read()).toEqual(shown)
  },
)

test('what a killed tab has delivered of a backlog is pending until the next connection, and counts once', async () => {
  const [node, browser] = [await runningNode(), browserOn()]
  const afterKill = browserOn(undefined, { offline: browser.offline })
  await node.state.set('articles/1', { left: 300 })
  await browser.stockUp(node.url)
  const seller = browser.open()
  await Promise.all(Array.from({ length: 300 }, () => seller.add('articles/1', { left: -1 })))
  const sender = browser.open(node.url)
  await new Promise((resolve) =>
    sender.sync.subscribe(({ pending }) => pending === 200 && resolve(0)),
  )
  await browser.copyTo(afterKill.engine)
  await Promise.all([seller.close(), sender.close()])
  const offline = afterKill.open()
  const soldOut = { data: { left: 0 } }
  expect(await offline.get('articles/1')).toMatchObject(soldOut)
  expect(offline.sync.state.pending).toBe(300)
  await afterKill.open(node.url).sync.caughtUp()
  await expect.poll(() => offline.sync.state.pending).toBe(0)
  expect(await node.state.get('articles/1')).toMatchObject(soldOut)
  expect(await offline.get('articles/1')).toMatchObject(soldOut)
})

const id = fc.oneof(fc.nat(12), fc.nat(ARTICLES + 20))
const odd = fc.constantFrom<unknown>(null, 5, 2 ** 60, true, '', 'zebra')
const code = id.map((n) => `c${n}`)
const name = id.map((n) => `name ${n}`)
const data = fc.record(
  { code: fc.oneof(code, code, odd), name: fc.oneof(name, name, odd), left: fc.nat(9) },
  { requiredKeys: [] },
)
const path = id.map((n) => `articles/${n}`)
const writes = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: fc.record({ op: fc.constantFrom('set', 'patch'), path, data }) },
    fc.record({ op: fc.constant('add'), path, data: fc.constant({ left: -1 }) }),
    fc.record({
      op: fc.constant('delete'),
      path: fc.oneof(
        path,
        path.map((each) => `${each}*`),
      ),
      data: fc.constant({}),
    }),
  ),
  { maxLength: 6 },
)
const query = fc.record({
  where: fc.oneof(
    fc.constantFrom<object>({}, {}, { left: { ne: 9 } }, { name: { contains: '1' } }),
    fc.record({ code: fc.oneof(code, odd, fc.record({ in: fc.array(code) })) }),
    fc.record({
      name: fc.oneof(fc.record({ startsWith: name }), fc.record({ gt: name, lte: name })),
    }),
    fc.record({ 'parts.sku': fc.oneof(fc.nat(99), fc.constant({ lt: 3, gt: 20 })) }),
  ),
  orderBy: fc.constantFrom(undefined, 'name', 'name', 'code', 'parts.sku'),
  order: fc.constantFrom(undefined, 'asc', 'desc'),
  limit: fc.constantFrom(undefined, 1, 5, 5, 40),
  after: fc.option(fc.nat(ARTICLES - 1), { nil: undefined, freq: 2 }),
})

test('an answer of a partial table equals that of the whole one', async () => {
  const node = await stockedNode()
  const first = browserOn()
  await first.stockUp(node.url, 'code', 'name', 'parts.sku', '$created')
  const reader = first.open()
  const entries = await reader.list(KEPT)
  await reader.close()
  const counts = { byIndex: 0, all: 0 }
  const scene = fc.record({
    ...{ saved: writes, acknowledged: writes, pending: writes },
    event: fc.constantFrom('', '', 'older tab before', 'older tab meanwhile'),
    reads: fc.array(fc.oneof(path, query, query, query), { minLength: 8, maxLength: 8 }),
  })
  const property = fc.property(scene, async ({ saved, acknowledged, pending, event, reads }) => {
    const browser = browserOn(undefined, { offline: first.offline })
    await first.copyTo(browser.engine)
    const write = async (tab: current.Client, some: typeof saved) => {
      for (const { op, path, data } of some)
        await (op === 'delete' ? tab.delete(path) : tab[op](path, data as never))
    }
    /** Leaves the writes as a tab does that is killed after a node's answer. The next tab saves them. */
    const acknowledge = async (some: typeof saved) => {
      const tab = browser.open()
      await write(tab, some)
      await tab.close()
      await browser.acknowledgeAll()
    }
    const saveByOlderTab = async () => {
      const old = browser.open(NOWHERE, released)
      await old.get('articles/1')
      await old.close()
    }
    await acknowledge(saved)
    await acknowledge([...acknowledged, { op: 'set', path: 'sales/1', data: {} }])
    if (event === 'older tab before') await saveByOlderTab()
    const whole = browser.open()
    if (event !== 'older tab meanwhile') await write(whole, pending)
    const ask = (tab: current.Client, read: (typeof reads)[number]) =>
      (typeof read === 'string'
        ? tab.list(read)
        : tab.list(KEPT, { ...read, after: entries[read.after ?? -1] } as never)
      ).then(
        (found) => ({ entries: [...found], complete: found.complete }),
        (error: current.ClientError) => error.code,
      )
    await whole.count(KEPT)
    for (const read of reads) {
      const { tab, blocks } = browser.observed()
      if (event === 'older tab meanwhile') {
        await tab.get('articles/1')
        await acknowledge([{ op: 'set', path: 'sales/2', data: {} }])
        await saveByOlderTab()
      }
      expect(await ask(tab, read)).toEqual(await ask(whole, read))
      await tab.close()
      counts.all++
      if (blocks.count < FEW_BLOCKS) counts.byIndex++
    }
    await whole.close()
  })
  await fc.assert(property, { numRuns: 10 })
  expect(counts.byIndex).toBeGreaterThan(counts.all / 3)
})
