import { basename } from 'node:path'
import { expect, test } from 'vitest'
import { unzipped } from '../released/directory.ts'
import { runningNode } from '../server/running.ts'
import { chunksOf, PageServer } from './bundle.ts'
import { Browser, shareChromium, whyNoChromium } from './chromium.ts'
import { Scene } from './client-scene.ts'
import type { Dump } from './pages/dump.ts'

shareChromium()

test('only the chunk for encryption has its cipher', async () => {
  const chunks = [...(await chunksOf('src/client.ts'))]
  const found = chunks.filter(([, text]) => /expand 32-byte k|ENCRYPTION_KEY_WRONG/.test(text))
  expect(found.map(([name]) => name)).toEqual([expect.stringMatching(/^encrypted-device-/)])
})

test('in Chromium: a sale that the node has just confirmed is there when the page is killed and comes back offline', async (context) => {
  const scene = await Scene.open(context)
  const before = await scene.visit()
  await before.call('watch', 'box/*')
  await before.until({ online: true })
  await before.call('push', 'box/*', 'early')
  await before.shows('box/*', ['early'])
  const session = await before.page.context().newCDPSession(before.page)
  expect((await before.call('push', 'box/*', 'late')).outcome).toBe('written')
  scene.cutter.cut()
  // It gets no chance to tidy up.
  session.send('Page.crash').catch(() => undefined)
  await before.page.waitForEvent('crash')
  const after = await scene.visit()
  await after.call('watch', 'box/*')
  await after.shows('box/*', ['late', 'early'])
  // The page may have died before the sale left its outbox. It still counts once.
  const { seq } = scene.server.store
  scene.cutter.mend()
  await after.page.evaluate("window.dispatchEvent(new Event('online'))")
  await after.until({ online: true, pending: 0 })
  await after.shows('box/*', ['late', 'early'])
  expect(scene.server.store.seq).toBe(seq)
})

test('in Chromium: a client does not say that nothing waits before it has looked at its storage', async (context) => {
  const scene = await Scene.open(context)
  const before = await scene.visit()
  await before.until({ online: true })
  scene.cutter.cut()
  await before.until({ online: false })
  await before.call('set', 'box/a', 1)
  await before.page.close()
  scene.cutter.mend()
  const after = await scene.visit()
  await after.until({ online: true, pending: 0 })
  const states = await after.call('states')
  const known = states.findIndex(({ ready }) => ready)
  expect(states[known]).toEqual({ online: false, pending: 1, ready: true })
  for (const state of states.slice(0, known)) expect(state.online).toBe(false)
  expect((await scene.server.state.get('box/a'))?.data).toBe(1)
})

test('in Chromium: pages that share a storage deliver each write once and lose none', async (context) => {
  const scene = await Scene.open(context)
  const pages = [await scene.visit(), await scene.visit(), await scene.visit()]
  for (const page of pages) await page.call('watch', 'log/*')
  for (const page of pages) await page.until({ online: true })
  const commits = new Map<string, number>()
  scene.server.store.watch(({ changes }) => {
    for (const { entry } of changes) commits.set(entry.path, (commits.get(entry.path) ?? 0) + 1)
  })
  scene.cutter.cut()
  for (const page of pages) await page.until({ online: false })
  const writes: Promise<unknown>[] = []
  for (let n = 0; n < 60; n++) writes.push(pages[n % 3]!.call('push', 'log/*', n))
  await Promise.all(writes)
  // The writes of one page appear on the other pages.
  for (const page of pages) await page.until({ pending: 60 })
  scene.cutter.mend()
  for (const { page } of pages) await page.evaluate("window.dispatchEvent(new Event('online'))")
  for (const page of pages) await page.until({ online: true, pending: 0 })
  const data = (await scene.server.state.text.list('log/*')).map((entry) => Number(entry.data))
  expect(data.sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, n) => n))
  expect([...commits.values()].every((count) => count === 1)).toBe(true)
  for (const page of pages) await expect.poll(() => page.call('value', 'log/*')).toHaveLength(60)
  expect(scene.browser.failures).toEqual([])
})

