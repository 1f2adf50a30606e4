import { expect, test, vi } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import { TimeSlice } from '../../src/core/time-slice.ts'
import { firstKeys, type KeyRange } from '../../src/state/reads/keys.ts'
import type { Range } from '../../src/state/reads/range.ts'
import { Selection } from '../../src/state/reads/selection.ts'
import { newestFirst, Timeline } from '../../src/state/reads/timeline.ts'
import type { Filter } from '../../src/state/rules/filters.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { outcomeOf, pathsOf, scene } from './scene.ts'

const entryOf = (path: string, created: number, data = '1'): Entry => {
  return { path, created: BigInt(created), updated: 0n, origin: 'a', data }
}

test.each<[KeyRange, string]>([
  [{}, 'abcdefg'],
  [{ limit: 2 }, 'ab'],
  [{ limit: 3, after: 'b' }, 'cde'],
  [{ limit: 2, accepts: (path) => path !== 'a' }, 'bc'],
])('of paths in any order, the range %j has %s', async (range, expected) => {
  for (const order of ['gfedcba', 'agfebdc', 'adgbcef']) {
    const found = await firstKeys((visit) => [...order].forEach((path) => visit(path)), range)
    expect(found.join('')).toBe(expected)
  }
})

test('paths are listed only for a valid glob', async () => {
  const { state } = await scene()
  expect(await outcomeOf(() => state.keys('a//*'))).toBe('PATH_INVALID')
})

/** Five entries, of which b, c and d were created at one time. */
async function tied(filter: Filter = {}) {
  const made = await scene({ filters: { 'x/*': filter } })
  for (const [at, name] of [...'abcde'].entries()) {
    await made.take(`x/${name}`, [1n, 5n, 5n, 5n, 9n][at]!, `{"n":${at}}`)
  }
  return made
}

test.each<[Range, string, string]>([
  [{ limit: 2 }, 'eb', 'index'],
  [{ limit: 2, order: 'asc' }, 'ab', 'index'],
  [{ limit: 9, after: entryOf('x/b', 5) }, 'cda', 'index'],
  [{ limit: 9, after: entryOf('x/c', 5), order: 'asc' }, 'de', 'index'],
  [{ limit: 9, after: entryOf('x/e', 9), to: 1n }, 'a', 'index'],
  [{ limit: 9, from: 5n, to: 5n }, 'bcd', 'index'],
  [{ limit: 9, from: -7n, to: 2n ** 64n }, 'ebcda', 'index'],
  [{ limit: 2, where: { n: { lt: 2 } } }, 'ba', 'scan'],
  [{ limit: 10_000 }, 'ebcda', 'index'],
  [{ limit: 10_001 }, 'ebcda', 'scan'],
])('by time of creation, the range %o has %s, by %s', async (range, names, source) => {
  const list = await (await tied()).state.list('x/*', range)
  expect([list.map(({ path }) => path.at(-1)).join(''), list.source]).toEqual([names, source])
})

test('a page by time of creation reads no further than its end', async () => {
  const read = vi.fn<NonNullable<Filter['read']>>((_, entry) => entry)
  const { state } = await tied({ read })
  for (const [order, after] of [
    ['desc', entryOf('x/a', 1)],
    ['asc', entryOf('x/e', 9)],
  ] as const) {
    expect(await state.page('x/*', { limit: 1, order, after })).toEqual({
      entries: [],
      hasMore: false,
    })
    expect(read.mock.calls.splice(0)).toHaveLength(1)
  }
  expect((await state.page('x/*', { limit: 1 })).hasMore).toBe(true)
  expect(read).toHaveBeenCalledTimes(2)
})

test('a count can be limited to a range of creation times', async () => {
  const { values } = await tied()
  const counted = await values.count('x/*', { from: 2n, to: 8n, sum: 'n' })
  expect(counted).toEqual({ count: 3, sum: 6, source: 'index' })
})

