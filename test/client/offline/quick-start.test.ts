import { expect, test, vi } from 'vitest'
import { toText } from '../../../src/client/offline/storage/text.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { article, browserOn, KEPT, stockedNode } from './catalogue.ts'
import { released, ADA, isEarly, reading, untilGreeted } from './early-answers.ts'
import { loadFrozen } from './frozen.ts'

test('under a row-level permission, a loading tab answers early, and drops revoked entries when it syncs', async () => {
  const browser = browserOn(undefined, ADA)
  const node = await stockedNode(await reading({ where: { left: 9 } }))
  await browser.stockUp(node.url)
  await node.state.patch('articles/1', { left: 0 })
  const { tab, resume } = await browser.loading(node.url)
  await expect.poll(() => tab.sync.state.rights).toBeDefined()
  // The greeting reaches the storage after the sync state, and an answer of the node takes longer than that.
  await fetch(`${node.url}/readyz`, { method: 'HEAD' })
  expect(await isEarly(tab.get('articles/2'))).toBe(true)
  const revoked = tab.watch('articles/1')
  resume()
  await tab.sync.caughtUp()
  expect([revoked.value, await tab.get('articles/1')]).toEqual([null, null])
})

test('a greeting with narrower permissions ends the early answers', async () => {
  const browser = browserOn(undefined, ADA)
  await browser.stockUp((await stockedNode(await reading({}))).url)
  const node = await runningNode(await reading({ paths: ['articles/2'] }))
  await untilGreeted((await browser.loading(node.url)).tab)
})

test('a change of user during the load empties the watches and the refused writes at once', async () => {
  let { token } = ADA
  const browser = browserOn(undefined, { token: () => token })
  const { url } = await stockedNode(await reading({}))
  await browser.stockUp(url)
  const before = browser.open(url)
  await before.set('notes/1', 'private').catch(String)
  await before.close()
  const { tab } = await browser.loading()
  const watch = tab.watch('articles/1')
  const shown = () => [watch.value?.data, tab.sync.state.refused.length]
  await expect.poll(shown).toEqual([article(1), 1])
  token = tokenOf('bob')
  await expect.poll(shown).toEqual([undefined, 0])
})

test('a load that ends after a change of user shows nothing of the last one', async () => {
  const token = vi.fn(() => ADA.token)
  const browser = browserOn(undefined, { token })
  const node = await runningNode(await reading({}))
  await node.state.set('articles/1', 'private')
  await browser.stockUp(node.url)
  const { tab, resume } = await browser.loading()
  const seen: unknown[] = []
  tab.watch('articles/1', (entry) => entry && seen.push(entry.data))
  token.mockClear().mockReturnValue(tokenOf('bob'))
  await expect.poll(() => token).toHaveBeenCalled()
  resume()
  await tab.set('articles/1', 'mine')
  await expect.poll(() => seen).toEqual(['mine'])
})

test('a tab of 0.9.0 erases the stored indexes', async () => {
  const [node, browser] = [await stockedNode(), browserOn()]
  await browser.stockUp(node.url, 'code')
  const old = browser.open(node.url, released)
  await old.sync.caughtUp()
  await old.erase()
  expect(await browser.rows()).toEqual([])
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
  const { tab, resume } = await browser.loading(
    (await runningNode(await reading({ paths: ['notes/*'] }))).url,
  )
  await untilGreeted(tab)
  resume()
  await tab.close()
  expect(await stored()).not.toContain('articles/')
})