test('in Chromium: a frozen page gives its socket up, and is up to date again when it wakes', async (context) => {
  const scene = await Scene.open(context)
  const page = await scene.visit(false)
  await page.call('watch', 'box/*')
  await page.call('set', 'box/a', 1)
  await page.shows('box/*', [1])
  await scene.browser.tell(page.page, 'freeze')
  await expect.poll(() => scene.cutter.ends).toBe(0)
  await scene.server.state.text.set('box/b', '2')
  await scene.server.state.text.delete('box/a')
  expect(await page.call('live', 'box/*')).toBe(false)
  await scene.browser.tell(page.page, 'resume')
  await page.shows('box/*', [2])
  expect(await page.call('live', 'box/*')).toBe(true)
})

test('in Chromium: the client warns of a browser that deletes its data after a week, unless the page is installed', async (context) => {
  const scene = await Scene.open(context)
  const storage = async () => {
    const page = await scene.visit()
    await page.until({ online: true })
    return page.call('storage')
  }
  expect(await storage()).toBe('lasting')
  await scene.browser.context.addInitScript(
    "Object.defineProperty(navigator, 'vendor', { value: 'Apple Computer, Inc.' })",
  )
  expect(await storage()).toBe('week')
  await scene.browser.context.addInitScript('navigator.standalone = true')
  expect(await storage()).toBe('lasting')
})

/** What WebKit does once its storage process ends: databases close, and only a new frame can open them. */
const LOSABLE_STORAGE = `if (window === top) {
  const [databases, open] = [[], indexedDB.open.bind(indexedDB)]
  indexedDB.open = (...given) => {
    const request = open(...given)
    request.addEventListener('success', () => databases.push(request.result))
    return request
  }
  window.loseStorage = () => {
    indexedDB.open = () => {
      const request = { error: new DOMException('Connection to Indexed Database server lost', 'UnknownError') }
      setTimeout(() => request.onerror())
      return request
    }
    for (const database of databases) database.close()
  }
}`

test('in Chromium: after the loss of the storage process, old and new clients store their writes durably', async (context) => {
  const scene = await Scene.open(context)
  await scene.browser.context.addInitScript(LOSABLE_STORAGE)
  scene.cutter.cut()
  const before = await scene.visit()
  await before.call('set', 'sales/1', 1)
  await before.page.evaluate('loseStorage()')
  await before.call('set', 'sales/2', 2)
  await before.call('connect', scene.cutter.host, true)
  await before.call('set', 'sales/3', 3)
  expect([await before.call('storage'), await before.page.locator('iframe').count()]).toEqual([
    'lasting',
    1,
  ])
  await before.page.close()
  scene.cutter.mend()
  await scene.visit()
  await expect.poll(() => scene.server.state.keys('sales/*')).toHaveLength(3)
})

test('in Chromium: writes under an earlier address are reported', async (context) => {
  const scene = await Scene.open(context)
  scene.cutter.cut()
  const before = await scene.visit()
  await before.call('set', 'sales/1', 1)
  await before.page.reload()
  await before.call('connect', scene.server.url, true)
  await before.until({ online: true, pending: 0, lastError: 'SKERRY_WRITES_STRANDED' })
})

test('in Chromium: a chunk that failed to load is fetched again without a reload', async (context) => {
  const scene = await Scene.open(context)
  const { page } = await scene.visit(false)
  const chunks = await chunksOf('src/client.ts')
  let isDown = false
  await page.route('**/chunks/*', (route) => {
    const body = chunks.get(basename(new URL(route.request().url()).pathname))!
    return isDown ? route.abort() : route.fulfill({ contentType: 'text/javascript', body })
  })
  await page.evaluate(`import('/chunks/client.js').then((loaded) => void (window.skerry = loaded))`)
  const sell = () =>
    page.evaluate(`(window.till ??= skerry.connect('${scene.cutter.host}', { offline: true }))
      .files.put(new Blob(['photo'])).then((file) => till.set('sales/1', file)).then(() => 'sold', ({ code }) => code)`)
  isDown = true
  expect(await sell()).toBe('SKERRY_CLIENT_LOAD_FAILED')
  isDown = false
  await expect.poll(sell).toBe('sold')
})

