import { expect, onTestFinished, test, vi } from 'vitest'
import { Watcher } from '../../../src/sim/watcher.ts'
import type { Where } from '../../../src/core/query/options.ts'
import { Query } from '../../../src/core/query/query.ts'
import { Indexes, type IndexOptions } from '../../../src/features/indexes/indexes.ts'
import { Rows } from '../../../src/features/indexes/rows.ts'
import { RecordTree } from '../../../src/features/indexes/tree.ts'
import type { StateOptions } from '../../../src/state/options.ts'
import type { Range } from '../../../src/state/reads/range.ts'
import { State } from '../../../src/state/state.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { names } from '../../core/query/shop.ts'

async function filled(size: number, options: Partial<StateOptions & IndexOptions> = {}) {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  await store.write(
    Array.from({ length: size }, (_, n) => ({
      path: `x/${n}`,
      decide: () => `{"n":${n},"open":true}`,
    })),
  )
  const indexes = new Indexes({ store, env, index: { 'x/*': ['open', 'n'] }, ...options })
  const state = new State({ store, env, indexes, ...options })
  onTestFinished(() => void vi.restoreAllMocks())
  const watch = (range: Range): Watcher => {
    const watcher = new Watcher()
    state.watch('x/*', watcher, undefined, range)
    return watcher
  }
  return { env, store, state, indexes, watch }
}

test('an index is built in the background, and then only the entries of an answer are read', async () => {
  const { store, state, indexes } = await filled(3000)
  expect(indexes.status()).toMatchObject([{ pattern: 'x/*', state: 'building' }])
  await state.count('x/*')
  expect(indexes.status()).toMatchObject([{ state: 'ready', entries: 3000 }])
  const [read, visit] = [vi.spyOn(store, 'read'), vi.spyOn(store, 'visit')]
  const reads = async (asked: Promise<unknown>) =>
    asked.then(() => read.mock.calls.splice(0).length)
  expect(await reads(state.count('x/*', { groupBy: 'open', sum: 'n' }))).toBe(0)
  expect(await reads(state.list('x/*', { where: { open: true, n: 7 } }))).toBe(1)
  for (const orderBy of [undefined, 'n', '$path']) {
    // One more tells that there is a next page.
    expect(await reads(state.list('x/*', { where: { open: true }, orderBy, limit: 10 }))).toBe(11)
  }
  expect(visit).not.toHaveBeenCalled()
})

test.each([2000, 8000])(
  "a query in one folder reads about that folder's rows, beside %i of others",
  async (others) => {
    const { store, state } = await filled(0, { index: { 'x/*/*': ['open', 'n'] } })
    const fill = (folder: string, from: number, length: number) =>
      store.write(
        Array.from({ length }, (_, at) => ({
          path: `x/${folder}/${from + at}`,
          decide: () => `{"n":${from + at},"open":true}`,
        })),
      )
    await fill('small', 0, 20)
    // All but the newest two of this folder lie behind the rows of the others.
    await fill('large', 100, 400)
    await fill('large0', 1000, others)
    await fill('large', 100_000, 2)
    await state.count('x/*/*')
    const looks = vi.spyOn(Rows.prototype, 'fieldsOf')
    const numbers = async (folder: string, range: Range, most: number) => {
      looks.mockClear()
      const found = await state.list(`x/${folder}/*`, range)
      expect([found.source, looks.mock.calls.length < most]).toEqual(['index', true])
      return found.map(({ path }) => Number(path.split('/')[2]))
    }
    const newest = { orderBy: 'n', order: 'desc', limit: 4 } as const
    expect(await numbers('small', newest, 100)).toEqual([19, 18, 17, 16])
    expect(await numbers('large', newest, 1500)).toEqual([100_001, 100_000, 499, 498])
    expect(await numbers('large', { ...newest, limit: 2 }, 1500)).toEqual([100_001, 100_000])
    expect(await numbers('small', { orderBy: 'open:asc,n:desc', limit: 2 }, 100)).toEqual([19, 18])
    expect(await numbers('small', { where: { open: true } }, 100)).toHaveLength(20)
    expect(await numbers('large', { where: { n: 100 } }, 5)).toEqual([100])
    const [, , after] = await state.list('x/large/*', newest)
    const next = await state.page('x/large/*', { ...newest, limit: 2, after })
    expect(next.entries.map(({ path }) => path)).toEqual(['x/large/498', 'x/large/497'])
    looks.mockClear()
    expect(await state.count('x/small/*', { where: { open: true } })).toMatchObject({ count: 20 })
    expect(looks.mock.calls.length).toBeLessThan(100)
  },
)