test.each<[Range, number]>([
  [{ from: 9n }, 1],
  [{ to: 5n, orderBy: 'n' }, 4],
  [{ where: { $created: { gte: 2, lt: 8 } } }, 3],
  [{ where: { $created: { in: [5, 9] }, n: { gt: 0 } } }, 4],
  [{ where: { $created: { gt: 9.5 } } }, 0],
  [{ where: { $created: { lt: 2 } }, from: 5n }, 0],
])('lists and counts of the period %o read only its %d entries', async (range, count) => {
  const read = vi.fn<NonNullable<Filter['read']>>((_, entry) => entry)
  const { state } = await tied({ read })
  for (const glob of ['x/*', '*/*']) {
    expect(await state.list(glob, range)).toHaveLength(count)
    expect((await state.count(glob, range)).count).toBe(count)
    expect(read.mock.calls.splice(0)).toHaveLength(2 * count)
  }
})

test('pages across folders come from the creation index, in the order of a scan', async () => {
  const { state, take } = await scene()
  for (let n = 0; n < 60; n++)
    await take(`s/${'abä'[n % 3]}/${n % 4 ? 'x' : 'y'}/${n}`, BigInt(1 + ((n * 7) % 20)))
  for (const order of ['asc', 'desc'] as const) {
    const [all, paged] = [await state.list('s/*/x/*', { order }), [] as Entry[]]
    for (let hasMore = true; hasMore;) {
      const page = await state.list('s/*/x/*', { order, limit: 7, after: paged.at(-1) })
      expect(page.source).toBe('index')
      paged.push(...page)
      hasMore = page.length === 7
    }
    expect([all.source, all.length, pathsOf(paged)]).toEqual(['scan', 45, pathsOf(all)])
  }
})

test('a glob with very many folders is scanned', async () => {
  const { state, store } = await scene()
  const paths = Array.from({ length: 2001 }, (_, n) => `s/${n}/sale`)
  await store.write(paths.map((path) => ({ path, decide: () => '1' })))
  const found = await state.list('s/*/*', { limit: 1 })
  expect([pathsOf(found), found.source]).toEqual([['s/2000/sale'], 'scan'])
})

test('a cursor is corrected only from an entry of its glob that still has its value', async () => {
  const { state, values, take } = await scene()
  const BIG = 2n ** 54n
  for (const path of ['a/1', 'b/1']) await take(path, 1n, `{"n":${BIG + 2n}}`)
  await take('a/2', 1n, `{"n":${BIG + 1n}}`)
  await take('a/3', 1n, `{"n":${2n * BIG}}`)
  const page = async (path: string) => {
    const after = { path, created: 1n, data: { n: Number(BIG) } }
    return pathsOf(await values.list('a/*', { orderBy: 'n', after })).join()
  }
  expect(await page('a/1')).toBe('a/3')
  for (const path of ['b/1', 'a/3', 'a/none', 'a/*']) expect(await page(path)).toBe('a/2,a/1,a/3')
  const after = { path: 'a/1', created: 1n, data: '{' }
  expect(await outcomeOf(() => state.list('a/*', { orderBy: 'n', after }))).toBe('JSON_INVALID')
})

test('a list too large for memory comes in pieces, without entries that have left it meanwhile', async () => {
  const read: Filter['read'] = (path, entry) => (entry.data === 'hidden' ? undefined : entry)
  const { store, state, fill } = await scene({ filters: { 'a/3': { read } } })
  await fill(604)
  const long = `{"n":0,"text":"${'x'.repeat(1024 * 1024)}"}`
  await store.write(
    [...'abcdefghijklmnopq'].map((name) => ({ path: `a/${name}`, decide: () => long })),
  )
  const { entries, last } = await state.pageInPieces('a/*', { where: { n: { gte: 0 } } })
  for (const path of ['a/0', 'a/1']) await state.delete(path)
  await state.set('a/1', '{"n":1}')
  await state.set('a/2', '{"n":-1}')
  await state.set('a/3', '"hidden"')
  const sizes: number[] = []
  for await (const piece of entries as AsyncGenerator<Entry[]>) sizes.push(piece.length)
  expect([sizes, last]).toEqual([[...Array<number>(17).fill(1), 500, 100], undefined])
})

