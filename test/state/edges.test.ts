import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import { skerryError } from '../../src/core/errors.ts'
import { Indexes, type IndexOptions } from '../../src/features/indexes/indexes.ts'
import type { Filters } from '../../src/state/rules/filters.ts'
import { loadValidators } from '../../src/state/rules/schema.ts'
import { State } from '../../src/state/state.ts'
import { ValueState } from '../../src/state/values.ts'
import { readDelivery } from '../../src/state/writes/client-write.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Commit } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing.ts'
import { passTime } from '../rules/time.ts'

type Options = Partial<ConstructorParameters<typeof State>[0] & IndexOptions>

await loadValidators()

/** A state in simulated time, whose store deletes more than two entries by a range delete. */
async function scene(options: Options = {}) {
  const [env, engine, hookFailed] = [new VirtualEnv(), new MemoryEngine(), vi.fn()]
  const store = await LocalStore.open(engine, env, { nodeId: 'own', deletesPerStep: 2 })
  const watch = vi.spyOn(store, 'watch')
  const indexes = new Indexes({ store, env, ...options })
  const state = new State({ store, env, indexes, hookFailed, ...options })
  onTestFinished(() => state.close())
  const values = new ValueState(state, hookFailed)
  const pass = (ms = 0, stepMs = ms) => passTime(env, ms, stepMs)
  return {
    ...{ env, engine, store, state, values, hookFailed, pass },
    fill: async (count: number) => {
      const paths = Array.from({ length: count }, (_, n) => `a/${n}`)
      await store.write(paths.map((path, n) => ({ path, decide: () => `{"n":${n}}` })))
      await pass()
    },
    paths: async () => (await store.list('**')).entries.map(({ path }) => path),
    /** Announces a commit as a shared store or a damaged disk does. */
    announce: async (commit: Partial<Commit>) => {
      for (const [listener] of watch.mock.calls)
        listener({ changes: [], seq: store.seq, ...commit })
      await pass()
    },
  }
}

const code = (name: string) => ({ code: `SKERRY_${name}` })
const FILTERS: Record<string, Filters> = {
  'no filter': {},
  'a read filter': { 'a/*': { read: (_, entry) => entry } },
  'a list filter': { 'a/*': { readList: (_, entries) => entries } },
}
const WATCHES = [
  ['a/1', {}],
  ['a/*', {}],
  ['*/*', {}],
  ['a/*', { limit: 2 }],
  ['*/*', { orderBy: 'n' }],
] as const

describe.each(Object.entries(FILTERS))('with %s', (_, filters) => {
  async function watched() {
    const made = await scene({ filters })
    await made.fill(5)
    await made.values.set('b/1', { n: 9 })
    const watches = WATCHES.map(([pattern, options]) => made.values.watch(pattern, options))
    await made.pass()
    const expectCurrent = async () => {
      for (const [at, [pattern, options]] of WATCHES.entries()) {
        const listed = await made.values.list(pattern, options)
        expect([watches[at]!.value ?? []].flat().map(({ path, data }) => [path, data])).toEqual(
          listed.map(({ path, data }) => [path, data]),
        )
      }
    }
    return { ...made, watches, expectCurrent }
  }

  test('each watch follows a range delete before its tombstones are written', async () => {
    const { values, engine, pass, expectCurrent } = await watched()
    const write = engine.write.bind(engine)
    vi.spyOn(engine, 'write').mockImplementationOnce(write).mockRejectedValue(new Error('full'))
    expect(await values.delete('a/*')).toBe(5)
    await pass().then(expectCurrent)
  })

  test('each watch follows single deletes and overwrites', async () => {
    const { values, pass, expectCurrent } = await watched()
    for (const path of ['a/1', 'a/4']) await values.delete(path)
    await values.set('a/3', { n: -1 })
    await pass().then(expectCurrent)
  })

  test('each watch reads anew after the store has lost writes', async () => {
    const { store, announce, watches } = await watched()
    vi.spyOn(store, 'visit').mockResolvedValue(store.seq)
    vi.spyOn(store, 'list').mockResolvedValue({ seq: store.seq, entries: [] })
    vi.spyOn(store.creations, 'covers').mockReturnValue(false)
    await announce({ rewound: true })
    expect(watches.map(({ value }) => value)).toEqual([null, [], [], [], []])
  })

  test('each watch fails if it cannot read anew, and is no longer live', async () => {
    const { store, announce, watches, state } = await watched()
    expect(watches.every(({ live }) => live)).toBe(true)
    for (const verb of ['visit', 'list'] as const)
      vi.spyOn(store, verb).mockRejectedValue(new Error('away'))
    vi.spyOn(store.creations, 'covers').mockReturnValue(false)
    await announce({ rewound: true })
    expect(watches).toMatchObject(
      WATCHES.map(() => ({ live: false, failure: code('WATCH_FAILED') })),
    )
    expect(state.watched).toBe(0)
  })
})