test('has and contains read only their matches, also after changes', async () => {
  const { store, state } = await filled(1)
  for (const shift of [1, 0])
    for (let n = 0; n < 30; n++)
      await state.set(`x/${n}`, `{"n":["all",${n + shift}],"open":"É${n}."}`)
  const read = vi.spyOn(store, 'read')
  for (const where of [{ n: { has: 7 } }, { open: { contains: 'e7.' } }])
    expect([
      (await state.list('x/*', { where })).map(({ path }) => path).join(),
      read.mock.calls.splice(0).length,
    ]).toEqual(['x/7', 1])
  expect(await state.count('x/*', { where: { n: { hasAny: ['all', 7] } } })).toMatchObject({
    count: 30,
  })
})

test('changing keys does not pile up old records', async () => {
  const { store, state, indexes } = await filled(2000, { index: { 'x/*': ['n'] } })
  await state.count('x/*')
  const { bytes } = indexes.status()[0]!
  for (let round = 1; round <= 10; round++) {
    const data = (n: number) => `{"n":${2000 * round + n}}`
    await store.write(
      Array.from({ length: 2000 }, (_, n) => ({ path: `x/${n}`, decide: () => data(n) })),
    )
    expect(indexes.status()[0]!.bytes).toBeLessThan(3 * bytes)
  }
  expect(await state.count('x/*', { where: { n: { lt: 20_010 } } })).toMatchObject({ count: 10 })
})

test('deleting a fifth of the entries frees their memory', async () => {
  const { store, state, indexes } = await filled(3000, { index: { 'x/*': ['n'] } })
  await state.count('x/*')
  const { bytes } = indexes.status()[0]!
  await store.write(Array.from({ length: 600 }, (_, n) => ({ path: `x/${n}`, decide: () => null })))
  expect(await state.count('x/*', { where: { n: { lt: 601 } } })).toMatchObject({ count: 1 })
  expect(indexes.status()[0]!.bytes).toBeLessThan(0.9 * bytes)
})

test('a count that takes most rows walks through them, instead of looking each up', async () => {
  const { state } = await filled(300)
  const get = vi.spyOn(RecordTree.prototype, 'get')
  const count = (where: Where) => state.count('x/*', { where, sum: 'n' })
  expect(await count({ open: true })).toEqual({ count: 300, sum: 44_850, source: 'index' })
  expect(get).not.toHaveBeenCalled()
  expect(await count({ open: true, n: 7 })).toEqual({ count: 1, sum: 7, source: 'index' })
  expect(get).toHaveBeenCalledOnce()
})

test('a page is whole although most candidates fail a condition outside of the index', async () => {
  const { state } = await filled(1000, { index: { 'x/*': ['open'] } })
  const found = await state.list('x/*', {
    where: { open: true, n: { in: [0, 1, 500, 929, 930] } },
    limit: 4,
  })
  expect([found.map(({ path }) => path).join(), found.source]).toEqual([
    'x/930,x/929,x/500,x/1',
    'index',
  ])
})

test('lists scan while an index is too large, and one that failed is built again', async () => {
  const where = { n: 7 }
  const small = await filled(100, { maxBytes: 5000 })
  const found = await small.state.list('x/*', { where })
  expect([found.length, found.source]).toEqual([1, 'scan'])
  expect(small.indexes.status()).toMatchObject([{ state: 'too-large', bytes: 0 }])
  const { store, env } = small
  vi.spyOn(store, 'visit').mockRejectedValueOnce(new Error('the disk is away'))
  const indexes = new Indexes({ store, env, index: { 'x/*': ['n'] } })
  const state = new State({ store, env, indexes })
  await expect
    .poll(() => indexes.status())
    .toMatchObject([{ state: 'failed', error: 'the disk is away' }])
  expect((await state.list('x/*', { where })).source).toBe('index')
})

