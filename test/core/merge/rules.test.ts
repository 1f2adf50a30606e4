import { describe, expect, test } from 'vitest'
import { entryTuple, pack } from '../../../src/core/codec.ts'
import { type Entry, timestampOf } from '../../../src/core/entry.ts'
import { mergeMetadataFault } from '../../../src/core/merge/entries.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { meet, PATH, type Shop, shop, Till, twoShops } from './shop.ts'

const LAMP = '{"price":20,"shelf":"A1","left":10}'
const SALE = '{"left":-1}'
const HOUR_MS = 3_600_000

type Act = (at: Shop) => Promise<unknown>
const sell: Act = (at) => at.add(SALE)
const remove: Act = (at) => at.state.delete(PATH)
const patch =
  (data: string): Act =>
  (at) =>
    at.patch(data)
const replace: Act = (at) => at.set('{"left":50}')
const recount: Act = (at) =>
  at.state.patch(PATH, '[{"op":"replace","path":"/left","value":10}]', { form: 'json-patch' })
const expire: Act = (at) => at.store.write([{ path: PATH, inferred: true, decide: () => null }])
const restate: Act = (at) =>
  at.store.write([{ path: PATH, restated: true, decide: (seen) => seen!.data }])
const lamp = (changes: object): string =>
  JSON.stringify({ ...(JSON.parse(LAMP) as object), ...changes })

test.each<[string, Act, Act, string | undefined, unknown[]]>([
  [
    'two fields',
    patch('{"price":25}'),
    patch('{"shelf":"B2"}'),
    lamp({ price: 25, shelf: 'B2' }),
    [],
  ],
  [
    'one field',
    patch('{"price":25,"shelf":"B2"}'),
    patch('{"price":30}'),
    lamp({ price: 30, shelf: 'B2' }),
    [['price']],
  ],
  ['a removal and a sale', patch('{"shelf":null}'), sell, '{"price":20,"left":9}', []],
  ['two sales', sell, sell, lamp({ left: 8 }), []],
  ['a sale, then a count', sell, recount, LAMP, []],
  ['a count, then a sale', patch('{"left":50}'), sell, lamp({ left: 49 }), []],
  ['a patch, then a whole write', patch('{"price":25}'), replace, '{"left":50}', ['all']],
  ['a whole write, then a patch', replace, patch('{"price":25}'), '{"left":50,"price":25}', []],
  ['a delete, then a sale', remove, sell, undefined, ['all']],
  ['a sale and an expiry of the version before', sell, expire, lamp({ left: 9 }), []],
  [
    'a sale, and one that is stamped anew for a Go peer',
    sell,
    (at) => sell(at).then(() => restate(at)),
    lamp({ left: 8 }),
    [],
  ],
])('made apart: %s', async (_, ...[first, second, data, lost]) => {
  const { a, b, env } = await twoShops(LAMP)
  await first(a)
  env.advance(1000)
  await second(b)
  const { contests } = await a.take(await b.entry())
  expect(await meet(a, b)).toBe(data)
  const losses = contests.filter(({ loser }) => loser.data !== null)
  expect(losses.map(({ members }) => members ?? 'all')).toEqual(lost)
})

test.each([
  ['short', 'spelled', '{"a": 1.0,"b":2}', []],
  ['short', 'ordered', '{"b":2,"a":1}', []],
  ['long', 'spelled', '{"a": 1.0,"b":2}', []],
  ['long', 'ordered', '{"b":2,"a":1}', [['size']]],
])(
  'in a %s entry, both nodes assign one value that is %s differently',
  async (length, _, other, lost) => {
    const { a, b, env } = await twoShops(
      lamp({ text: 'x'.repeat(length === 'long' ? 256 * 1024 : 1) }),
    )
    await a.patch('{"size":[{"a":1,"b":2}]}')
    env.advance(1000)
    const { contests } = await a.take(await b.patch(`{"size":[${other}]}`))
    expect(contests.map(({ members }) => members)).toEqual(lost)
  },
)

test('a value that the later writer knew causes no conflict', async () => {
  const { a, b } = await twoShops(LAMP)
  await b.take(await a.patch('{"price":25}'))
  await sell(a)
  await b.patch('{"price":26}')
  expect((await a.take(await b.patch('{"price":27}'))).contests).toEqual([])
})

test('without the option, a new price erases no first sale', async () => {
  const { a, b, env } = await twoShops(LAMP, { merge: [] })
  await sell(b)
  env.advance(1000)
  await a.patch('{"price":25}')
  expect(await meet(a, b)).toBe(lamp({ price: 25, left: 9 }))
})

