import { expect, onTestFinished, test, vi } from 'vitest'
import { skerryError } from '../../../src/core/errors.ts'
import { Query, type QueryOptions } from '../../../src/core/query/query.ts'
import { invalidRange } from '../../../src/core/query/words.ts'
import { Rows } from '../../../src/features/indexes/rows.ts'
import { outcomeOf, pathsOf } from '../../state/scene.ts'
import { indexed } from './indexed.ts'

test('an index is built again after the store has lost writes, or has a new epoch', async () => {
  const { values, store, fill, announce } = await indexed({ index: { 'a/*': ['n'] } })
  await fill(3)
  const visit = vi.spyOn(store, 'visit').mockResolvedValueOnce(store.seq)
  const count = () => values.count('a/*', { where: { n: 1 } })
  await announce({ rewound: true })
  expect(await count()).toEqual({ count: 0, source: 'index' })
  await store.renewEpoch()
  expect([await count(), visit.mock.calls.length]).toEqual([{ count: 1, source: 'index' }, 2])
})

test('an index with most of the fields is chosen, unless it is too large', async () => {
  const index = { '*/*': ['m'], 'a/*': ['n'], '**': [] }
  for (const [maxBytes, source] of [
    [Infinity, 'index'],
    [1, 'scan'],
  ] as const) {
    const { values, fill } = await indexed({ index, maxBytes })
    await fill(3)
    expect(await values.count('a/*', { where: { n: 1 } })).toEqual({ count: 1, source })
  }
})

test('a unique path is free again after its delete in the same batch', async () => {
  const { state, fill } = await indexed({ unique: { 'a/*': ['$path'] } })
  await fill(1)
  const batch = () =>
    state.batch([
      { op: 'delete', path: 'a/0' },
      { op: 'set', path: 'a/0', data: '1' },
    ])
  expect(await outcomeOf(batch)).toBe('ok')
})

test('an index follows an entry that is created anew with the same data', async () => {
  const { values, store, fill } = await indexed({ index: { 'a/*': ['n'] } })
  await fill(1)
  const created = store.time() + 1000n
  await store.merge([{ ...(await store.read('a/0'))!, created }], { peer: 'other' })
  expect(await values.count('a/*', { where: { n: 0 }, from: created })).toMatchObject({
    count: 1,
  })
})

test('an index leaves out a damaged entry, and fails on any other error', async () => {
  const { values, store, fill } = await indexed({ index: { 'a/*': ['n'] } })
  await fill(2)
  const list = () => values.list('a/*', { where: { n: { gte: 0 } } })
  vi.spyOn(store, 'read').mockRejectedValueOnce(skerryError('ENTRY_DAMAGED', 'a/0'))
  expect(await list()).toHaveLength(1)
  vi.spyOn(store, 'read').mockRejectedValueOnce(new Error('away'))
  await expect(list()).rejects.toThrow('away')
})

test('an index claims no object as a unique value, and no value outside its pattern', async () => {
  const { values, paths } = await indexed({ unique: { 'a/*': ['n'], 'b/*': ['m'] } })
  for (const n of [1, 2]) await values.set(`a/${n}`, { n: {}, m: 1 })
  await values.batch([1, 2, 1].map((n) => ({ op: 'set', path: 'a/3', data: { n } })))
  await values.set('a/4', { n: 2 })
  expect(await paths()).toHaveLength(4)
})

const INDEX = { index: { 'a/*': ['n'] } }

test('an index follows a bulk commit by its written entries, and skips its late parts', async () => {
  const { store, values, indexes, fill, announce } = await indexed(INDEX)
  await fill(2)
  vi.spyOn(store, 'visit').mockReturnValue(new Promise(() => undefined))
  const [entry, other] = [store.readNow('a/0')!, { ...store.readNow('a/1')!, path: 'b/1' }]
  await announce({ bulk: { patterns: ['c/*'], written: [] }, deleted: ['d/*'] })
  expect(indexes.status()).toMatchObject([{ state: 'ready' }])
  await announce({ bulk: { patterns: ['*/*'], written: [{ ...entry, path: 'a/new' }, other] } })
  await announce({
    late: true,
    changes: [{ seq: 1, entry, before: entry, after: undefined, from: '' }],
  })
  expect(indexes.status()).toMatchObject([{ state: 'checking', entries: 3 }])
  expect(pathsOf(await values.list('a/*', { where: { n: 0 } }))).toEqual(['a/0'])
})

test('an index follows the overwrite of a long entry', async () => {
  const { values, fill } = await indexed(INDEX)
  await fill(0)
  for (const n of [1, 2]) await values.set('a/1', { n, text: 'x'.repeat(40_000) })
  expect((await values.count('a/*', { groupBy: 'n' })).groups).toEqual([{ value: 2, count: 1 }])
})

test('an index that outgrows its memory while it follows stays empty', async () => {
  const { indexes, values, fill, pass } = await indexed({ ...INDEX, maxBytes: 500 })
  await pass()
  for (const count of [100, 1]) {
    await fill(count)
    expect(indexes.status()).toMatchObject([{ state: 'too-large', entries: 0, bytes: 0 }])
  }
  expect(await values.count('a/*')).toEqual({ count: 100, source: 'scan' })
})

test('a build that is abandoned neither ends nor fails the next one', async () => {
  const { store, indexes, fill, announce, pass } = await indexed(INDEX)
  await fill(2)
  const ends: (() => void)[] = []
  vi.spyOn(store, 'visit').mockImplementation(
    () => new Promise((resolve) => ends.push(() => resolve(0))),
  )
  for (let n = 0; n < 2; n++) await announce({ rewound: true })
  const states = []
  for (const end of ends) {
    end()
    await pass()
    states.push(indexes.status()[0]!.state)
  }
  expect(states).toEqual(['building', 'ready'])
})

