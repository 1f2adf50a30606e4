import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { addArticles } from '../../../bench/lib/articles.ts'
import { runThrough } from '../../../src/core/backlog.ts'
import { WordIndex } from '../../../src/client/offline/replica/word-index.ts'
import { TextSearch } from '../../../src/core/query/text-search.ts'
import { invalidRange } from '../../../src/core/query/words.ts'
import { names } from '../../core/query/shop.ts'
import { releasedClient } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { untilOnline } from '../connected.ts'
import { NOWHERE, tablet } from './tablet.ts'

const search = { text: 'tea', fields: ['name'] }

test('an index follows the changes during its build and after it', () => {
  const version = (n: number, name = 'tea') => ({
    path: `a/${n}`,
    data: JSON.stringify({ name }),
    created: 1n,
    updated: 0n,
    node: '',
    atMs: 0,
  })
  const index = new WordIndex(
    'a/*',
    search.fields,
    [0, 1, 2, 3, 4].map((n) => version(n)),
  )
  const found = () =>
    [...runThrough(index.words.find(new TextSearch(search, invalidRange))).ranked].flatMap(
      (each) => each?.path ?? [],
    )
  index.building!.next()
  index.replace('a/0', version(0), version(0, 'teapot'))
  index.replace('a/1', version(1), version(1, 'coffee'))
  index.replace('a/2', version(2), undefined)
  index.replace('a/3', version(3), version(3))
  runThrough(index.building!)
  expect(found()).toEqual(['a/3', 'a/4', 'a/0'])
  index.replace('a/1', version(1, 'coffee'), version(1))
  index.replace('a/3', version(3), undefined)
  expect(found()).toEqual(['a/1', 'a/4', 'a/0'])
})

test('a search right after a reload ranks all kept entries', async () => {
  const node = await runningNode()
  await addArticles(node, 3000)
  const options = { search: { ...search, text: '12 tea' }, limit: 3 }
  const { visit, start } = tablet({ keep: ['articles/*'] })
  await (await visit(node)).list('articles/*', { limit: 3 })
  const client = await start()
  const watch = client.watch('articles/*', options)
  expect(names(await client.list('articles/*', options))).toBe('12 120 124')
  await expect.poll(() => names(watch.value)).toBe('12 120 124')
})

test("a search's result never passes for the whole glob, also after a reload and in a tab of 0.9.0", async () => {
  const node = await runningNode()
  for (const name of ['tea', 'coffee', 'cocoa']) await node.state.set(`a/${name}`, { name })
  const { visit, start, directory } = tablet()
  const client = await visit(node)
  await client.get('a/coffee')
  expect((await client.list('a/*', { search })).complete).toBe(true)
  await node.close()
  await untilOnline(client, false)
  const all = await client.list('a/*')
  expect([names(all), all.complete]).toEqual(['coffee tea', false])
  expect((await client.list('a/*', { search: { ...search, text: 'co' } })).complete).toBe(false)

  const restarted = await start()
  const again = await restarted.list('a/*', { search })
  expect([names(again), again.complete]).toEqual(['tea', true])
  expect((await restarted.list('a/*')).complete).toBe(false)
  await restarted.close()
  const old = (await releasedClient('c1dcbf44')).connect(NOWHERE, {
    offline: 'app',
    directory,
    WebSocket,
  })
  onTestFinished(async () => void (await old.close()))
  const seen = await old.list('a/*')
  expect([names(seen), seen.complete]).toEqual(['coffee tea', false])
})