test('in Chromium: a full storage fails the write, and says so', async (context) => {
  const scene = await Scene.open(context)
  const page = await scene.visit()
  await page.until({ online: true })
  // The browser says so when it has no room left; a test can't fill its disk.
  await page.page.evaluate(`IDBObjectStore.prototype.put = () => {
    throw new DOMException('no room', 'QuotaExceededError')
  }`)
  scene.cutter.cut()
  await page.until({ online: false })
  // Both at the same moment: the next try to connect has an error of its own.
  const failed = ['SKERRY_STORAGE_FAILED', 'SKERRY_STORAGE_FAILED']
  expect(await page.call('failure', 'a', 1)).toEqual(failed)
  await page.until({ pending: 0 })
})

test('in Chromium: a storage that the browser closed and emptied is opened again, and what waits is delivered', async (context) => {
  const scene = await Scene.open(context)
  const page = await scene.visit()
  await page.until({ online: true })
  scene.cutter.cut()
  await page.until({ online: false })
  await page.call('set', 'box/a', 1)
  await page.page.evaluate(`navigator.storage.persist = async () => (globalThis.asked = true)`)
  // The first try to open it again fails.
  await page.page.evaluate(
    `void (indexedDB.open = () => { delete indexedDB.open; throw new Error('busy') })`,
  )
  const origin = new URL(page.page.url()).origin
  const session = await page.page.context().newCDPSession(page.page)
  await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'indexeddb' })
  expect((await page.call('set', 'box/b', 2)).outcome).toBe('pending')
  await page.until({ pending: 2 })
  expect(await page.page.evaluate('globalThis.asked')).toBe(true)
  scene.cutter.mend()
  await page.page.evaluate("window.dispatchEvent(new Event('online'))")
  await page.until({ online: true, pending: 0 })
  const data = (await scene.server.state.text.list('box/*')).map((entry) => entry.data)
  expect(data).toEqual(['2', '1'])
  expect(scene.browser.failures).toEqual([])
})

test('in Chromium: React hydrates a server-rendered page though the client has connected before', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const pages = await PageServer.open('test/browser/pages/hydration.ts')
  const server = await runningNode({ allowedOrigins: [pages.origin] })
  await server.state.text.set('box/a', '"first"')
  const browser = await Browser.open()
  const page = await browser.visit(`${pages.origin}/#${new URL(server.url).host}`)
  await expect.poll(() => page.innerText('#root')).toBe('online: first')
  expect(await page.evaluate('faults')).toEqual([])
  expect(browser.failures).toEqual([])
})

test('in Chromium: React shows what is watched, as it changes, and how the client stands', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const pages = await PageServer.open('test/browser/pages/react.ts')
  const server = await runningNode({ allowedOrigins: [pages.origin] })
  await server.state.text.set('box/a', '"first"')
  const browser = await Browser.open()
  const page = await browser.visit(`${pages.origin}/#${new URL(server.url).host}`)
  const text = (): Promise<string> => page.innerText('#root')
  await expect.poll(text).toBe('online: first')
  await server.state.text.set('box/b', '"second"')
  await expect.poll(text).toBe('online: second first')
  await expect.poll(() => page.getAttribute('p', 'title')).toBe('2')
  await page.click('#root')
  await expect.poll(text).toBe('online: nothing')
  // The list is watched by nobody any more, the entry is.
  await expect.poll(() => server.state.text.watched).toBeGreaterThan(0)
  await server.state.text.set('single', '"third"')
  await expect.poll(text).toBe('online: third')
  expect(browser.failures).toEqual([])
})