test('a change is tested only against the views of its values, among 10,000', async () => {
  const { state, watch } = await filled(10)
  const watchers = Array.from({ length: 10_000 }, (_, n) => watch({ where: { open: true, n } }))
  await watchers.at(-1)!.frames(1)
  watch({ where: { n: { eq: 3 }, open: true } })
  expect(state.watched).toBe(10_000)
  const accepts = vi.spyOn(Query.prototype, 'accepts')
  await state.patch('x/3', '{"n":9000}')
  expect(accepts.mock.calls.length).toBeLessThan(10)
  expect(watchers.filter(({ texts }) => texts.length > 1).map(({ copy }) => names(copy))).toEqual([
    '',
    '3',
  ])
})

test('a watch with a limit reads again when its reserve is used up, and never shows a short list', async () => {
  const { state, watch } = await filled(200)
  const watcher = watch({ orderBy: 'n', limit: 3 })
  for (let n = 0; n < 100; n++) {
    await watcher.frames(n + 1)
    expect(names(watcher.copy)).toBe(`${n} ${n + 1} ${n + 2}`)
    await (n % 2 === 0 ? state.delete(`x/${n}`) : state.patch(`x/${n}`, `{"n":${1000 + n}}`))
  }
  expect(watcher.texts.filter((text) => text.startsWith('{"snapshot":true'))).toHaveLength(4)
})

test('a list too large to watch can be watched with a limit, until such watches together exceed the memory limit', async () => {
  const { watch } = await filled(1000, { maxWatchedCharacters: 80_000 })
  const [whole, newest] = [watch({ where: { open: true } }), watch({ limit: 100 })]
  await newest.frames(1)
  const parts = Array.from({ length: 9 }, (_, n) => watch({ limit: 101 + n }))
  await expect
    .poll(() => [whole.reason, newest.reason, parts.at(-1)!.reason])
    .toEqual(['large', undefined, 'large'])
})

test.each<Range>([
  { where: { other: 1 } },
  { where: { other: 1 }, limit: 1 },
  { where: { open: true, other: 1 } },
  { where: { open: true }, limit: 1 },
  { where: { open: true }, to: 1n },
])('others get their turn during %o', async (range) => {
  const { env, state } = await filled(800)
  await state.count('x/*')
  let ms = 0
  env.monotonicMs = () => ms++
  const timer = vi.spyOn(env, 'setTimer').mockImplementation((_, next) => {
    queueMicrotask(next)
    return () => undefined
  })
  await state.list('x/*', range)
  // Each entry takes a millisecond, and a turn eight.
  expect(timer.mock.calls.length).toBeGreaterThanOrEqual(100)
})

test.each([10, 3_000_000])(
  'many views follow in turns, also when writes of %i characters outrun them',
  async (length) => {
    const { env, state, watch } = await filled(1)
    const watchers = Array.from({ length: 30 }, (_, n) => watch({ where: { n: { lt: n + 1 } } }))
    await watchers.at(-1)!.frames(1)
    let ms = 0
    env.monotonicMs = () => ms++
    for (let n = 1; n <= 5; n++) {
      await state.set(`x/${n}`, '{"n":0}')
      await state.set('other', `"${`${n}`.repeat(length)}"`)
    }
    const shown = () => new Set(watchers.map(({ copy }) => names(copy)))
    expect(shown()).toEqual(new Set(['0']))
    env.monotonicMs = () => 0
    env.advance(0)
    await expect.poll(shown).toEqual(new Set(['5 4 3 2 1 0']))
    expect(watchers[0]!.texts.at(-1)).toContain(`"snapshot":${length > 10}`)
  },
)

test('invalid JSON from a peer is treated as having no fields', async () => {
  const { store, state } = await filled(1)
  const texts = [
    '{',
    '{"n',
    '{"n":',
    '{"n":[',
    '{"n":[,:1 "',
    '{"n":"',
    '{"n":x}',
    '{"\\x":1}',
    '{,',
    '',
  ]
  await store.write(
    [...texts, ...texts.map((text) => text.padStart(2000))].map((text, n) => ({
      path: `x/bad${n}`,
      decide: () => text,
    })),
  )
  expect(await state.count('x/*', { where: { n: 0 } })).toEqual({ count: 1, source: 'index' })
})