test.each([
  ['merge', '{"in":{"b":2}}', '{"a":1,"b":2,"n":-1,"list":[1,1]}'],
  ['merge', '{"in":{"list":{"0":2}}}', '{"a":1,"b":0,"n":-1,"list":[2,0]}'],
  ['merge-patch', '{"in":{"b":null}}', '{"a":1,"n":-1,"list":[1,1]}'],
  ['merge-patch', '{"in":{}}', '{"a":1,"b":0,"n":-1,"list":[1,1]}'],
  ['merge-patch', '{"in":{"a":0,"n":0}}', '{"a":0,"b":0,"n":0,"list":[1,1]}'],
  [
    'json-patch',
    '[{"op":"move","from":"/in/b","path":"/in/c"}]',
    '{"a":1,"n":-1,"list":[1,1],"c":0}',
  ],
  ['json-patch', '[{"op":"replace","path":"/in","value":{"b":2}}]', '{"b":2}'],
] as const)('the later %s %s changes only the leaves that it names', async (form, data, inner) => {
  const { a, b, env } = await twoShops('{"in":{"a":0,"b":0,"n":0,"list":[0,0]}}')
  await a.patch('{"in":{"a":1,"list":[1,1]}}')
  await a.add('{"in":{"n":-1}}')
  env.advance(1000)
  await b.state.patch(PATH, data, { form })
  expect(await meet(a, b)).toBe(`{"in":${inner}}`)
})

test('without the option, a new price after a stocktake erases no sale of a shop that is offline', async () => {
  const { a, b, env } = await twoShops(LAMP, { merge: [] })
  await sell(a)
  await b.take(await a.patch('{"left":50}'))
  await sell(b)
  env.advance(1000)
  await a.patch('{"price":30}')
  expect(await meet(a, b)).toBe(lamp({ price: 30, left: 49 }))
})

test.each([
  ['{"n":0.1}', '{"n":0.2}', '{"n":0.3}'],
  ['{"n":9007199254740993}', '{"n":1e-7,"m":-2.50}', '{"n":9007199254740993.0000001,"m":-2.5}'],
  ['{"n":1,"kept":1.50}', '{"n":-1e21}', '{"n":-999999999999999999999,"kept":1.50}'],
])('%s and %s add up exactly', async (data, amounts, sum) => {
  const { a, b } = await twoShops(data)
  await a.add(amounts)
  await b.add('{"n":0}')
  expect(await meet(a, b)).toBe(sum)
})

test.each([
  ['{"left":null}', '{"left":5}', '{"left":10}'],
  ['{"sizes":null}', '{"sizes":{"m":5}}', '{"sizes":{"m":10}}'],
])(
  'null in %s counts as missing, also at a shop that has not added yet',
  async (data, amounts, sum) => {
    const { a, b, env } = await twoShops(data)
    await a.add(amounts)
    env.advance(1000)
    await b.patch('{"price":1}')
    await meet(a, b)
    await b.add(amounts)
    await b.patch('{"price":null}')
    expect(await meet(a, b)).toBe(sum)
  },
)

test('a counter that an earlier release has left at null gets its sum back', async () => {
  const { a, b, env } = await twoShops('{"left":null}')
  const left = { ...(await a.add('{"left":5}')), data: '{"left":null}' }
  const fresh = await shop('fresh', env)
  await b.patch('{"price":1}')
  await Promise.all([b.take(left), fresh.take(left)])
  await fresh.add(SALE)
  expect([b.left(), fresh.left()]).toEqual([5, 4])
})

test.each([
  '5',
  '[1]',
  '{"left":"1"}',
  '{"left":null}',
  '{"left":1e30}',
  '{"left":1e-31}',
  '{"left":1,"shelf":1}',
  '{"left":{"m":1}}',
  '{"left":{}}',
  '{"shelf.m":1}',
])('the addition %s is refused, and changes nothing', async (data) => {
  const { a, env } = await twoShops(LAMP)
  const refusal = { code: 'SKERRY_PATCH_INVALID' }
  await expect(a.add(data)).rejects.toMatchObject(refusal)
  expect(await new Till().deliver(a, [{ kind: 'add', data, stamp: env.now() }])).toMatchObject([
    refusal,
  ])
  expect(a.data()).toBe(LAMP)
})

test.each([
  ['office', 'till-1'],
  ['a'.repeat(32), 'b'.repeat(32)],
])('a patched entry costs at most 52 bytes more, written by %s and %s', async (first, second) => {
  const sizes: number[] = []
  for (const write of ['set', 'patch'] as const) {
    const env = new VirtualEnv()
    const [a, b] = [await shop(first, env), await shop(second, env)]
    await b.take(await a.set(LAMP))
    env.advance(1000 * HOUR_MS)
    sizes.push(pack(entryTuple(await b[write](write === 'set' ? LAMP : '{"price":25}'))).length)
  }
  expect(sizes[1]! - sizes[0]!).toBeLessThanOrEqual(52)
})

