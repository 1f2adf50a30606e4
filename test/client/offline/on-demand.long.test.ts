import { expect, onTestFinished, test, vi } from 'vitest'
import type { Client, Entry } from '../../../src/client.ts'
import { toText } from '../../../src/client/offline/storage/text.ts'
import { Cutter } from '../../browser/cutter.ts'
import { stored } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import {
  ADA,
  article,
  ARTICLES,
  browserOn,
  FEW_BLOCKS,
  KEPT,
  reading,
  stockedNode,
} from './catalogue.ts'
import { dataOf } from './tablet.ts'

const FAILED = { code: 'SKERRY_STORAGE_FAILED' }
const FIRST = { orderBy: 'name', limit: 3 }
const idsOf = (entries: readonly Entry[] = []) => entries.map(({ index }) => index)

async function stocked(...fields: string[]) {
  const node = await stockedNode()
  const browser = browserOn()
  await browser.stockUp(node.url, ...fields)
  return { node, browser }
}

/** Makes all tabs miss each other's messages. */
function loseMessages(): void {
  const silenced = vi.spyOn(BroadcastChannel.prototype, 'postMessage').mockReturnValue()
  onTestFinished(() => silenced.mockRestore())
}

test('each start catches up by reading only the blocks that differ', async () => {
  const { node, browser } = await stocked()
  for (const round of [1, 2, 3]) {
    await node.state.patch(`articles/${round}`, { left: 0 })
    await node.state.delete(`articles/${100 + round}`)
    await node.state.set(`articles/new${round}`, { left: 0 })
    const { tab, blocks } = browser.observed(node.url)
    await tab.sync.caughtUp()
    expect(blocks.count).toBeLessThan(12)
    await tab.close()
  }
  expect(dataOf(await browser.open().list(KEPT))).toEqual(dataOf(await node.state.list(KEPT)))
})

test('a live change reaches an entry that is only on the disk, and a page that it joins', async () => {
  const { node, browser } = await stocked('name')
  const { tab, blocks } = browser.observed(node.url)
  const page = tab.watch(KEPT, FIRST)
  await tab.sync.caughtUp()
  await node.state.patch('articles/9', { name: 'a' })
  await expect.poll(() => idsOf(page.value)).toEqual(['9', '0', '400'])
  expect(blocks.count).toBeLessThan(12)
})

test('a tiny list beside a large one is read and compared without the large one', async () => {
  const node = await stockedNode()
  const browser = browserOn(undefined, { keep: [KEPT, 'settings/*'] })
  await node.state.set('settings/1', 1)
  await browser.stockUp(node.url)
  const { tab, blocks } = browser.observed(node.url)
  await tab.sync.caughtUp()
  expect(idsOf(await tab.list('settings/*'))).toEqual(['1'])
  expect(blocks.count).toBeLessThan(5)
})

const SHOPS = Array.from({ length: 10 }, (_, n) => `shops/${n}/*`)

/** Starts a device that has read the articles of all shops. */
async function startWithShops(keep: string) {
  const node = await runningNode()
  await Promise.all(
    Array.from({ length: ARTICLES }, (_, n) => node.state.set(`shops/${n % 10}/${n}`, article(n))),
  )
  const browser = browserOn(undefined, { keep: [keep] })
  const first = browser.open(node.url)
  await first.sync.caughtUp()
  await first.list('shops/*/*')
  await first.close()
  return browser.observed()
}

test.each([
  ['kept', 'shops/*/*'],
  ['only read', KEPT],
])('lists that are %s, and load at the same time, read each block once', async (_, keep) => {
  const { tab, blocks } = await startWithShops(keep)
  const lists = await Promise.all(SHOPS.map((glob) => tab.list(glob)))
  expect(lists.map(({ length }) => length)).toEqual(Array(10).fill(ARTICLES / 10))
  expect(blocks.count).toBeLessThan(ARTICLES)
})

test('after two folders of a kept list, the others need no read', async () => {
  const { tab, blocks } = await startWithShops('shops/*/*')
  for (const glob of SHOPS.slice(0, 2)) await tab.list(glob)
  blocks.count = 0
  for (const glob of SHOPS) expect(await tab.list(glob)).toHaveLength(ARTICLES / 10)
  expect(blocks.count).toBe(0)
})

test('a save by a tab of 0.9.0 voids the sums, and the next start builds them again', async () => {
  const { node, browser } = await stocked()
  await node.state.set('articles/new', 1)
  const old = browser.open(node.url, await releasedClient('c1dcbf44'))
  await old.sync.caughtUp()
  await old.close()
  // Without that entry, the node matches the sums from before.
  await node.state.delete('articles/new')
  await browser.stockUp(node.url)
  const { tab, blocks } = browser.observed(node.url)
  await tab.sync.caughtUp()
  expect(blocks.count).toBe(0)
  expect(await tab.get('articles/new')).toBeNull()
})