describe('a watch', () => {
  test('with conditions drops an entry that a summarized commit has changed', async () => {
    const { values, store, fill, pass, announce } = await scene()
    await fill(2)
    const watch = values.watch('a/*', { where: { n: 1 } })
    await pass()
    const after: Entry = { ...(await store.read('a/1'))!, data: '{"n":7}' }
    const change = { seq: store.seq, entry: after, before: undefined, after, from: '' }
    await announce({ summarized: true, changes: [change] })
    expect(watch.value).toEqual([])
  })

  test('lingers for 30 s after its end, among at most 64', async () => {
    const { values, state, pass } = await scene()
    for (let n = 0; n < 65; n++) values.watch(`a/${n}`).close()
    values.watch('a/64')
    await pass(29_999)
    expect([state.watched, state.subscribers]).toEqual([64, 1])
    await pass(1)
    expect(state.watched).toBe(1)
  })

  test('takes options only for a glob, and a limit of at most 10,000', async () => {
    const { values, state } = await scene()
    for (const limit of [1, 10_000]) values.watch('a/*', { limit })
    expect(() => values.watch('a/*', { limit: 10_001 })).toThrow(/10000/)
    expect(() => values.watch('a/1', { limit: 1 })).toThrow(/no options/)
    expect(state.subscriptions(1)).toHaveLength(1)
  })

  test('is shared only with watches of the same options', async () => {
    const { values, state } = await scene()
    const after = (path: string, created: bigint, n: number) => ({
      orderBy: 'n',
      after: { path, created, data: { n } },
    })
    const all = [
      ...[{}, { order: 'asc' }, { limit: 1 }, { from: 1n }, { to: 1n }, { orderBy: 'n' }],
      ...[{ n: 1 }, { n: '1' }, { m: 1 }, { n: { gt: 1 } }].map((where) => ({ where })),
      ...[after('a/1', 1n, 1), after('a/2', 1n, 1), after('a/1', 2n, 1), after('a/1', 1n, 2)],
    ] as const
    for (const options of [...all, ...all]) values.watch('a/*', options)
    expect(state.watched).toBe(all.length)
  })

  test('ends as too large when it grows beyond the limit, and can be opened again', async () => {
    const { values, pass } = await scene({ maxWatchedCharacters: 1000 })
    const watch = values.watch('a/*')
    await pass()
    await values.set('a/1', 'x'.repeat(1000))
    expect(watch.failure).toMatchObject(code('WATCH_TOO_LARGE'))
    await values.delete('a/1')
    const again = values.watch('a/*')
    await pass()
    watch.close()
    expect(again).toMatchObject({ live: true, value: [] })
  })
})

describe('an index', () => {
  test('is built again after the store has lost writes, or has a new epoch', async () => {
    const { values, store, fill, announce } = await scene({ index: { 'a/*': ['n'] } })
    await fill(3)
    const visit = vi.spyOn(store, 'visit').mockResolvedValueOnce(store.seq)
    const count = () => values.count('a/*', { where: { n: 1 } })
    await announce({ rewound: true })
    expect(await count()).toEqual({ count: 0, source: 'index' })
    await store.renewEpoch()
    expect([await count(), visit.mock.calls.length]).toEqual([{ count: 1, source: 'index' }, 2])
  })

  test('with most of the members is chosen, unless it is too large', async () => {
    const index = { '*/*': ['m'], 'a/*': ['n'], '**': [] }
    for (const [maxBytes, source] of [
      [Infinity, 'index'],
      [1, 'scan'],
    ] as const) {
      const { values, fill } = await scene({ index, maxBytes })
      await fill(3)
      expect(await values.count('a/*', { where: { n: 1 } })).toEqual({ count: 1, source })
    }
  })

  test('follows an entry that is created anew with the same data', async () => {
    const { values, store, fill } = await scene({ index: { 'a/*': ['n'] } })
    await fill(1)
    const created = store.time() + 1000n
    await store.merge([{ ...(await store.read('a/0'))!, created }], { peer: 'other' })
    expect(await values.count('a/*', { where: { n: 0 }, from: created })).toMatchObject({
      count: 1,
    })
  })

  test('leaves out a damaged entry, and fails on any other error', async () => {
    const { values, store, fill } = await scene({ index: { 'a/*': ['n'] } })
    await fill(2)
    const list = () => values.list('a/*', { where: { n: { gte: 0 } } })
    vi.spyOn(store, 'read').mockRejectedValueOnce(skerryError('ENTRY_DAMAGED', 'a/0'))
    expect(await list()).toHaveLength(1)
    vi.spyOn(store, 'read').mockRejectedValueOnce(new Error('away'))
    await expect(list()).rejects.toThrow('away')
  })

  test('claims no object as a unique value, and no value outside its pattern', async () => {
    const { values, paths } = await scene({ unique: { 'a/*': ['n'], 'b/*': ['m'] } })
    for (const n of [1, 2]) await values.set(`a/${n}`, { n: {}, m: 1 })
    await values.batch([1, 2, 1].map((n) => ({ op: 'set', path: 'a/3', data: { n } })))
    await values.set('a/4', { n: 2 })
    expect(await paths()).toHaveLength(4)
  })
})