describe('a stocktake at the office', () => {
  test('has exactly the later sales of a shop on top, which is offline for 100 of them', async () => {
    const { a, b, env } = await twoShops(LAMP)
    for (let sale = 0; sale < 100; sale++) {
      if (sale === 40) await a.patch('{"left":500}')
      env.advance(HOUR_MS)
      await sell(b)
      env.advance(HOUR_MS)
    }
    expect(await meet(a, b)).toBe(lamp({ left: 440 }))
  })

  test.each([5000, -5000])(
    'has the later sales of a shop on top whose clock was %i hours off',
    async (hours) => {
      const [right, wrong] = [new VirtualEnv(), new VirtualEnv()]
      const [a, b] = [await shop('a', right), await shop('b', wrong)]
      await b.take(await a.set(LAMP))
      right.advance(6000 * HOUR_MS)
      wrong.advance((6000 + hours) * HOUR_MS)
      for (const [act, at] of [
        [sell, b],
        [recount, a],
        [sell, b],
        [sell, a],
        [sell, b],
      ] as const) {
        await act(at)
        for (const env of [right, wrong]) env.advance(HOUR_MS)
      }
      b.store.correctClock(right.now() - wrong.now())
      expect(await b.store.restamp()).toBe(1)
      expect(await meet(a, b)).toBe(lamp({ left: 7 }))
      expect(timestampOf(await a.entry())).toBeLessThan(right.now())
    },
  )
})

test('a full overwrite that is restamped after a clock correction erases only the additions before its new timestamp', async () => {
  const { a, b, env } = await twoShops(LAMP)
  await sell(b)
  env.advance(2 * HOUR_MS)
  await b.add('{"left":-2}')
  a.store.correctClock(BigInt(HOUR_MS) * 1_000_000n)
  expect(await a.store.restamp()).toBe(1)
  expect(await meet(a, b)).toBe(lamp({ left: 8 }))
})

test.each([
  ['{"price":25,"shelf":"A1","left":10}', [['left']]],
  ['{"price":25,"shelf":"A1","left":9}', []],
  ['{"price":25,"shelf":"A1","left":50}', []],
  [LAMP, []],
])('a sale that the whole write %s replaces is a certain conflict of %j', async (data, lost) => {
  const { a, b, env } = await twoShops(LAMP)
  await sell(a)
  env.advance(1000)
  const { contests } = await a.take(await b.set(data))
  expect(contests.filter(({ isCertain }) => isCertain).map(({ members }) => members)).toEqual(lost)
})

test.each([
  ['7', [['left']]],
  ['{}', []],
])(
  'a count in an empty object that %s replaces is a certain conflict of %j',
  async (data, lost) => {
    const { a, b, env } = await twoShops('{}')
    await sell(a)
    env.advance(1000)
    const { contests } = await a.take(await b.set(data))
    expect(contests.filter(({ isCertain }) => isCertain).map(({ members }) => members)).toEqual(
      lost,
    )
  },
)

test('a flat copy that is added to is no reset, even for an earlier sale that was on its way', async () => {
  const { a, b, env } = await twoShops(LAMP)
  const upgraded = await shop('upgraded', env)
  await sell(b)
  env.advance(1000)
  const { path, created, updated, origin, data } = await a.add('{"left":5}')
  await upgraded.take({ path, created, updated, origin, data })
  env.advance(1000)
  await upgraded.add('{"left":100}')
  await meet(a, upgraded)
  expect(await meet(b, upgraded)).toBe(lamp({ left: 114 }))
})

test('the fields of an entry count towards what a batch may write anew', async () => {
  const { a } = await twoShops(LAMP, { maxDataCharacters: 2000 })
  const sale = { op: 'patch', path: PATH, data: SALE, form: 'add' } as const
  await expect(a.state.batch(Array<typeof sale>(90).fill(sale))).rejects.toMatchObject({
    code: 'SKERRY_BATCH_TOO_HEAVY',
  })
  expect(a.data()).toBe(LAMP)
})

test('a change of a field does not bring back an entry whose delete is forgotten', async () => {
  const { a, env } = await twoShops(LAMP)
  const office = await shop('office', env)
  await office.store.raiseHorizons([{ key: '**', stamp: env.now() }])
  env.advance(1000)
  await office.store.merge([await a.add(SALE)], { peer: 'a', doubted: new Set([PATH]) })
  expect([office.data(), office.store.withheldCount]).toEqual([undefined, 1])
})

