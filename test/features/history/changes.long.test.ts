import { expect, test, vi } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { ran } from '../../cli/scripted.ts'
import { runningNode } from '../../server/running.ts'
import { numbered } from '../../server/withheld.ts'
import { type Page, changes, entry, version } from './changes-scene.ts'

test('changes come in pages of 1,000 paths, and the last page has no successor', async () => {
  const node = await runningNode()
  await node.store.merge(
    numbered('a', 1001).map((path) => entry(path, 2n)),
    { peer: 'shop' },
  )
  expect(await changes(node, 'origin=depot')).toEqual({ changes: [], next: 1000 })
  expect(await changes(node, 'after=1000')).toEqual({ changes: [expect.anything()] })
})

/** Follows `next` to the end. Resolves to the paths, and to the number of requests. */
async function allChanges(node: Server, query: string) {
  const paths: string[] = []
  let requests = 0
  for (let after: number | undefined = 0; after !== undefined; requests++) {
    const page = await changes(node, `${query}&after=${after}`)
    paths.push(...page.changes.map(({ path }) => path))
    after = page.next
  }
  return { paths, requests }
}

async function mergeAt(node: Server, paths: readonly string[], time: bigint): Promise<void> {
  await node.store.merge(
    paths.map((path) => entry(path, time)),
    { peer: 'shop' },
  )
}

test.each([10, 3000])('the changes of a glob read none of %i other entries', async (count) => {
  const node = await runningNode()
  await mergeAt(node, [...numbered('sales', count), 'notes/old'], 2n)
  await mergeAt(node, ['notes/b', 'notes/a'], 5n)
  await node.store.merge([entry('notes/gone', 6n, { created: 0n, data: null })], { peer: 'shop' })
  const feed = vi.spyOn(node.store, 'changesAfter')
  const pages = vi.spyOn(node.store.pages, 'after')
  expect(await allChanges(node, 'key=notes/*&since=5')).toEqual({
    paths: ['notes/b', 'notes/a', 'notes/gone'],
    requests: 1,
  })
  expect([feed.mock.calls.length, pages.mock.calls.length]).toEqual([0, 1])
})

test('the changes of a glob with more than a page come once each, in the order of the feed', async () => {
  const node = await runningNode()
  const notes = numbered('notes', 1200).reverse()
  await mergeAt(node, numbered('sales', 2000), 2n)
  await mergeAt(node, notes, 5n)
  expect(await allChanges(node, 'key=notes/*')).toEqual({ paths: notes, requests: 2 })
})

test('a write during the search of a glob comes on the next page', async () => {
  const node = await runningNode()
  await mergeAt(node, ['notes/a', 'notes/b'], 2n)
  const after = node.store.pages.after.bind(node.store.pages)
  vi.spyOn(node.store.pages, 'after').mockImplementationOnce(async (...asked) => {
    await mergeAt(node, ['notes/a'], 3n)
    return after(...asked)
  })
  expect(await allChanges(node, 'key=notes/*')).toEqual({
    paths: ['notes/b', 'notes/a'],
    requests: 2,
  })
})

test('the changes of a glob that is too large to search come from the feed', async () => {
  const node = await runningNode()
  await mergeAt(node, ['notes/a'], 2n)
  const endless = vi
    .spyOn(node.store.pages, 'after')
    .mockResolvedValue({ placed: [], mark: 'more' })
  expect(await allChanges(node, 'key=notes/*')).toEqual({ paths: ['notes/a'], requests: 1 })
  expect(endless).toHaveBeenCalledTimes(100)
})

test('a page of changes ends after the path whose history fills it, and the next goes on there', async () => {
  const node = await runningNode({ history: { '**': 1 } })
  const paths = numbered('a', 5)
  for (const data of [`"${'x'.repeat(600_000)}"`, '1']) {
    for (const path of paths) await node.state.text.set(path, data)
  }
  const pages: string[][] = []
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = await changes(node, `after=${after}`)
    pages.push(page.changes.map(({ path }) => path))
    after = page.next
  }
  expect(pages.map(({ length }) => length)).toEqual([4, 4, 2])
  expect(pages.flat()).toEqual(paths.flatMap((path) => [path, path]))
})

test('history --limit counts over pages, and asks for no page beyond it', async () => {
  const page = { changes: [version, version], next: 7 }
  const { asked, lines, stderr } = await ran('history a/* --by ada --limit 3', page)
  const first = 'GET /_skerry/changes?key=a/*&by=ada'
  expect([asked, lines.length, stderr]).toEqual([[first, `${first}&after=7`], 3, ''])
  expect(await ran('history --by ada --json', { changes: [] })).toMatchObject({
    lines: ['{"changes":[]}'],
    stderr: '',
  })
})

test('a page of long versions is streamed, and is whole', async () => {
  const node = await runningNode({ history: { '**': 5 } })
  const values = [1, 2, 'x😀'.repeat(1_500_000)]
  for (const [at, value] of values.entries()) await node.state.set(`a/${at}`, value)
  const answer = await fetch(`${node.url}/_skerry/changes`, {
    headers: { 'accept-encoding': 'identity' },
  })
  expect(answer.headers.get('transfer-encoding')).toBe('chunked')
  const page = (await answer.json()) as Page
  expect(page.changes.map(({ data }, at) => data === values[at])).toEqual([true, true, true])
})

test('changes include a large delete by glob whose tombstones are still being written', async () => {
  const node = await runningNode()
  const entries = Array.from({ length: 6000 }, (_, n) => entry(`a/${n}`, 10n))
  await node.store.merge(entries, { peer: 'shop' })
  const { seq } = node.store
  await node.state.delete('a/*')
  const paths = new Set<string>()
  for (let after: number | undefined = seq; after !== undefined;) {
    const page: Page = (await node.app.inject(`/_skerry/changes?key=a/999&after=${after}`)).json()
    for (const { path } of page.changes) paths.add(path)
    after = page.next
  }
  expect([...paths]).toEqual(['a/999'])
})
