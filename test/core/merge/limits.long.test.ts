import { expect, test } from 'vitest'
import type { WriteRequest } from '../../../src/state/writes/writing.ts'
import { meet, PATH, shop, Till, twoShops } from './shop.ts'

const SALE = '{"left":-1}'
const TOO_COMPLEX = { code: 'SKERRY_DATA_TOO_COMPLEX' }
const TOO_HEAVY = { code: 'SKERRY_BATCH_TOO_HEAVY' }

/** The JSON of so many fields with one value. */
function wide(length: number, value = '1'): string {
  return `{${Array.from({ length }, (_, i) => `"m${i}":${value}`).join()}}`
}

function additions(length: number, data: string): WriteRequest[] {
  return Array<WriteRequest>(length).fill({ op: 'patch', path: PATH, data, form: 'add' })
}

test.each(['add', 'patch'] as const)('%s takes an entry of at most 10,000 fields', async (kind) => {
  const { a, env } = await twoShops(wide(10_000))
  const { data } = await a[kind]('{"m1":2}')
  await expect(a[kind](SALE)).rejects.toMatchObject(TOO_COMPLEX)
  const results = await new Till().deliver(a, [{ kind, data: SALE, stamp: env.now() }])
  expect(results).toMatchObject([TOO_COMPLEX])
  expect(a.data()).toBe(data)
})

test('a counted entry refuses its 1,025th changed field, and loses no addition', async () => {
  const { a, b, env } = await twoShops('{}')
  await b.add('{"m0":5}')
  env.advance(1000)
  await a.add(wide(1024))
  await expect(a.add(SALE)).rejects.toMatchObject(TOO_COMPLEX)
  await expect(a.patch(SALE)).rejects.toMatchObject(TOO_COMPLEX)
  await a.add('{"m0":1}')
  expect(JSON.parse((await meet(a, b))!)).toMatchObject({ m0: 7 })
})

test('a counted entry refuses a patch of more than 1,024 fields, which would be a whole write', async () => {
  const { a } = await twoShops('{}')
  await a.patch(wide(1025))
  await a.add(SALE)
  await expect(a.patch(wide(1025, '2')).then(() => 'written')).rejects.toMatchObject(TOO_COMPLEX)
})

test('a merge keeps the additions to more than 1,024 fields, and those that are still on their way', async () => {
  const { a, b, env } = await twoShops('{}')
  const late = await shop('late', env)
  await late.take(await a.entry())
  await late.add(SALE)
  env.advance(1000)
  await Promise.all([a.add(wide(1024)), b.add(SALE)])
  await meet(a, b)
  await a.add(SALE)
  expect(JSON.parse((await meet(a, late))!)).toMatchObject({ m1023: 1, left: -3 })
})

test('full tallies refuse additions until their numbers are set', async () => {
  const { a } = await twoShops('{}')
  const ones = wide(6).replaceAll('m', 'm'.repeat(15_000))
  const fill = async (): Promise<void> => {
    for (let added = 0; added < 200; added++) {
      if (added % 8 === 0) await a.store.renewEpoch()
      await a.add(ones)
    }
  }
  await expect(fill()).rejects.toMatchObject(TOO_COMPLEX)
  await a.patch(ones)
  expect((await a.add(ones)).data).toMatch(/:2\}$/)
})

test('without the option and without counters, a patch beyond the limits writes whole', async () => {
  const { a } = await twoShops(wide(10_001), { merge: [] })
  expect((await a.patch(SALE)).origin).toBe('a')
})

test.each(['add', 'patch'] as const)(
  'a node reports its %s that such a whole write has replaced',
  async (kind) => {
    const { a, b, env } = await twoShops('{"left":5}')
    await b[kind](SALE)
    env.advance(1000)
    await a.patch(wide(1024))
    const { contests } = await b.take(await a.patch('{"more":1}'))
    expect(contests).toHaveLength(1)
  },
)

test('a patch with too many leaves sets its outermost fields, and erases no sale', async () => {
  const { a, b, env } = await twoShops('{}')
  await b.add(SALE)
  env.advance(1000)
  await a.patch(`{"in":${wide(1025)}}`)
  expect(JSON.parse((await meet(a, b))!)).toMatchObject({ left: -1, in: { m1024: 1 } })
})

test('a shop that is offline and adds to many fields erases no addition of another', async () => {
  const { a, b, env } = await twoShops('{}')
  await b.add(SALE)
  // Long amounts fill the record in few additions.
  for (let sale = 0; sale < 60; sale++) {
    env.advance(60_000)
    await a.add(wide(80, `${'1'.repeat(25)}.${'1'.repeat(30)}`))
  }
  expect(JSON.parse((await meet(a, b))!)).toMatchObject({ left: -1 })
})

test.each([
  [200, 1],
  [5, 500],
])('a batch takes %i additions to %i fields of an entry, and no more', async (most, fields) => {
  const { a } = await twoShops('{}')
  await expect(a.state.batch(additions(most + 1, wide(fields)))).rejects.toMatchObject(TOO_HEAVY)
  await a.state.batch(additions(most, wide(fields)))
  expect(JSON.parse(a.data()!)).toMatchObject({ m0: most })
})

test('a batch is no heavier when the store decides on it again', async () => {
  const { a } = await twoShops(wide(100), { maxDataCharacters: 1000 })
  const write = a.store.write.bind(a.store)
  a.store.write = (writes) => {
    for (let attempt = 0; attempt < 300; attempt++) writes[0]!.decide(a.store.readNow(PATH))
    return write(writes)
  }
  await a.state.batch(additions(1, SALE))
  expect(JSON.parse(a.data()!)).toMatchObject({ left: -1 })
})