test('a selection keeps its entries in memory if the selected ones fit, and marks where the next page begins', () => {
  const selection = new Selection(newestFirst, 2, 500)
  const entries = [1, 2, 3, 4, 0].map((created) => entryOf(`p${created}`, created))
  for (const entry of entries.slice(0, 2)) selection.add(entry, entry)
  expect(selection.last).toBeUndefined()
  for (const entry of entries.slice(2)) selection.add(entry, entry)
  expect([selection.entries(), selection.last]).toEqual([[entries[3], entries[2]], entries[2]])
})

test.each([0, 1024, 5000])('%d entries that are sorted in turns are in order', async (length) => {
  for (const stride of [1, -1, 7919]) {
    const env = new HurriedEnv()
    const entries = Array.from({ length }, (_, n) => entryOf(`p${n}`, (n * stride) % 6000))
    const timeline = await Timeline.inTurns(entries, new TimeSlice(env))
    expect(pathsOf(timeline.slice()).join()).toBe(pathsOf(entries.toSorted(newestFirst)).join())
    expect(entries.every((entry) => timeline.get(entry.path) === entry)).toBe(true)
    expect(env.pauses).toBeGreaterThanOrEqual(Math.ceil(length / 1024))
  }
})

test.each(['a/*', 'b/*'])('a sorted list forgets the entries of %s', (glob) => {
  const entries = ['a/1', 'a/2', 'b/1'].map((path) => entryOf(path, 1))
  const timeline = new Timeline(entries)
  const dropped = timeline.drop(glob)
  const kept = entries.filter(({ path }) => path[0] !== glob[0])
  expect([timeline.slice(), dropped.length]).toEqual([kept, 3 - kept.length])
  expect(entries.flatMap(({ path }) => timeline.get(path) ?? [])).toEqual(kept)
})

test('a history comes in pages of 100, with the current version on the first only', async () => {
  const { values } = await scene({ versions: 200 })
  for (let n = 0; n <= 102; n++) await values.set('a', n)
  const first = await values.history('a')
  expect(first.versions).toHaveLength(101)
  const second = await values.history('a', { before: first.next!, limit: 1000 })
  expect(second).toEqual({
    versions: [1, 0].map((data) => expect.objectContaining({ data, kind: 'superseded' }) as object),
  })
  expect((await values.history('a', { before: 0, limit: 1 })).versions).toEqual([])
  expect(await outcomeOf(() => values.history('a', { limit: 1.5 }))).toBe('RANGE_INVALID')
})

test('a version is restored from any page of its history, under the conditions of a write', async () => {
  const { values } = await scene({ versions: 9 })
  const { version } = await values.set('a', 'first')
  for (const digit of '123') await values.set('a', digit.repeat(200_000))
  const refused = () => values.restore('a', version, { ifMatch: version })
  expect(await outcomeOf(refused)).toBe('PRECONDITION_FAILED')
  expect((await values.restore('a', version)).data).toBe('first')
})

test('a history is cleared once the features have dropped their copies too', async () => {
  const { state, values } = await scene({ versions: 9 })
  for (const path of ['a/1', 'a/1', 'a/2']) await values.set(path, 1)
  const cleared: string[] = []
  state.parts.history.onClear(async (pattern) => {
    await new Promise(setImmediate)
    cleared.push(pattern)
  })
  expect([await values.clearHistory('a/*'), [...cleared]]).toEqual([1, ['a/*']])
  expect(await outcomeOf(() => values.clearHistory('a//b'))).toBe('PATH_INVALID')
})