test('the status of an index counts all duplicate values, and lists ten of them with ten paths each', async () => {
  const { store, indexes, values, pass } = await indexed({
    index: { 'a/*': ['$path', 'm', 'n'] },
    unique: { 'a/*': ['n'] },
  })
  const entries = Array.from({ length: 132 }, (_, at) => {
    const data = `{"m":1,"n":${at < 121 ? at % 11 : null}}`
    return { path: `a/${at}`, created: 1n, updated: 0n, origin: 'b', data }
  })
  await store.merge(entries, { peer: 'b' }).then(() => pass())
  const paths = expect.objectContaining({ length: 10 }) as unknown
  expect(indexes.status()).toStrictEqual([
    {
      ...{ pattern: 'a/*', members: ['m', 'n'], unique: ['n'], state: 'ready', entries: 132 },
      ...{ bytes: expect.any(Number) as number, duplicateCount: 11 },
      duplicates: Array<unknown>(10).fill({ member: 'n', paths }),
    },
  ])
  await values.delete('a/*').then(() => pass())
  expect(indexes.status()).toMatchObject([{ entries: 0, duplicateCount: 0, duplicates: [] }])
})

test('of two indexes with the same fields, the smaller one is read', async () => {
  const { values, fill } = await indexed({ index: { '*/*': ['n'], ...INDEX.index } })
  await fill(1)
  await values.set('b/1', { n: 0 })
  const candidates = vi.spyOn(Rows.prototype, 'candidates')
  onTestFinished(() => candidates.mockRestore())
  await values.list('a/*', { where: { n: 0 } })
  expect(candidates.mock.contexts).toMatchObject([{ size: 1 }])
})

test.each<[QueryOptions, number, boolean]>([
  [{ where: { n: { gte: 1195 } }, orderBy: 'm', limit: 1 }, 5, false],
  [{ where: { n: { gte: 200 } }, orderBy: 'm', limit: 1 }, 1200, true],
  [{ where: { n: { gte: 201 } }, orderBy: 'm', limit: 1 }, 1200, false],
  [{ where: { n: { gte: 5, lte: 7 }, m: { gte: 0 } } }, 3, false],
  [{ where: { n: { exists: false } } }, 0, false],
  [{ where: { $path: { startsWith: 'a/119' } } }, 11, false],
  [{ orderBy: 'n', limit: 1, after: { path: 'a/1197', created: 1n, key: 1197 } }, 3, true],
  [
    { orderBy: 'm', order: 'desc', limit: 1, after: { path: 'a/10', created: 1n, key: 0 } },
    3,
    true,
  ],
])(
  'an index of 1,200 rows offers for %o %d candidates, in order: %s',
  (options, count, isOrdered) => {
    const rows = new Rows(['n', 'm'], [])
    rows.apply(
      Array.from({ length: 1200 }, (_, n) => ({
        path: `a/${n}`,
        row: { path: `a/${n}`, created: 1n, keys: [n, 0] },
      })),
    )
    const found = rows.candidates(new Query(options, invalidRange))
    expect([[...found.rows].length, found.isOrdered]).toEqual([count, isOrdered])
  },
)

test('a unique value is taken while its write is under way, and free if that write fails', async () => {
  const { engine, values, pass } = await indexed({ unique: { 'a/*': ['n'], 'b/*': ['n', 'm'] } })
  await pass()
  vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
  await expect(values.set('a/0', { n: 1 })).rejects.toThrow('full')
  const writes = [
    ['a/1', { n: 1 }],
    ['a/1', { n: 1 }],
    ['a/2', { n: 1 }],
    ['b/1', { n: 1 }],
    ['b/2', { m: 1 }],
    ['a/3', { n: '1' }],
  ] as const
  const outcomes = writes.map(([path, data]) => outcomeOf(() => values.set(path, data)))
  expect(await Promise.all(outcomes)).toEqual(['ok', 'ok', 'VALUE_TAKEN', 'ok', 'ok', 'ok'])
})

test('a watch that an index serves does not wait for the scan of another watch', async () => {
  const { store, values, fill, pass } = await indexed(INDEX)
  await fill(1)
  vi.spyOn(store, 'visit').mockReturnValue(new Promise(() => undefined))
  const watches = [{ other: 0 }, { n: 0 }].map((where) => values.watch('a/*', { where }))
  await pass()
  expect(watches.map(({ live }) => live)).toEqual([false, true])
})

test('writes with unique values keep their order among other writes', async () => {
  const { values, pass } = await indexed({ unique: { 'a/*': ['n'] } })
  await pass()
  const [first, second] = await Promise.all([values.set('a/1', { n: 1 }), values.set('b', 1)])
  expect(first.created).toBeLessThan(second.created)
})

test('an index that is not yet built offers no rows after a range delete', async () => {
  const { store, indexes, announce } = await indexed(INDEX)
  vi.spyOn(store, 'visit').mockReturnValue(new Promise(() => undefined))
  await announce({ rewound: true })
  await announce({ deleted: ['a/*'] })
  expect(indexes.status()).toMatchObject([{ state: 'building' }])
})

test('a push that the store decides again under another path keeps its unique value', async () => {
  const { store, values, pass } = await indexed({ unique: { 'a/*': ['n'] } })
  await pass()
  const write = store.write.bind(store)
  vi.spyOn(store, 'write').mockImplementationOnce((writes) => {
    const { path, decide } = writes[0]!
    if (typeof path === 'function') path(1n)
    decide(undefined)
    return write(writes)
  })
  expect(await outcomeOf(() => values.push('a/*', { n: 1 }))).toBe('ok')
})