test('a comparison finds a loaded entry of which the tab has missed the save by another', async () => {
  const { node, browser } = await stocked()
  const line = await Cutter.open(Number(new URL(node.url).port))
  line.cut()
  const tab = browser.open(line.host)
  await tab.get('articles/1')
  loseMessages()
  await node.state.patch('articles/1', { left: 0 })
  await browser.stockUp(node.url)
  line.mend()
  await expect.poll(() => tab.sync.state.online).toBe(true)
  await tab.sync.caughtUp()
  expect(await tab.get('articles/1')).toMatchObject({ data: { left: 0 } })
})

test('a comparison updates a watched page after a save by another tab that has sent no message', async () => {
  const { node, browser } = await stocked('name')
  const line = await Cutter.open(Number(new URL(node.url).port))
  line.cut()
  const { tab, blocks } = browser.observed(line.host)
  const page = tab.watch(KEPT, FIRST)
  await expect.poll(() => idsOf(page.value)).toEqual(['0', '400', '343'])
  loseMessages()
  await node.state.patch('articles/9', { name: 'a' })
  await browser.stockUp(node.url, 'name')
  line.mend()
  await expect.poll(() => tab.sync.state.online).toBe(true)
  await tab.sync.caughtUp()
  expect(idsOf(page.value)).toEqual(['9', '0', '400'])
  expect(blocks.count).toBeLessThan(FEW_BLOCKS)
})

test('a watched page loads the entries that move up into it', async () => {
  const { browser } = await stocked('name')
  const { tab, blocks } = browser.observed()
  const page = tab.watch(KEPT, FIRST)
  await expect.poll(() => idsOf(page.value)).toEqual(['0', '400', '343'])
  for (let round = 0; round < 10; round++) {
    await tab.delete(page.value![0]!.path)
    const shown = idsOf(page.value)
    expect(shown).toEqual(idsOf(await tab.list(KEPT, FIRST)))
    expect(shown).toHaveLength(3)
  }
  expect(blocks.count).toBeLessThan(FEW_BLOCKS)
  const shown = idsOf(page.value)
  await tab.count(KEPT)
  expect(idsOf(await tab.list(KEPT, FIRST))).toEqual(shown)
})

/** Shows the first page in a start of its own, and resolves to a reader of the stored copies. */
async function showFirstPage(browser: ReturnType<typeof browserOn>) {
  const copies = async () => (await browser.rows()).find((row) => 'screen' in row)?.screen ?? ''
  const tab = browser.open()
  await tab.list(KEPT, FIRST)
  await expect.poll(copies).toContain('articles/400')
  await tab.close()
  return copies
}

test('the first page of the last start needs no block, and its copies change with their entries', async () => {
  const node = await stockedNode(await reading({ where: { left: { gt: 0 } } }))
  const browser = browserOn(undefined, ADA)
  await browser.stockUp(node.url, 'name')
  const copies = await showFirstPage(browser)
  await node.state.patch('articles/0', { left: 1 })
  await browser.stockUp(node.url, 'name')
  const { tab, blocks } = browser.observed()
  expect(dataOf(await tab.list(KEPT, FIRST))).toMatchObject({ 0: { left: 1 }, 400: { left: 9 } })
  expect(blocks.count).toBe(0)
  await tab.close()
  await node.state.patch('articles/400', { left: 0 })
  await node.state.delete('articles/343')
  await browser.open(node.url).sync.caughtUp()
  expect((await copies()).match(/\bc\d+/g)).toEqual(['c0'])
})

test('copies of a first page that a tab of 0.9.0 has outdated are not shown, and go at the next start', async () => {
  const { node, browser } = await stocked('name')
  const copies = await showFirstPage(browser)
  await node.state.delete('articles/400')
  const old = browser.open(node.url, await releasedClient('c1dcbf44'))
  await old.sync.caughtUp()
  await old.close()
  expect(await browser.open().get('articles/400')).toBeNull()
  await expect.poll(copies).toBe('')
})

test('a watched count loads its glob first', async () => {
  const { browser } = await stocked()
  const counts: number[] = []
  browser.open().watchCount(KEPT, {}, ({ count }) => counts.push(count))
  await expect.poll(() => counts).toEqual([ARTICLES])
})