test('a version lists its times, its author and the last change of each field', async () => {
  const { state, values } = await scene({ versions: 9, merge: ['a'] })
  const by = { name: 'ada', authenticated: true, may: () => true }
  const { created } = await values.set('a', { n: 1 })
  const client = 'c'.repeat(32)
  const stamp = created + 5n
  await state.deliver(client, [{ kind: 'add', path: 'a', data: '{"n":1}', stamp, by }])
  const { version } = (await values.get('a'))!
  const origin = expect.stringMatching(/^client\.[0-9a-f]{8}$/) as string
  const author = { by: 'ada', via: 'own', origin, updated: stamp }
  const [current, first] = (await values.history('a')).versions
  expect(current).toEqual({
    ...{ path: 'a', version, kind: 'current', created, deleted: false, data: { n: 2 }, ...author },
    members: [{ name: 'n', change: 'added', ...author }],
  })
  expect(first).toMatchObject({ origin: 'own', keptAt: expect.any(BigInt) as bigint })
  expect(first).not.toHaveProperty('members')
  await values.delete('a')
  expect((await values.history('a')).versions[0]).toMatchObject({ deleted: true, data: null })
})

test('a read is answered at once, unless the store must catch up, and filtered either way', async () => {
  const { state, store, fill } = await scene({ filters: { 'a/*': { read: () => ({ data: 7 }) } } })
  await fill(1)
  expect(state.read('a/0')).toMatchObject({ data: '7' })
  expect(await state.listInPieces('a/*', { limit: 1 })).toMatchObject([{ data: '7' }])
  Object.assign(store, { catchUp: () => Promise.resolve() })
  await expect(state.read('a/0')).resolves.toMatchObject({ data: '7' })
})

test('reads wait while the disk is opened anew', async () => {
  const { state, store, fill, pass } = await scene()
  await fill(1)
  let end!: () => void
  const reopening = vi.spyOn(store.disk, 'reopening', 'get')
  reopening.mockReturnValue(new Promise((resolve) => (end = resolve)))
  const answered = vi.fn()
  const reads = [state.get('a/0'), state.list('a/*', { limit: 1 })].map((read) =>
    read.then(answered),
  )
  await pass()
  expect(answered).not.toHaveBeenCalled()
  reopening.mockRestore()
  end()
  await Promise.all(reads)
})

test('a scan holds back only the entries that a readList filter compares', async () => {
  const filters = { 'top/*': { readList: <T>(_path: string, all: T[]) => all.slice(0, 1) } }
  const { state, store } = await scene({ filters })
  for (const path of ['a/1', 'top/1', 'top/2', 'z/1']) await state.set(path, '1')
  const seen: string[] = []
  const visit = store.visit.bind(store)
  vi.spyOn(store, 'visit').mockImplementation((...all) =>
    visit(...all).finally(() => seen.push('all are read')),
  )
  await state.parts.search.scan('**', ({ path }) => seen.push(path))
  expect(seen).toEqual(['a/1', 'z/1', 'all are read', 'top/2'])
})

test('a readList filter concerns only the globs that it overlaps', async () => {
  const filters = {
    'top/*': { readList: () => [] },
    '*/*': { read: <T>(_path: string, entry: T) => entry },
  }
  const { state } = await scene({ filters })
  const comparing = ['top/1', 'top/*', '*/1', '**', 'users/*'].filter(
    (pattern) => state.parts.rules.reader(pattern)!.comparesEntries,
  )
  expect(comparing).toEqual(['top/1', 'top/*', '*/1', '**'])
})

test('a list too large for memory is streamed, also if a `readList` filter decides on a part of it', async () => {
  const readList: Filter['readList'] = (_, entries) =>
    entries.slice(1).map((entry) => ({ ...entry, data: entries.length }))
  const { state } = await scene({ filters: { 'ranked/*': { readList } } })
  for (const path of ['ranked/a', 'ranked/b', 'ranked/c']) await state.set(path, '0')
  for (const path of ['box/a', 'box/b', 'box/c'])
    await state.set(path, `"${'x'.repeat(9_000_000)}"`)
  const pieces = await state.listInPieces('*/*')
  expect(Array.isArray(pieces)).toBe(false)
  const found: string[] = []
  for await (const piece of pieces)
    found.push(...[piece].flat().map(({ path, data }) => `${path} ${data![0]}`))
  expect(found).toEqual(['box/c "', 'box/b "', 'box/a "', 'ranked/b 3', 'ranked/a 3'])
})
