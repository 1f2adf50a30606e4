import { describe, expect, test, vi } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { MAX_PATH_PAGES } from '../../../src/state/feed/by-path.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { numbered } from '../../server/withheld.ts'
import { ask, brief, type Change } from './scene.ts'

/** Enough changes of other paths that a glob is looked up by its own. */
const MANY = 5500

async function write(node: Server, paths: readonly string[], data = '0'): Promise<void> {
  const created = node.store.time()
  const entries = paths.map((path) => ({ path, created, updated: 0n, origin: 'shop', data }))
  await node.store.merge(entries, { peer: 'shop' })
}

/** Asks until it has caught up. */
async function catchUp(node: Server, pattern: string, cursor = '', limit = 1000) {
  const changes: Change[] = []
  let requests = 0
  for (let more = true; more; requests++) {
    const page = await ask(node, `${pattern}?limit=${limit}&after=${cursor}`)
    changes.push(...page.changes)
    cursor = page.cursor
    more = page.more
  }
  return { changes, cursor, requests }
}

test.each([MANY, 4 * MANY])(
  'following a small glob beside %i other entries takes two reads',
  async (count) => {
    const node = await runningNode()
    await write(node, numbered('sales', count))
    await write(node, ['notes/b', 'notes/a'])
    const feed = vi.spyOn(node.store, 'changesAfter')
    const byPath = vi.spyOn(node.store.pages, 'after')
    const { changes, requests } = await catchUp(node, 'notes/*')
    expect(brief(changes)).toEqual(['notes/b=0', 'notes/a=0'])
    expect([requests, feed.mock.calls.length, byPath.mock.calls.length]).toEqual([1, 1, 1])
  },
)

describe.each(['memory', 'SQLite'])('in %s', (store) => {
  const start = () => runningNode(store === 'SQLite' ? { memory: false, data: scratchDir() } : {})

  test('each kind of pattern gets the changes after its cursor once, in their order', async () => {
    const node = await start()
    await write(node, ['a/1/old', 'a/1/gone', 'a/2/edited'])
    const expected = {
      'a/2/edited': ['a/2/edited=2'],
      'a/1/*': ['a/1/gone deleted', 'a/1/early=1'],
      'a/*/edited': ['a/2/edited=2'],
      'a/**': ['a/1/gone deleted', 'a/3=1', 'a/2/edited=2', 'a/1/early=1'],
    }
    const cursors = new Map<string, string>()
    for (const pattern of Object.keys(expected))
      cursors.set(pattern, (await catchUp(node, pattern)).cursor)
    await node.state.set('a/2/edited', 1)
    await node.state.delete('a/1/gone')
    await write(node, numbered('sales', MANY))
    await node.state.set('a/3', 1)
    await node.state.set('a/2/edited', 2)
    await node.state.set('a/1/early', 1)
    for (const [pattern, changes] of Object.entries(expected)) {
      const found = await catchUp(node, pattern, cursors.get(pattern))
      expect(brief(found.changes), pattern).toEqual(changes)
      expect((await catchUp(node, pattern, found.cursor)).changes).toEqual([])
    }
  })

  test('a glob of several pages comes whole and in order, also in small answers', async () => {
    const node = await start()
    const notes = numbered('notes', 6).reverse()
    await write(node, numbered('sales', MANY))
    await write(node, notes, JSON.stringify('x'.repeat(100_000)))
    for (const limit of [1000, 2]) {
      const { changes } = await catchUp(node, 'notes/*', '', limit)
      expect(changes.map(({ path }) => path)).toEqual(notes)
    }
  })
})

test('a write during the lookup comes after the changes before it', async () => {
  const node = await runningNode()
  await write(node, numbered('sales', MANY))
  await write(node, ['notes/a', 'notes/b'])
  const after = node.store.pages.after.bind(node.store.pages)
  vi.spyOn(node.store.pages, 'after').mockImplementationOnce(async (...asked) => {
    await node.state.set('notes/a', 1)
    const page = await after(...asked)
    await node.state.set('notes/c', 1)
    return page
  })
  const { changes } = await catchUp(node, 'notes/*')
  expect(brief(changes)).toEqual(['notes/b=0', 'notes/a=1', 'notes/c=1'])
})

test('a large glob comes from the feed, after one bounded lookup', async () => {
  const node = await runningNode()
  await write(node, numbered('sales', 2 * MANY))
  const notes = numbered('notes', MANY).reverse()
  await write(node, notes)
  const byPath = vi.spyOn(node.store.pages, 'after')
  const { changes } = await catchUp(node, 'notes/*')
  expect(changes.map(({ path }) => path)).toEqual(notes)
  expect(byPath).toHaveBeenCalledTimes(MAX_PATH_PAGES)
})