test('offline, a failed read of the storage reaches its caller, and the next one tries again', async () => {
  const { browser } = await stocked('name')
  const { tab, blocks } = browser.observed()
  blocks.error = new Error('the disk is busy')
  const calls = [
    tab.get('articles/1'),
    tab.list(KEPT, FIRST),
    tab.count(KEPT),
    tab.add('articles/1', { left: 1 }),
  ]
  expect(await Promise.allSettled(calls)).toMatchObject(Array(4).fill({ reason: FAILED }))
  const page = tab.watch(KEPT, FIRST)
  await expect.poll(() => page.failure).toMatchObject(FAILED)
  blocks.error = undefined
  expect(await tab.get('articles/1')).toMatchObject({ data: { left: 9 } })
  await expect
    .poll(() => [idsOf(page.value), page.failure])
    .toEqual([['0', '400', '343'], undefined])
  expect(await tab.count(KEPT)).toMatchObject({ count: ARTICLES })
})

test('entries that stay unreadable hold up no delivery, and are fetched again', async () => {
  const { node, browser } = await stocked()
  const seller = browser.open()
  await seller.add('articles/1', { left: -1 })
  await seller.close()
  const { tab, blocks } = browser.observed(node.url)
  blocks.error = new Error('the disk is damaged')
  await tab.sync.caughtUp()
  expect(await node.state.get('articles/1')).toMatchObject({ data: { left: 8 } })
  expect(dataOf(await tab.list(KEPT))).toEqual(dataOf(await node.state.list(KEPT)))
})

test('a table that had to start without its entries gets them once the storage works', async () => {
  const { browser } = await stocked()
  const seller = browser.open()
  await seller.add('articles/1', { left: -1 })
  await seller.close()
  const { tab, blocks } = browser.observed()
  blocks.error = new Error('the disk is busy')
  await expect.poll(() => tab.sync.state).toMatchObject({ ready: true, lastError: FAILED })
  await expect(tab.list(KEPT)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  blocks.error = undefined
  await expect.poll(() => tab.sync.state.complete).toBe(true)
  expect(await tab.get('articles/1')).toMatchObject({ data: { left: 8 } })
})

test.each([
  ['a read', (tab: Client) => tab.get('articles/2').catch(String)],
  ['a save', (tab: Client) => tab.sync.caughtUp()],
])('%s notices that another tab has dropped the saved entries', async (what, notice) => {
  const { node, browser } = await stocked()
  const tab = what === 'a save' ? browser.open(node.url) : browser.open()
  await (what === 'a save' ? tab.sync.caughtUp() : tab.get('articles/1'))
  await browser.engine.change(['copies'], async ({ copies }) => copies.clear())
  await notice(tab)
  expect(tab.sync.state.complete).toBe(what === 'a save')
  await tab.close()
  const found = await browser
    .open()
    .list(KEPT)
    .catch(() => [])
  expect(found).toHaveLength(what === 'a save' ? ARTICLES : 0)
})

test('after many lookups everything is loaded, so that further ones read nothing', async () => {
  const { browser } = await stocked('code')
  const { tab, blocks } = browser.observed()
  for (let n = 0; n < 2100; n++)
    expect(await tab.list(KEPT, { where: { code: `c${n % 10}` } })).toHaveLength(1)
  await expect.poll(() => blocks.count).toBeGreaterThan(FEW_BLOCKS)
})

test('entries that were only read are evicted from the disk, though no start loads them all', async () => {
  const { node, browser } = await stocked()
  const text = ''.padEnd(900_000)
  const countScans = async () =>
    (await browser.rows()).filter((row) => 'lines' in row && row.lines.includes('scans/')).length
  for (let start = 0; start < 4; start++) {
    const tab = browser.open(node.url)
    for (let n = 10 * start; n < 10 * start + 10; n++) {
      await node.state.set(`scans/${n}`, text)
      await tab.get(`scans/${n}`)
    }
    await tab.close()
  }
  const tab = browser.open(node.url)
  await expect.poll(countScans).toBeLessThan(30)
  expect(await tab.list(KEPT)).toHaveLength(ARTICLES)
})

test('a start keeps the fetched files of entries that are only on the disk, and removes the others', async () => {
  const node = await stockedNode()
  const browser = browserOn()
  const files = async () =>
    toText(await browser.engine.read(['record'], ({ record }) => record.all())).match(/"file \w+"/g)
      ?.length
  await stored(node, 'articles/1')
  await stored(node, 'articles/2')
  const first = browser.open(node.url)
  await first.sync.caughtUp()
  await expect.poll(files).toBe(2)
  await first.close()
  await node.state.delete('articles/2')
  const { tab, blocks } = browser.observed(node.url)
  await tab.sync.caughtUp()
  await expect.poll(files).toBe(1)
  expect([tab.sync.state.files.missing, blocks.count < 10]).toEqual([0, true])
})
