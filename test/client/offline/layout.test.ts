import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../../src/client.ts'
import { releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { Quota } from './quota.ts'
import { dataOf, NOWHERE } from './tablet.ts'
import { loadFrozen } from './frozen.ts'
import { LastingEngine } from './lasting.ts'

const released = await releasedClient('c1dcbf44')
const NOTES = { 1: 'one', 2: 'two', 3: 'three' }
const ARTICLES = { tea: 'green', lamp: 'tall', rope: 'long' }

/** Starts a node with the very versions that the frozen storages of 0.3.0 have. */
async function shop(options = {}) {
  const node = await runningNode({ id: 'shop', ...options })
  const entries = Object.entries({ notes: NOTES, articles: ARTICLES }).flatMap(([folder, all]) =>
    Object.entries(all).map(([id, data]) => ({ path: `${folder}/${id}`, data: `"${data}"` })),
  )
  const versions = entries.map((entry, at) => ({
    ...entry,
    created: 1_700_000_000_000_000_000n + BigInt(at),
    updated: 0n,
    origin: 'office',
  }))
  await node.store.merge(versions, { peer: 'office' })
  return node
}

/** Writes a token file by which Ada may read these globs. */
const reading = (...paths: string[]) => tokenFileOf({ ada: [{ verbs: ['read'], paths }] })

/** A browser whose tabs, of either release, share one storage. */
function browser(options: current.ClientOptions = {}) {
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const all = { WebSocket, offline: 'app', storage, keep: ['articles/*'], ...options }
  const open = (build: typeof current, url = NOWHERE, more = {}) => {
    const tab = build.connect(url, { ...all, ...more })
    onTestFinished(async () => void (await tab.close()))
    return tab
  }
  /** Opens a tab, catches up, reads these globs, and closes it. */
  const visit = async (build: typeof current, { url }: { url: string }, ...globs: string[]) => {
    const tab = open(build, url)
    await tab.sync.caughtUp()
    for (const glob of globs) await tab.list(glob)
    await tab.close()
  }
  /** Reloads offline, and returns the data of each glob if its list is complete. */
  const offline = async (build: typeof current, ...globs: string[]) => {
    const tab = open(build)
    const lists = await Promise.all(globs.map((glob) => tab.list(glob).catch(() => undefined)))
    await tab.close()
    return lists.map((list) => list && (list.complete ? dataOf(list) : 'partial'))
  }
  const rows = async () => {
    const read = (engine: LastingEngine) => engine.read(['copies'], ({ copies }) => copies.all())
    const all = await Promise.all([...engines.values()].map(read))
    return all.flat() as { pattern: string; lines?: string; generation?: string }[]
  }
  /** Lists the blocks that hold a text, by the first word of their keys. */
  const blocksWith = async (text: string) => {
    const found = (await rows()).filter(({ lines }) => lines?.includes(text))
    return [...new Set(found.map(({ pattern }) => pattern.trim().split(' ')[0]))]
  }
  const leftByOldTab = (scene: string) => loadFrozen('26987e77', scene, all.storage)
  return { leftByOldTab, open, visit, offline, rows, blocksWith, engines }
}

test('data saved by 0.3.0 opens offline, is regrouped by the next save, and stays intact for a tab of 0.9.0', async () => {
  const [node, { leftByOldTab, visit, offline, blocksWith }] = [await shop(), browser()]
  await leftByOldTab('lists')
  expect(await offline(current, 'articles/*', 'notes/*')).toEqual([ARTICLES, NOTES])
  await visit(current, node)
  expect([await blocksWith('articles/'), await blocksWith('notes/')]).toEqual([
    ['block'],
    ['other'],
  ])
  for (const build of [current, released])
    expect(await offline(build, 'articles/*', 'notes/*')).toEqual([ARTICLES, NOTES])
})

test('an open tab of 0.9.0 writes and erases beside a new one', async () => {
  const [node, { open, offline, blocksWith }] = [await shop(), browser()]
  const old = open(released, node.url)
  await old.sync.caughtUp()
  await Promise.all([old.list('notes/*'), old.list('sales/*')])
  const tab = open(current, node.url)
  const sales: Record<string, number> = {}
  for (const [n, seller] of [tab, old, tab, old].entries()) {
    await seller.set(`sales/${n % 3}`, (sales[n % 3] = n))
    for (const each of [tab, old]) await each.sync.caughtUp()
    for (const build of [released, current]) {
      const lists = await offline(build, 'articles/*', 'notes/*', 'sales/*')
      expect(lists).toEqual([ARTICLES, NOTES, sales])
    }
  }
  await old.erase()
  await expect(tab.set('sales/4', 4)).rejects.toThrow(/erased|closed/)
  expect(await blocksWith('')).toEqual([])
})

test('an entry that a tab of 0.3.0 has removed for lack of a permission does not come back', async () => {
  const after = await shop({ tokenFile: await reading('articles/*') })
  const { leftByOldTab, open, visit, offline, blocksWith } = browser({ token: tokenOf('ada') })
  await leftByOldTab('revoked')
  await expect(open(current).get('notes/1')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  expect(await offline(current, 'articles/*', 'notes/*')).toEqual([ARTICLES, undefined])
  await visit(current, after)
  expect(await blocksWith('notes/')).toEqual([])
  for (const build of [current, released])
    expect(await offline(build, 'articles/*', 'notes/*')).toEqual([ARTICLES, undefined])
})

test('a version that a tab of 0.3.0 has rolled back, as after a restore, does not come back', async () => {
  const restored = await shop()
  const { leftByOldTab, open, visit, offline } = browser()
  await leftByOldTab('rolled back')
  for (let reloads = 0; reloads < 2; reloads++) {
    expect(await open(current).get('notes/1')).toMatchObject({ data: 'one' })
    expect(await offline(current, 'articles/*', 'notes/*')).toEqual([ARTICLES, 'partial'])
    await visit(current, restored)
  }
})

test('a tab that has dropped the other blocks adopts no complete list from a tab of 0.3.0 that still has them', async () => {
  const { leftByOldTab, open, rows } = browser()
  await leftByOldTab('rolled back')
  const { generation } = (await rows()).find((row) => row.generation)!
  const tab = open(current)
  await tab.list('notes/*')
  // The message of a save by 0.3.0, whose list also has the entries of the other blocks.
  const atMs = Date.now()
  const line = ['notes/1', '1700000000000000000', '1800000000000000000', '"changed"', 'shop', atMs]
  const coverage = { target: 'notes/*', globs: ['notes/*'], conditions: [], atMs, pinnedAtMs: 0 }
  const oldTab = new BroadcastChannel('skerry app\nentries')
  onTestFinished(() => oldTab.close())
  oldTab.postMessage({ generation, lines: [line], coverages: [coverage] })
  await expect.poll(async () => (await tab.get('notes/1'))?.data).toBe('changed')
  const list = await tab.list('notes/*')
  expect([dataOf(list), list.complete]).toEqual([{ 1: 'changed' }, false])
})

test('a device without room for the new layout evicts nothing for it', async () => {
  const [node, quota] = [await shop(), new Quota(Infinity)]
  const { leftByOldTab, open, offline } = browser({ storage: quota.storage })
  await leftByOldTab('lists')
  let refusals = 0
  quota.onRefusal = () => refusals++
  quota.bytes = quota.used + 40
  const tab = open(current, node.url)
  await tab.sync.caughtUp()
  // The layout and the device's id are each tried once.
  expect([refusals, tab.sync.state.noRoomFor]).toEqual([2, []])
  await tab.close()
  for (const build of [current, released])
    expect(await offline(build, 'articles/*', 'notes/*')).toEqual([ARTICLES, NOTES])
})

test('entries move in the storage when they become synced, and do not move back for a page that syncs less', async () => {
  const [node, { open, visit, offline, blocksWith }] = [await shop(), browser()]
  await visit(current, node, 'notes/*')
  for (const [turn, keep] of [['notes/*'], ['articles/*'], []].entries()) {
    const tab = open(current, node.url, { keep })
    await tab.set('sales/1', turn)
    await tab.sync.caughtUp()
    const places = await Promise.all(['articles/', 'notes/', 'sales/'].map(blocksWith))
    expect(places).toEqual([['block'], ['block'], ['other']])
    expect(await offline(current, 'articles/*', 'notes/*')).toEqual([ARTICLES, NOTES])
  }
})

test('a delivery of many writes rewrites no row with a synced entry', async () => {
  const [node, { open, rows }] = [await shop(), browser()]
  const tab = open(current, node.url)
  await tab.sync.caughtUp()
  const before = await rows()
  await tab.batch(Array.from({ length: 200 }, (_, data) => ({ op: 'push', path: 'sales/*', data })))
  await tab.sync.caughtUp()
  const written = (await rows()).filter((row) => row.lines && !before.includes(row))
  expect(written.flatMap(({ lines }) => lines!.match(/"(sales|articles)\//g))).toEqual(
    Array(200).fill('"sales/'),
  )
})

test('a backlog is saved at its end, so that its writes share blocks', async () => {
  const [node, { open, engines }] = [await shop(), browser({ keep: [] })]
  const sales = Array.from({ length: 600 }, (_, n) => n)
  const till = open(current)
  await Promise.all(sales.map((n) => till.set(`sales/${n}`, n)))
  await till.close()
  const tab = open(current, node.url)
  const pendingAtSaves: number[] = []
  for (const engine of engines.values()) {
    const change = engine.change.bind(engine)
    engine.change = (...given) => {
      if (given[0].join() === 'copies,outbox') pendingAtSaves.push(tab.sync.state.pending)
      return change(...given)
    }
  }
  await tab.sync.caughtUp()
  await tab.close()
  expect(pendingAtSaves[0]).toBeLessThanOrEqual(200)
  const reloaded = await open(current).list('sales/*')
  expect(dataOf(reloaded)).toEqual({ ...sales })
})
