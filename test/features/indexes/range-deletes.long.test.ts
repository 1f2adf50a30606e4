import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { indexed } from './indexed.ts'

const GLOB = 'groups/*/messages/*'
const INDEX = { index: { [GLOB]: ['by'] } }

const messagesOf = (group: string, count: number) =>
  Array.from({ length: count }, (_, n) => ({
    path: `groups/${group}/messages/${n}`,
    decide: () => `{"by":${n % 3}}`,
  }))

test.each([10, 200])(
  'a large delete reads none of the %i other entries of an index',
  async (others) => {
    const { store, values, indexes, pass } = await indexed(INDEX)
    await store.write([...messagesOf('gone', 9), ...messagesOf('other', others)])
    await pass()
    const visit = vi.spyOn(store, 'visit')
    await values.delete('groups/gone/messages/*')
    expect(await values.count(GLOB, { where: { by: { gte: 0 } } })).toEqual({
      count: others,
      source: 'index',
    })
    expect(indexes.status()).toMatchObject([{ state: 'ready', entries: others }])
    expect(visit.mock.calls.map(([pattern]) => pattern)).not.toContain(GLOB)
  },
)

test('an index is built again if the tombstones of a large delete are not written', async () => {
  const { store, values, pass } = await indexed(INDEX)
  await store.write([...messagesOf('gone', 9), ...messagesOf('other', 2)])
  await pass()
  const visit = vi.spyOn(store, 'visit')
  vi.spyOn(store, 'settleDeletes').mockResolvedValueOnce(false)
  await values.delete('groups/gone/messages/*')
  expect(await values.count(GLOB, { where: { by: { gte: 0 } } })).toEqual({
    count: 2,
    source: 'index',
  })
  expect(visit.mock.calls.map(([pattern]) => pattern)).toContain(GLOB)
})

test('an index counts as a scan does, through large deletes amid other writes', async () => {
  const group = fc.constantFrom('a', 'b')
  const path = fc.tuple(group, fc.nat(7)).map(([name, n]) => `groups/${name}/messages/${n}`)
  const step = fc.oneof(
    fc.record({ set: path, by: fc.nat(2) }),
    fc.record({ delete: path }),
    fc.record({
      delete: fc.oneof(group, fc.constant('*')).map((name) => `groups/${name}/messages/*`),
    }),
    fc.record({ refill: group }),
  )
  const rounds = fc.array(fc.array(step, { minLength: 1, maxLength: 5 }), { maxLength: 5 })
  await fc.assert(
    fc.property(rounds, async (given) => {
      const { store, values, indexes, pass } = await indexed(INDEX)
      await store.write([...messagesOf('a', 8), ...messagesOf('b', 8)])
      await pass()
      for (const steps of given) {
        for (const each of steps) {
          if ('set' in each) await values.set(each.set, { by: each.by })
          else if ('delete' in each) await values.delete(each.delete)
          else await store.write(messagesOf(each.refill, 8))
        }
        const { entries } = await store.list(GLOB)
        for (const by of [0, 1, 2]) {
          const count = entries.filter(({ data }) => data === `{"by":${by}}`).length
          expect(await values.count(GLOB, { where: { by } })).toEqual({ count, source: 'index' })
        }
        expect(indexes.status()).toMatchObject([{ state: 'ready', entries: entries.length }])
      }
    }),
  )
})