test('damaged merge metadata is refused, or merges without an error', async () => {
  const { a, b } = await twoShops(LAMP)
  await a.patch('{"price":25}')
  await sell(b)
  const entry = await a.add(SALE)
  const damaged = [...entry.members!.keys()].flatMap((at) =>
    [0, 5, 0x90, 0xc0, 0xff].map((byte): Entry => ({
      ...entry,
      members: entry.members!.with(at, byte),
    })),
  )
  const taken = damaged.filter((each) => mergeMetadataFault(each) === undefined)
  expect(taken.length).toBeLessThan(damaged.length / 2)
  for (const each of taken) await b.take(each)
  expect(mergeMetadataFault(await b.entry())).toBeUndefined()
})

describe('additions of an offline client', () => {
  const sales = (from: bigint, length: number) =>
    Array.from(
      { length },
      (_, i) => ({ kind: 'add', data: SALE, stamp: from + BigInt(i) }) as const,
    )

  test('count once, though answers are lost and it goes from node to node', async () => {
    const { a, b, env } = await twoShops('{"left":1000}')
    const till = new Till()
    for (const [lost, answered] of [
      [a, a],
      [a, b],
      [b, b],
      [b, a],
      [a, b],
    ] as const) {
      const writes = sales(env.now(), 100)
      await till.deliver(lost, writes.slice(0, 60))
      if (lost === b) await meet(a, b)
      await till.deliver(answered, writes)
      env.advance(1000)
    }
    expect(await meet(a, b)).toBe('{"left":500}')
  })

  test('are overruled by a later stocktake, but not by later changes of others', async () => {
    const { a, env } = await twoShops(LAMP)
    const writes = [...sales(env.now() - 5n, 1), ...sales(env.now() + 5n, 1)]
    await recount(a)
    env.advance(1000)
    await Promise.all([sell(a), a.patch('{"price":25}')])
    expect(await new Till().deliver(a, writes)).toEqual(['overruled', 'written'])
    expect(a.data()).toBe(lamp({ price: 25, left: 8 }))
  })

  test('wait for an entry that has not arrived, and outlast the collection of tombstones', async () => {
    const { a, env } = await twoShops(LAMP)
    const fresh = await shop('fresh', env)
    expect(await new Till().deliver(fresh, sales(env.now(), 2))).toEqual(['written', 'written'])
    const rule = { waitFor: [], keys: ['**'], linked: false, expired: env.now() - 1n }
    expect([await fresh.store.collect(rule), fresh.data()]).toEqual([0, undefined])
    // A peer without merge metadata takes it for a delete, which must lose.
    expect(timestampOf(await fresh.entry())).toBeLessThan(timestampOf(await a.entry()))
    expect(await meet(a, fresh)).toBe(lamp({ left: 8 }))
  })

  test('do not wait where a write filter has to see them', async () => {
    const env = new VirtualEnv()
    const fresh = await shop('fresh', env, { filters: { 'stock/*': { write: () => undefined } } })
    expect(await new Till().deliver(fresh, sales(env.now(), 1))).toMatchObject([{ status: 404 }])
  })

  test('are void on a deleted entry, unless it was made again before, and hold back no sale', async () => {
    const { a, b, env } = await twoShops(LAMP)
    await remove(a)
    env.advance(1000)
    await replace(b)
    env.advance(1000)
    const batch = [
      { kind: 'set', path: 'sales/1', data: '12', stamp: env.now() },
      { kind: 'add', path: PATH, data: SALE, stamp: env.now() + 1n },
    ] as const
    expect(await a.state.deliver('c'.repeat(32), [[...batch]])).toEqual(['partly'])
    expect([a.data(), a.store.readNow('sales/1')?.data]).toEqual([undefined, '12'])
    expect(await meet(a, b)).toBe('{"left":49}')
  })

  test.each([recount, replace])(
    'count on top of a number from a fast clock, if they are fresh',
    async (count) => {
      const { a, env } = await twoShops(LAMP)
      const ahead = new VirtualEnv()
      const fast = await shop('fast', ahead)
      const old = sales(env.now(), 1)
      env.advance(10_000)
      ahead.advance(55_000)
      await fast.take(await a.entry())
      await count(fast)
      await meet(a, fast)
      expect(await new Till().deliver(a, [...old, ...sales(env.now(), 2)])).toEqual([
        'overruled',
        'written',
        'written',
      ])
      expect(await meet(a, fast)).toMatch(/"left":4?8\}/)
    },
  )
})

test('a sale counts though its node took another sale and a stocktake in the same millisecond', async () => {
  const { a, b } = await twoShops(LAMP)
  const [till, stamp] = [new Till(), a.store.time() - 100n]
  await till.deliver(a, [{ kind: 'add', data: SALE, stamp }])
  await b.take(await a.entry())
  await till.deliver(a, [
    { kind: 'patch', data: '{"left":50}', stamp: stamp + 10n },
    { kind: 'add', data: '{"left":-2}', stamp: stamp + 20n },
  ])
  await b.patch('{"price":25}')
  expect(await meet(a, b)).toBe(lamp({ price: 25, left: 48 }))
})
