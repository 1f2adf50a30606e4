import { expect, test, vi } from 'vitest'
import type { ClientError } from '../../../src/client.ts'
import type { FileRow } from '../../../src/client/offline/storage/schema.ts'
import { toText } from '../../../src/client/offline/storage/text.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { photo, tokenOf } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { ADA, article, browserOn, FEW_BLOCKS, KEPT, reading, stockedNode } from './catalogue.ts'
import { loadFrozen } from './frozen.ts'

test('under a row-level permission, a start reads few blocks, and drops revoked entries when it syncs', async () => {
  const browser = browserOn(undefined, ADA)
  const node = await stockedNode(await reading({ paths: [KEPT, 'notes/*'], where: { left: 9 } }))
  await node.state.set('notes/1', { left: 9 })
  await browser.stockUp(node.url)
  const reader = browser.open(node.url)
  await reader.get('notes/1')
  await reader.close()
  for (const path of ['articles/1', 'notes/1']) await node.state.patch(path, { left: 0 })
  const { tab, blocks } = browser.observed(node.url)
  await tab.sync.caughtUp()
  expect(blocks.count).toBeLessThan(FEW_BLOCKS)
  expect(await tab.get('articles/1')).toBeNull()
  await tab.close()
  expect(toText(await browser.rows())).not.toMatch(/(articles|notes)\/1\\"/)
})

test('after a greeting with narrower permissions, no read finds a forbidden entry', async () => {
  const browser = browserOn(undefined, ADA)
  await browser.stockUp((await stockedNode(await reading({}))).url)
  const node = await runningNode(await reading({ paths: ['articles/2'] }))
  const { tab, blocks } = browser.observed(node.url)
  expect(await tab.get('articles/1')).toMatchObject({ data: article(1) })
  await blocks.stall()
  const read = tab.get('articles/1').catch(({ code }: ClientError) => code)
  const watch = tab.watch('articles/1')
  await turnEnd()
  expect(watch.value).toBeUndefined()
  blocks.resume()
  expect(await read).toBe('SKERRY_FORBIDDEN')
})

test('narrower permissions remove the entries from the disk even if their load fails', async () => {
  const browser = browserOn(undefined, ADA)
  await browser.stockUp((await stockedNode(await reading({}))).url)
  const node = await runningNode(await reading({ paths: ['articles/2'] }))
  const { tab, blocks } = browser.observed(node.url)
  blocks.error = new Error('the disk is busy')
  await tab.sync.caughtUp()
  await tab.close()
  expect(toText(await browser.rows())).not.toContain('articles/1')
})

test("watches show the device's entries even if the node refuses the token before they are loaded", async () => {
  const browser = browserOn(undefined, ADA)
  await browser.stockUp((await stockedNode(await reading({}))).url)
  const restored = await runningNode({
    tokenFile: await tokenFileOf({ bob: [{ verbs: ['read'] }] }),
  })
  const { tab, blocks } = browser.observed(restored.url)
  void blocks.stall()
  const next = vi.fn()
  const watches = [tab.watch('articles/1', next), tab.watchCount(KEPT), tab.watch('notes/1')]
  await expect.poll(() => tab.sync.state.lastError?.status).toBe(401)
  blocks.resume()
  await expect
    .poll(() => watches.map(({ failure }) => failure?.status))
    .toEqual([undefined, undefined, 401])
  expect(next.mock.lastCall?.[0]).toMatchObject({ data: article(1) })
})

test('a change of user during a load empties the watches and the refused writes at once', async () => {
  let { token } = ADA
  const browser = browserOn(undefined, { token: () => token })
  const { url } = await stockedNode(await reading({}))
  await browser.stockUp(url)
  const before = browser.open(url)
  await before.set('notes/1', 'private').catch(String)
  await before.close()
  const { tab, blocks } = browser.observed()
  const watch = tab.watch('articles/1')
  const shown = () => [watch.value?.data, tab.sync.state.refused.length]
  await expect.poll(shown).toEqual([article(1), 1])
  const stalled = blocks.stall()
  tab.count(KEPT).catch(String)
  await stalled
  token = tokenOf('bob')
  await expect.poll(shown).toEqual([undefined, 0])
})

test('a load that ends after a change of user shows nothing of the last one', async () => {
  const token = vi.fn(() => ADA.token)
  const browser = browserOn(undefined, { token })
  const node = await runningNode(await reading({}))
  await node.state.set('articles/1', 'private')
  await browser.stockUp(node.url)
  const { tab, blocks } = browser.observed()
  const seen: unknown[] = []
  tab.watch('articles/1', (entry) => entry && seen.push(entry.data))
  await blocks.stall()
  token.mockClear().mockReturnValue(tokenOf('bob'))
  await expect.poll(() => token).toHaveBeenCalled()
  blocks.resume()
  await tab.set('articles/1', 'mine')
  await expect.poll(() => seen).toEqual(['mine'])
})

test('a tab of 0.9.0 erases the stored indexes', async () => {
  const [node, browser] = [await stockedNode(), browserOn()]
  await browser.stockUp(node.url, 'code')
  const old = browser.open(node.url, await releasedClient('c1dcbf44'))
  await old.sync.caughtUp()
  await old.erase()
  expect(await browser.rows()).toEqual([])
})

test('an entry that a tab of 0.9.0 has saved is listed offline, also after a later save', async () => {
  const node = await stockedNode()
  const browser = browserOn(undefined, { keep: [KEPT, 'notes/*'] })
  await browser.stockUp(node.url)
  await node.state.set('notes/1', 1)
  const old = browser.open(node.url, await releasedClient('c1dcbf44'))
  await old.sync.caughtUp()
  await old.close()
  await node.state.patch('articles/1', { left: 8 })
  await browser.stockUp(node.url)
  expect(await browser.open().list('notes/*')).toMatchObject([{ path: 'notes/1' }])
})

test.each(['26987e77', 'f2f22282'])(
  'stored indexes that a tab of %s has outdated give no answer, and go at the next start',
  async (commit) => {
    const browser = browserOn(undefined, { offline: 'app' })
    const isStored = async () => (await browser.rows()).some((row) => /\bc5\b/.test(toText(row)))
    await loadFrozen(commit, 'stale index', async () => browser.engine)
    expect(await isStored()).toBe(true)
    const tab = browser.open()
    const found = await Promise.all(
      ['c5', 'c3', 'moved'].map((code) => tab.list(KEPT, { where: { code } })),
    )
    expect(found.map(({ length }) => length)).toEqual([0, 0, 1])
    await tab.count(KEPT)
    expect(await isStored()).toBe(false)
  },
)

test('the stored indexes keep no value of an entry that is deleted, changed or forbidden', async () => {
  const [node, browser] = [await stockedNode(await reading({})), browserOn(undefined, ADA)]
  const stored = async () =>
    (await browser.rows()).map((row) => ('tuples' in row ? row.tuples : '')).join()
  await browser.stockUp(node.url, 'code')
  expect(await stored()).toMatch(/"c0".*"c5"/)
  await node.state.delete('articles/0')
  await node.state.set('articles/5', { code: 'new' })
  await browser.stockUp(node.url, 'code')
  expect((await stored()).match(/"(c0|c5|new)",/g)).toEqual(['"new",', '"new",'])
  const narrow = await runningNode(await reading({ paths: ['notes/*'] }))
  const { tab, blocks } = browser.observed(narrow.url)
  await blocks.stall()
  const closing = tab.close()
  blocks.resume()
  await closing
  expect(await stored()).not.toContain('articles/')
})

test('an old file that this device has put stays while a kept entry on the disk refers to it', async () => {
  const node = await stockedNode()
  const browser = browserOn()
  const { engine } = browser
  const listFiles = async () => {
    const rows = await engine.read(['record'], ({ record }) => record.all())
    return rows.filter((row) => 'file' in Object(row)) as FileRow[]
  }
  const first = browser.open(node.url)
  await first.set('articles/1', { photo: await first.files.put(photo(100).blob) })
  await first.sync.caughtUp()
  await expect.poll(() => first.sync.state.files.unsent).toBe(0)
  await first.close()
  const [row] = await listFiles()
  await engine.change(['record'], async ({ record }) => record.put({ ...row, atMs: 1 }))
  const tab = browser.open(node.url)
  await tab.sync.caughtUp()
  await expect.poll(() => tab.sync.state.files.missing).toBe(0)
  // A file that was removed and fetched again has a new id.
  expect(await listFiles()).toMatchObject([{ id: row!.id }])
})