describe('retention', () => {
  const cleanupIntervalMs = 1

  test.each([{ count: 1000 }, {}])(
    'by age beside %j deletes more than one step holds',
    async (count) => {
      const limit = { ...count, maxAgeMs: 1000, cleanupIntervalMs }
      const { values, fill, pass, paths } = await scene({ filters: { 'a/*': { limit } } })
      await fill(501)
      await pass(500)
      await values.set('a/young', 1)
      await pass(499)
      expect(await paths()).toHaveLength(502)
      await pass(2)
      expect(await paths()).toEqual(['a/young'])
      await pass(500)
      expect(await paths()).toEqual([])
    },
  )

  test('by count deletes the first path among entries of one time', async () => {
    const { store, pass, paths } = await scene({ filters: { 'a/*': { limit: { count: 2 } } } })
    await pass()
    const entries = ['a/2', 'a/1', 'a/3'].map((path) => ({
      path,
      created: 5n,
      updated: 0n,
      origin: 'b',
      data: '1',
    }))
    await store.merge(entries, { peer: 'b' }).then(() => pass())
    expect(await paths()).toEqual(['a/2', 'a/3'])
  })

  test('waits for the soonest of the entries that it finds at its start', async () => {
    const { store, env, values, pass, paths } = await scene()
    await values.set('a/2', 1).then(() => pass(30_000))
    for (const path of ['a/1', 'a/own']) await values.set(path, 1)
    const state = new State({
      store,
      env,
      filters: { 'a/*': { ttlMs: 60_000 }, 'a/own': { ttlMs: 1e9 } },
    })
    await pass(30_001)
    expect(await paths()).toEqual(['a/1', 'a/own'])
    await pass(60_000, 10_000)
    state.close()
    expect([await paths(), env.timers]).toEqual([['a/own'], 0])
  })

  test('reports a failed sweep, and repeats it after its interval', async () => {
    const { engine, fill, pass, paths, hookFailed } = await scene({
      filters: { 'a/*': { ttlMs: 1 } },
    })
    await fill(1)
    vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
    await pass(10_000)
    expect([await paths(), hookFailed.mock.calls]).toMatchObject([['a/0'], [[{ hook: 'ttlMs' }]]])
    await pass(10_000)
    expect(await paths()).toEqual([])
  })
})

describe('filters', () => {
  test.each<unknown>([
    null,
    [],
    { open: 1 },
    { schema: [] },
    { ttlMs: 0 },
    { limit: null },
    { limit: { count: 1, keep: 'all' } },
  ])('refuse %j', async (filter) => {
    await expect(scene({ filters: { a: filter as object } })).rejects.toMatchObject(
      code('OPTION_INVALID'),
    )
  })

  test.each([1, -1])('apply the most specific pattern, in any order (%d)', async (order) => {
    const patterns = ['a/b/c', 'a/b/*', 'a/*/c', 'a/**', '**']
    const rules = patterns.map((pattern) => [pattern, { write: () => pattern }] as const)
    const { values } = await scene({
      filters: Object.fromEntries(order > 0 ? rules : rules.reverse()),
    })
    const written = ['a/b/c', 'a/b/x', 'a/x/c', 'a/x', 'x'].map(
      async (path) => (await values.set(path, '')).data,
    )
    expect(await Promise.all(written)).toEqual(patterns)
  })

  test('keep the digits of numbers that they pass on, in lists too', async () => {
    const write = (_: string, data: { list: unknown[] }) => ({ list: data.list.with(1, 2) })
    const { state } = await scene({ filters: { a: { write } } })
    expect((await state.set('a', '{"list":[9007199254740993,1]}')).data).toBe(
      '{"list":[9007199254740993,2]}',
    )
  })

  test.each<[string, object, unknown]>([
    ['null hides an entry', { read: () => null }, []],
    ['an invented entry is left out', { readList: () => [{ path: 'a/x', data: 1 }] }, []],
    ['no list is a refusal', { readList: () => undefined }, code('FILTER_REFUSED')],
    ['no data is a refusal', { read: () => ({}) }, code('FILTER_REFUSED')],
  ])('of reads: %s', async (_, filter, outcome) => {
    const { values, fill } = await scene({ filters: { 'a/*': filter } })
    await fill(1)
    expect([await values.list('a/*').catch((error: unknown) => error)]).toMatchObject([outcome])
  })

  test('before a list run for each pattern in it, up to the first that covers it', async () => {
    const called: string[] = []
    const rules = ['a/1', 'a/*', 'b/*', '**'].map(
      (key) => [key, { beforeRead: () => called.push(key) }] as const,
    )
    await (await scene({ filters: Object.fromEntries(rules) })).values.list('a/*')
    expect(called).toEqual(['a/1', 'a/*'])
  })

  test('with a schema judge what the write filter returns, in a batch too', async () => {
    const { values } = await scene({
      filters: { a: { write: () => 'text', schema: { type: 'number' } } },
    })
    await expect(values.batch([{ op: 'set', path: 'a', data: 1 }])).rejects.toMatchObject(
      code('SCHEMA_VIOLATED'),
    )
  })

  test.each([2, 9000])(
    'with a schema find a duplicate among %d items in a batch',
    async (length) => {
      const filters = {
        a: { schema: { uniqueItems: true } },
        b: { schema: { uniqueItems: false } },
      }
      const { values } = await scene({ filters })
      const items = Array.from({ length }, (_, n) => n)
      const set = (path: string, data: unknown) => values.batch([{ op: 'set', path, data }])
      await Promise.all([set('a', items), set('b', [...items, 0])])
      await expect(set('a', [...items, 0])).rejects.toMatchObject(code('SCHEMA_VIOLATED'))
    },
  )
})

