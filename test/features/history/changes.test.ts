import { expect, test, vi } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { skerryError } from '../../../src/core/errors.ts'
import { EVERYONE } from '../../../src/server/access/access.ts'
import { ran } from '../../cli/scripted.ts'
import { Caller, tokenFileOf } from '../../rules/caller.ts'
import { failure, runningNode } from '../../server/running.ts'
import { numbered } from '../../server/withheld.ts'

interface Page {
  readonly changes: { path: string; data: unknown; members?: object[]; keptAt?: number }[]
  readonly next?: number
}

async function changes(node: Server, query = ''): Promise<Page> {
  return JSON.parse(await new Caller(node, 'ada').ask('GET', `/_skerry/changes?${query}`)) as Page
}

const entry = (path: string, updated: bigint, more: object = {}) => ({
  ...{ path, created: 1n, updated, origin: 'shop', data: `${updated}`, ...more },
})

test('changes are filtered by path, node, user and start time, to the nanosecond', async () => {
  const node = await runningNode({ history: { '**': 5 } })
  for (const one of [
    entry('a/1', 10n, { by: 'ada' }),
    entry('a/1', 20n, { origin: 'tab', via: 'depot' }),
    entry('b', 30n, { by: 'bob' }),
  ])
    await node.store.merge([one], { peer: 'shop' })
  for (const [query, found] of [
    ['', [20, 10, 30]],
    ['key=a/*', [20, 10]],
    ['since=20', [20, 30]],
    ['since=21', [30]],
    ['origin=shop', [10, 30]],
    ['origin=depot', [20]],
    ['origin=shop&by=bob', [30]],
    ['after=2', [30]],
  ] as const)
    expect(
      (await changes(node, query)).changes.map(({ data }) => data),
      query,
    ).toEqual(found)
  const kept = (await changes(node)).changes.map(({ keptAt }) => typeof keptAt)
  expect(kept).toEqual(['undefined', 'number', 'undefined'])
})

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

test('changes leave out what the caller may not read, and what a static node does not serve', async () => {
  const permissions = [{ verbs: ['admin'] }, { verbs: ['read'], paths: ['a', 'b'] }]
  const node = await runningNode({
    tokenFile: await tokenFileOf({ ada: permissions }),
    static: true,
    open: ['a', 'c'],
  })
  await node.store.merge(
    ['a', 'b', 'c'].map((path) => entry(path, 2n)),
    { peer: 'shop' },
  )
  expect((await changes(node)).changes).toMatchObject([{ path: 'a' }])
})

test.each([
  ['key=a//b', 'PATH_INVALID'],
  ['key=a&key=b', 'RANGE_INVALID'],
  ['by=ada&by=bob', 'RANGE_INVALID'],
  ['origin=a&origin=b', 'RANGE_INVALID'],
])('changes with %s are refused', async (query, code) => {
  const answer = await fetch(`${(await runningNode()).url}/_skerry/changes?${query}`)
  expect(await failure(answer)).toEqual({ status: 400, code: `SKERRY_${code}` })
})

const version = { path: 'a', version: 'v', kind: 'current', created: 1e9, updated: 2e9, data: 1 }
const at = (seconds: number) => `1970-01-01T00:00:0${seconds}.000Z`

test('history shows under a version the fields that changed in it, and names without control characters', async () => {
  const field = (name: string) => ({
    name,
    change: 'set',
    updated: 3e9,
    origin: 'shop',
    by: 'a\u001bb',
  })
  const versions = [
    { ...version, members: [field('x'), field('y')], data: 'x'.repeat(58) },
    {
      ...version,
      members: [field('x')],
      data: 'x'.repeat(59),
      by: 'ada',
      origin: 'tab',
      via: 'shop',
    },
  ]
  expect((await ran('history a', { versions })).lines.slice(1)).toEqual([
    `v | current | ${at(2)} | - | "${'x'.repeat(58)}"`,
    `| set | ${at(3)} | a\\u001bb at shop | "y"`,
    `v | current | ${at(2)} | ada at shop | "${'x'.repeat(58)}…`,
    `| set | ${at(3)} | a\\u001bb at shop | "x"`,
  ])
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

test.each([
  ['2m', 120_000],
  ['2h', 7_200_000],
  ['2d', 172_800_000],
  ['2w', 1_209_600_000],
  ['9999w', Infinity],
])('history --since %s goes back %d ms, and no further than 1970', async (since, ms) => {
  const earliest = Math.max(0, Date.now() - ms)
  const { asked } = await ran(`history --since ${since}`, { changes: [] })
  const sinceMs = Number(BigInt(asked[0]!.split('since=')[1]!) / 1_000_000n)
  expect([sinceMs >= earliest, sinceMs <= Math.max(0, Date.now() - ms)]).toEqual([true, true])
})

test('changes fail if the history of a path cannot be read, and leave nothing out silently', async () => {
  const node = await runningNode()
  await node.state.set('a', 1)
  vi.spyOn(node.state.text, 'history').mockRejectedValue(skerryError('STORE_BUSY'))
  expect(await changes(node)).toMatchObject({ code: 'SKERRY_STORE_BUSY' })
})

test('a merged entry is listed as a change of each writer of its fields', async () => {
  const node = await runningNode({ id: 'shop', merge: ['a'] })
  await node.state.set('a', { n: 0, m: 0 })
  for (const [name, data] of [
    ['ada', '{"n":1}'],
    ['bob', '{"m":1}'],
  ] as const) {
    const by = { ...EVERYONE, name, authenticated: true }
    await node.state.text.perform({ op: 'patch', form: 'merge', path: 'a', data, by })
  }
  const { changes: found } = await changes(node, 'by=ada')
  expect(found).toMatchObject([{ path: 'a', data: { n: 1, m: 1 } }])
  expect(found[0]!.members).toContainEqual(
    expect.objectContaining({ name: 'n', by: 'ada', updated: expect.any(Number) as number }),
  )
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

test('changes are refused while a delete by glob can not be finished', async () => {
  const node = await runningNode()
  vi.spyOn(node.store, 'settleDeletes').mockResolvedValueOnce(false)
  expect(await failure(await fetch(`${node.url}/_skerry/changes`))).toMatchObject({
    code: 'SKERRY_WRITE_FAILED',
  })
})