test('in Chromium: sales arrive in order though the clock of the device is set between them', async (context) => {
  const scene = await Scene.open(context)
  scene.cutter.cut()
  const till = await scene.visit()
  for (const days of [0, 2, -2]) {
    await till.page.evaluate(`Date.now = () => ${Date.now() + days * 86_400_000}`)
    await till.call('push', 'box/*', days)
  }
  scene.cutter.mend()
  await till.page.evaluate("window.dispatchEvent(new Event('online'))")
  await till.until({ online: true, pending: 0, refused: 0 })
  expect((await scene.server.state.list('box/*')).map(({ data }) => data)).toEqual([-2, 2, 0])
})

test('in Chromium: IndexedDB passes the suite for storages', async (context) => {
  const why = whyNoChromium()
  if (why !== undefined) context.skip(why)
  const { origin } = await PageServer.open('test/browser/pages/storage.ts')
  const page = await (await Browser.open()).visit(origin)
  expect(new Set(await page.evaluate<string[]>('outcomes'))).toEqual(new Set(['passed']))
})

test.for(['browser.json.gz', '7deacef/browser.json.gz'])(
  'in Chromium: the storage of 0.1.0 in %s opens with its outbox',
  async (fixture, context) => {
    const scene = await Scene.open(context)
    const { state, store } = scene.server
    const versions = [...'abc'].map((id, at) => ({
      path: `box/${id}`,
      created: 1_700_000_000_000_000_000n + BigInt(at),
      updated: 0n,
      origin: 'office',
      data: JSON.stringify({ id }),
    }))
    await store.merge(versions, { peer: 'office' })
    scene.cutter.cut()

    const expected = ['pushed', { id: 'c' }, { id: 'a', n: 1 }]
    const now = await scene.visit('app', JSON.parse(await unzipped(fixture)) as Dump)
    await now.call('watch', 'box/*')
    await now.shows('box/*', expected)
    expect(await now.call('get', 'sent')).toMatchObject([{ data: 1 }])
    await now.until({ pending: 3, refused: 1 })
    scene.cutter.mend()
    await now.until({ online: true, pending: 0, refused: 1 })
    expect((await state.list('box/*')).map(({ data }) => data)).toEqual(expected)
    await now.shows('box/*', expected)
  },
)

test('in Chromium: two tabs keep and release lists with photos', async (context) => {
  const scene = await Scene.open(context)
  const addPhoto = async (path: string) =>
    scene.server.state.set(path, {
      photo: await scene.server.putFile(new Blob([path], { type: 'image/png' })),
    })
  for (const path of ['dock/1', 'pier/1']) await addPhoto(path)
  const [first, second] = [await scene.visit(), await scene.visit()]
  // An entry that is cached already needs its photo too.
  await first.call('list', 'dock/*')
  await first.call('keep', 'dock')
  await second.call('keep', 'pier')
  for (const tab of [first, second])
    await expect.poll(() => tab.call('kept')).toEqual(['dock,pier', 0])
  await first.call('release', 'pier')
  await expect.poll(() => second.call('kept')).toEqual(['dock', 0])
  await first.page.close()
  for (const path of ['dock/2', 'pier/2']) await addPhoto(path)
  await second.call('caughtUp')
  await expect.poll(() => second.call('kept')).toEqual(['dock', 0])
  await second.page.close()

  scene.cutter.cut()
  const reloaded = await scene.visit()
  expect(await reloaded.call('photos', 'dock/*')).toEqual(['dock/1', 'dock/2'])
  expect(await reloaded.call('photos', 'pier/*')).toEqual(['pier/1'])
  expect(await reloaded.call('kept')).toEqual(['dock', 0])
  expect(scene.browser.failures).toEqual([])
})
