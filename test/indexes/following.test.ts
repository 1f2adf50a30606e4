import { expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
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

test('an index with most of the members is chosen, unless it is too large', async () => {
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