describe('writes', () => {
  const members = (length: number) =>
    Object.fromEntries(Array.from({ length }, (_, n) => [`m${n}`, 1]))

  test('add to at most 1,024 members, and only to an object', async () => {
    const { values } = await scene()
    await Promise.all([values.set('a', {}), values.set('b', [])])
    for (const added of [values.add('a', members(1025)), values.add('b', { n: 1 })])
      await expect(added).rejects.toMatchObject(code('PATCH_INVALID'))
    expect((await values.add('a', members(1024))).data).toEqual(members(1024))
  })

  test.each([
    ['merge-patch', 7, 7],
    ['json-patch', [{ op: 'replace', path: '', value: { b: 2 } }], { b: 2 }],
    ['json-patch', [{ op: 'move', from: '', path: '' }], { a: 1 }],
  ] as const)('of a merged entry by the %s %j replace all of it', async (form, patch, data) => {
    const { values } = await scene({ merge: ['a'] })
    await values.set('a', { a: 1 })
    expect((await values.patch('a', patch, { form })).data).toEqual(data)
  })

  test('refuse a glob with either condition', async () => {
    const { values } = await scene()
    for (const condition of [{ ifMatch: '*' }, { ifNoneMatch: '*' }])
      await expect(values.delete('a/*', condition)).rejects.toMatchObject(code('CONDITION_INVALID'))
  })

  test('that ask for a commit on a lone node in memory are stored and not committed', async () => {
    const { values, paths } = await scene()
    await expect(values.set('a', 1, { commit: 'ONE' })).rejects.toMatchObject({ committed: [] })
    expect(await paths()).toEqual(['a'])
  })

  const write = { kind: 'set', path: 'a', data: 1, stamp: 2 }
  const outbox = 'c'.repeat(32)
  const steps = (length: number) => Array.from({ length }, (_, n) => `${n + 1}:1`).join(' ')
  test.each<[string, object[], string?]>([
    ['101 writes', Array<object>(101).fill(write)],
    ['an unknown kind', [{ ...write, kind: 'push' }]],
    ['no path', [{ ...write, path: 1 }]],
    ['a short outbox', [{ ...write, outbox: 'c', after: 1 }]],
    ['an outbox that is no text', [{ ...write, outbox: [outbox], after: 1 }]],
    ['an empty span', [{ ...write, outbox, after: 2 }]],
    ['too many steps in a receipt', [write], `0 ${steps(2049)}`],
    ['a malformed amount in a receipt', [write], '0 1:x'],
  ])('in a delivery with %s are refused', (_, writes, receipt) => {
    const read = (all: object[], n?: string) =>
      readDelivery(JSON.stringify(all), undefined, JSON.stringify({ a: { n } }))
    expect(
      read(Array<object>(100).fill({ ...write, outbox, after: 1 }), `0 ${steps(2048)}`),
    ).toHaveLength(100)
    expect(() => read(writes, receipt)).toThrow(
      expect.objectContaining(code('LIVE_MESSAGE_INVALID')),
    )
  })

  test('that delete an empty glob in a delivery count as written', async () => {
    const { state, env } = await scene()
    const item = { kind: 'delete', path: 'a/*', data: '', stamp: env.now() } as const
    expect(await state.deliver(outbox, [item])).toEqual(['written'])
  })
})
