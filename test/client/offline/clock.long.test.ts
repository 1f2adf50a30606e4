import { expect, onTestFinished, test, vi } from 'vitest'
import { timestampOf } from '../../../src/core/entry.ts'
import { doubtfulCounts } from '../../../src/core/merge/merge.ts'
import { baseText } from '../../../src/core/write-base.ts'
import { said } from '../../store/suite/scene.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { system } from '../../../src/client/system.ts'
import { connected } from '../connected.ts'
import { FastEnv, shop } from './clock-scene.ts'

const HOUR_NS = 3_600_000_000_000n

/** A shop whose clock is off, with an office and a till whose clocks are right. Both nodes have the office's `stock`. */
async function fleet(aheadNs: bigint, client: 'current' | '0.5.0' = 'current') {
  const isReleased = client === '0.5.0'
  const scene = await shop(isReleased)
  const { env, node, status } = scene
  const right = new ManualEnv()
  const office = await runningNode({ id: 'office' }, right)
  const clocks = [
    vi.spyOn(system, 'nowMs').mockImplementation(() => Number(right.now() / 1_000_000n)),
    vi.spyOn(system, 'monotonicMs').mockImplementation(() => right.monotonicMs()),
  ]
  onTestFinished(() => clocks.forEach((clock) => clock.mockRestore()))
  const pass = (ms = 120_000) => [env, right].forEach((each) => each.advance(ms))
  const exchange = async () => {
    for (const [from, to] of [
      [office, node],
      [node, office],
    ] as const)
      await to.store.merge([(await from.store.newest('stock'))!], { peer: from.store.nodeId })
    return (await office.state.get('stock'))?.data
  }
  env.aheadNs = 0n
  await office.state.set('stock', { left: 0 })
  await exchange()
  pass()
  env.aheadNs = aheadNs
  return {
    ...{ ...scene, office, pass, exchange },
    uncertain: async () => doubtfulCounts((await office.store.newest('stock'))!),
    setTillClock: (aheadNs: bigint) =>
      clocks[0]!.mockImplementation(() => Number((right.now() + aheadNs) / 1_000_000n)),
    read: async () => [timestampOf((await node.store.read('stock'))!)],
    delivered: () => expect.poll(() => status.state.pending, { interval: 2 }).toBe(0),
    /** Delivers a write of another till, which is connected. */
    other: (kind: 'set' | 'patch' | 'add', left: number, reportsSteps = true) =>
      node.state.text.deliver('c'.repeat(32), [
        {
          kind,
          path: 'stock',
          data: `{"left":${left}}`,
          stamp: node.store.time(),
          step: reportsSteps ? 0n : undefined,
        },
      ]),
    correct: () => {
      env.aheadNs = 0n
      return node.store.restamp()
    },
  }
}

const stock = (op: 'set' | 'patch' | 'add', left: number) => [{ op, path: 'stock', data: { left } }]

test.each([HOUR_NS, -HOUR_NS])(
  "a node whose clock was off by %i ns gives a till's sales their real times",
  async (aheadNs) => {
    const { office, connect, pass, correct, exchange } = await fleet(aheadNs)
    pass(7_200_000)
    const till = await connect()
    await till.write(stock('add', -1))
    pass()
    await office.state.patch('stock', { left: 10 })
    pass()
    await till.write(stock('add', -2))
    await correct()
    expect(await exchange()).toEqual({ left: 8 })
  },
)

test.each([HOUR_NS, -HOUR_NS])(
  'an old offline edit keeps its time at a node whose clock was off by %i ns',
  async (aheadNs) => {
    const { env, office, connect, pass, delivered, correct, exchange } = await fleet(0n)
    const till = await connect()
    till.lost()
    await till.write(stock('patch', 1))
    pass()
    await office.state.patch('stock', { left: 10 })
    pass(7_200_000)
    env.aheadNs = aheadNs
    await till.reconnect()
    await delivered()
    await till.write(stock('add', -2))
    await correct()
    expect(await exchange()).toEqual({ left: 8 })
  },
)

test.each([
  ['set', 'the shop', 'after'],
  ['set', 'the office', 'after'],
  ['patch', 'the office', 'after'],
  ['patch', 'the office', 'before'],
] as const)(
  'an unanswered %s at a fast shop, resent to %s %s the correction, keeps the sales since',
  async (op, where, when) => {
    const { node, office, status, connect, pass, delivered, correct, exchange } =
      await fleet(HOUR_NS)
    await (await connect('loses answers')).write(stock(op, 10))
    pass()
    await node.state.add('stock', { left: -3 })
    pass()
    if (when === 'after') await correct().then(exchange)
    await connect('works', where === 'the shop' ? node : office)
    await delivered()
    await correct()
    expect([await exchange(), status.state.overruled]).toEqual([{ left: 7 }, []])
  },
)

test.each(['set', 'patch'] as const)(
  'at a slow node, each %s follows the version that was read, and takes effect once at two nodes',
  async (op) => {
    const { node, office, connect, read, dataAt, delivered, exchange } = await fleet(-HOUR_NS)
    const seen = await read()
    await (await connect()).write(stock(op, 5), undefined, seen)
    await (await connect('loses answers')).write(stock(op, 10), undefined, seen)
    await node.state.add('stock', { left: -3 })
    expect(await dataAt('stock')).toEqual({ left: 7 })
    await connect('works', office)
    await delivered()
    expect(await exchange()).toEqual({ left: 7 })
  },
)

test.each([
  ['set', { left: 20 }, { left: 20 }],
  ['patch', { left: 20 }, { left: 20 }],
  ['add', { left: -3 }, { left: -5 }],
  ['patch', { name: 'lamp' }, { left: 10, name: 'lamp' }],
] as const)(
  'an offline edit of a future-dated version keeps a later %s of %j',
  async (op, data, result) => {
    const { node, connect, read, pass, dataAt, delivered } = await fleet(0n)
    const entry = (await node.store.read('stock'))!
    const future = { ...entry, updated: entry.created + HOUR_NS, overrules: true as const }
    await node.store.merge([future], { peer: 'office' })
    for (const left of [-1, -1]) await node.state.add('stock', { left })
    const till = await connect()
    till.lost()
    await till.write(stock('patch', 10), undefined, await read())
    pass()
    await node.state[op]('stock', data as { left: number })
    await till.reconnect()
    await delivered()
    expect(await dataAt('stock')).toEqual(result)
  },
)

test('an offline edit that is set back at a slow node still follows the version that was read', async () => {
  const { env, connect, read, dataAt, delivered } = await fleet(0n)
  const till = await connect()
  till.lost()
  await till.write(stock('patch', 10), undefined, await read())
  env.aheadNs = -HOUR_NS
  await till.reconnect()
  await delivered()
  expect(await dataAt('stock')).toEqual({ left: 10 })
})

test.each([
  ['the node', 'kept running'],
  ['the till', 'was restarted'],
])(
  'after a slow clock is corrected, a waiting sale follows a stocktake by %s, if the app %s',
  async (counter, app) => {
    const { node, connect, pass, dataAt, delivered, correct } = await fleet(-HOUR_NS)
    pass(7_200_000)
    const till = await connect()
    if (counter === 'the till') await till.write(stock('set', 10))
    else await node.state.set('stock', { left: 10 })
    till.lost()
    pass()
    await till.write(stock('add', -1))
    expect(await correct()).toBe(1)
    await (app === 'kept running' ? till.reconnect() : connect())
    await delivered()
    expect(await dataAt('stock')).toEqual({ left: 9 })
  },
)

test("a till's sales from before its node's clock ran fast keep their times", async () => {
  const { env, office, connect, pass, correct, exchange } = await fleet(0n)
  pass(7_200_000)
  await office.state.patch('stock', { left: 10 })
  pass()
  await (await connect()).write(stock('add', -1))
  pass()
  env.aheadNs = HOUR_NS
  await (await connect()).write(stock('add', -2))
  expect([await correct(), await exchange()]).toEqual([1, { left: 7 }])
})

test.each(['set', 'patch'] as const)(
  "a %s that waited through the correction of a fast shop keeps another till's later sale",
  async (op) => {
    const { node, connect, pass, dataAt, delivered, correct } = await fleet(HOUR_NS)
    const till = await connect()
    till.lost()
    await till.write(stock(op, 10))
    pass()
    await node.state.text.deliver('c'.repeat(32), [
      { kind: 'add', path: 'stock', data: '{"left":-3}', stamp: node.store.time() },
    ])
    pass()
    await correct()
    await till.reconnect()
    await delivered()
    expect(await dataAt('stock')).toEqual({ left: 7 })
  },
)

const WAITS = (['current', '0.5.0'] as const).flatMap((client) =>
  [60, 3, -3, -60].flatMap((offMin) => [0, 90].map((awayMin) => ({ client, offMin, awayMin }))),
)

test.each(WAITS)(
  'the waiting writes of a $client client keep their order with corrected ones: $offMin min off, back after $awayMin min',
  async ({ client, offMin, awayMin }) => {
    const { connect, pass, other, delivered, correct, exchange } = await fleet(
      (BigInt(offMin) * HOUR_NS) / 60n,
      client,
    )
    pass(7_200_000)
    const till = await connect()
    till.lost()
    for (const write of [
      () => till.write(stock('add', -1)),
      () => other('add', -2),
      () => till.write(stock('patch', 100)),
      () => other('add', -4),
      () => till.write(stock('add', -8)),
    ]) {
      await write()
      pass(100_000)
    }
    expect(await correct()).toBe(1)
    pass(awayMin * 60_000)
    await connect()
    await delivered()
    expect(await exchange()).toEqual({ left: 88 })
  },
)

test.each([
  [HOUR_NS, 'is never corrected'],
  [-HOUR_NS, 'is never corrected'],
  [HOUR_NS, 'keeps its timestamps'],
  [-HOUR_NS, 'keeps its timestamps'],
])(
  'a waiting stocktake keeps its place in an entry that was dated %i ns off and %s',
  async (aheadNs, how) => {
    const { env, connect, pass, other, dataAt, delivered, correct } = await fleet(aheadNs)
    pass(7_200_000)
    const till = await connect()
    till.lost()
    await other('add', -1, false)
    pass()
    await till.write(stock('patch', 10))
    pass()
    await other('add', -3, false)
    if (how === 'is never corrected') env.aheadNs = 0n
    else expect(await correct()).toBe(0)
    pass(7_200_000)
    await connect()
    await delivered()
    expect(await dataAt('stock')).toEqual({ left: 7 })
  },
)

test.each([
  ['add', 9],
  ['patch', -1],
] as const)(
  "a waiting %s that a slow clock has dated follows the office's earlier stocktake",
  async (op, left) => {
    const { node, office, connect, pass, delivered, correct, exchange } = await fleet(-HOUR_NS)
    await node.state.set('opened', true)
    const till = await connect()
    till.lost()
    await office.state.patch('stock', { left: 10 })
    pass()
    await till.write(stock(op, -1))
    await correct().then(exchange)
    await connect()
    await delivered()
    expect(await exchange()).toEqual({ left })
  },
)

test('an offline edit from after a correction is not taken for one of the fast clock', async () => {
  const { connect, pass, other, delivered, correct, exchange } = await fleet(HOUR_NS)
  pass(1_800_000)
  await other('patch', 5)
  await correct()
  const till = await connect()
  till.lost()
  pass(3_000_000)
  await till.write(stock('patch', 10))
  pass()
  await connect()
  await delivered()
  expect(await exchange()).toEqual({ left: 10 })
})

test.each(
  (['current', '0.5.0'] as const).flatMap((client) =>
    ['unanswered', 'unsent'].flatMap((state) =>
      [0, 90].map((awayMin) => ({ client, state, awayMin })),
    ),
  ),
)(
  'an $state stocktake of a $client client at a fast shop, sent to the office after $awayMin min, keeps later sales',
  async ({ client, state, awayMin }) => {
    const { office, connect, pass, other, delivered, correct, exchange } = await fleet(
      HOUR_NS,
      client,
    )
    const till = await connect('loses answers')
    if (state === 'unsent') till.lost()
    await till.write(stock('patch', 10))
    pass()
    await other('add', -3, client === 'current')
    pass()
    await correct().then(exchange)
    pass(awayMin * 60_000)
    await connect('works', office)
    await delivered()
    expect(await exchange()).toEqual({ left: 7 })
  },
)

test('a till can patch again and again an entry that it has set over a future-dated one', async () => {
  const { env, node, connect, dataAt } = await shop()
  await node.state.set('stock', { left: 0 })
  env.aheadNs = 0n
  const till = await connect()
  await till.write(stock('set', 1))
  for (const left of [2, 3]) await till.write(stock('patch', left))
  expect(await dataAt('stock')).toEqual({ left: 3 })
})

test.each([HOUR_NS, -HOUR_NS])(
  'a connected device takes a step of %i ns without going offline',
  async (stepNs) => {
    const env = new FastEnv()
    const node = await runningNode({}, env)
    const client = connected(node.url, { offline: true })
    await client.sync.caughtUp()
    const troubles: unknown[] = []
    client.sync.subscribe(({ online, lastError }) => {
      if (!online || lastError) troubles.push(lastError)
    })
    env.aheadNs += stepNs
    await client.set('during', 1)
    await expect.poll(() => node.state.get('during')).not.toBeNull()
    await client.set('after', 2)
    const offNs = timestampOf((await node.store.read('after'))!) - node.store.time()
    expect(Math.abs(Number(offNs))).toBeLessThan(HOUR_NS / 2n)
    expect(troubles).toEqual([])
  },
)

test('a write between the setting of a fast clock and the correction gets its real time', async () => {
  const { env, node, connect, pass, dataAt, delivered, correct } = await fleet(HOUR_NS)
  await node.state.set('opened', true)
  env.aheadNs = 0n
  await node.state.set('stock', { left: 10 })
  const till = await connect()
  till.lost()
  pass()
  await till.write(stock('add', -1))
  pass()
  await correct()
  await connect()
  await delivered()
  expect(await dataAt('stock')).toEqual({ left: 9 })
})

const MINUTES_NS = HOUR_NS / 6n

test.each([
  ['patch', '0.5.0', 'after', MINUTES_NS],
  ['set', '0.5.0', 'after', MINUTES_NS],
  ['patch', 'current', 'before', MINUTES_NS],
  ['patch', 'current', 'after', -MINUTES_NS],
] as const)(
  'a %s of a %s client that reaches the office %s a correction of %i ns makes the counter uncertain',
  async (op, client, when, aheadNs) => {
    const { office, connect, pass, other, delivered, correct, exchange, uncertain } = await fleet(
      aheadNs,
      client,
    )
    pass(900_000)
    const till = await connect()
    till.lost()
    await other('add', -1)
    pass()
    await till.write(stock(op, 10))
    pass()
    await other('add', -3)
    await correct()
    if (when === 'after') await exchange()
    pass(900_000)
    const moved = await connect('works', office)
    await delivered()
    await exchange()
    expect(await uncertain()).toEqual(['left'])
    await moved.write(stock('patch', 7))
    expect([await exchange(), await uncertain()]).toEqual([{ left: 7 }, []])
  },
)

test.each([
  ['patch', 'add', 'kept running'],
  ['patch', 'add', 'was restarted'],
  ['add', 'patch', 'was restarted'],
] as const)(
  'if both clocks are set back, a waiting %s before a corrected %s is in order or reported: the app %s',
  async (waiting, later, app) => {
    const { connect, pass, other, delivered, correct, exchange, uncertain, setTillClock } =
      await fleet(MINUTES_NS)
    setTillClock(MINUTES_NS)
    const till = await connect()
    till.lost()
    await till.write(stock(waiting, 10))
    pass()
    await other(later, -3)
    setTillClock(0n)
    await correct()
    pass(900_000)
    await (app === 'kept running' ? till.reconnect() : connect())
    await delivered()
    const data = await exchange()
    expect(await uncertain()).toEqual(app === 'kept running' ? [] : ['left'])
    if (app === 'kept running') expect(data).toEqual({ left: 7 })
  },
)

test.each(['an old error of the node', 'the delay of an offline sale'])(
  "a step of a till's own clock that equals %s leaves its stocktake alone",
  async (match) => {
    const { env, node, office, connect, pass, other, delivered, correct, exchange, setTillClock } =
      await fleet(0n)
    if (match === 'an old error of the node') {
      env.aheadNs = MINUTES_NS
      await other('add', -1)
      await correct()
      env.aheadNs = 48n * HOUR_NS
    } else {
      const seller = await connect('works', office)
      seller.lost()
      await seller.write(stock('add', -1))
      pass(600_000)
      await seller.reconnect()
      await delivered()
      await exchange()
    }
    setTillClock(env.aheadNs - MINUTES_NS)
    const till = await connect()
    till.lost()
    await other('add', -2)
    pass()
    await till.write(stock('patch', 10))
    pass()
    setTillClock(env.aheadNs)
    await connect()
    await delivered()
    expect(await node.state.get('stock')).toMatchObject({ data: { left: 10 } })
  },
)

test.each([
  [MINUTES_NS, 'the shop', ['left']],
  [-MINUTES_NS, 'the shop', ['left']],
  [MINUTES_NS, 'the office', []],
])(
  'sales around a stocktake that was dated %i ns off reach the office from a till of %s: uncertain are %j',
  async (aheadNs, home, counters) => {
    const { node, office, connect, pass, other, delivered, correct, exchange, uncertain } =
      await fleet(aheadNs)
    pass(900_000)
    const till = await connect('works', home === 'the shop' ? node : office)
    if (home === 'the shop') till.lost()
    await till.write(stock('add', -1))
    pass()
    await other('patch', 10)
    pass()
    await till.write(stock('add', -3))
    await correct()
    pass(900_000)
    await connect('works', office)
    await delivered()
    await exchange()
    expect(await uncertain()).toEqual(counters)
  },
)

test.each([
  ['patch', 'after', ['left']],
  ['set', 'after', ['left']],
  ['patch', 'before', []],
] as const)(
  "a slow shop's corrected %s erases a sale at the office that was made %s it: uncertain are %j",
  async (op, when, counters) => {
    const { node, office, connect, pass, other, delivered, correct, exchange, uncertain } =
      await fleet(-MINUTES_NS)
    pass(900_000)
    const till = await connect()
    till.lost()
    await till.write(stock('add', -1))
    pass()
    await other(op, 10)
    pass()
    if (when === 'after') await till.write(stock('add', -3))
    await correct()
    pass()
    const moved = await connect('works', office)
    await delivered()
    await office.store.merge([(await node.store.newest('stock'))!], { peer: node.store.nodeId })
    expect([await exchange(), await uncertain()]).toEqual([{ left: 10 }, counters])
    expect(doubtfulCounts((await node.store.newest('stock'))!)).toEqual(counters)
    await moved.write(stock('patch', 7))
    expect([await exchange(), await uncertain()]).toEqual([{ left: 7 }, []])
  },
)

test.each([
  ['is right', 0n],
  ['was a day fast', 24n * HOUR_NS],
])(
  'a stocktake replaces the earlier offline sale of a till whose clock %s, and is certain',
  async (_, aheadNs) => {
    const { office, connect, pass, delivered, exchange, uncertain, setTillClock } = await fleet(0n)
    setTillClock(aheadNs)
    const till = await connect()
    till.lost()
    await till.write(stock('add', -1))
    pass()
    await office.state.patch('stock', { left: 10 })
    pass()
    setTillClock(0n)
    await connect()
    await delivered()
    expect([await exchange(), await uncertain()]).toEqual([{ left: 10 }, []])
  },
)

test.each(
  (['set', 'patch'] as const).flatMap((op) =>
    (
      [
        'the office after the merge',
        'the office before the merge',
        'the shop, with its own clock set back',
      ] as const
    ).map((to) => [op, to] as const),
  ),
)(
  'a waiting %s that replaces a later, corrected value is a conflict, if a till sends it to %s',
  async (op, to) => {
    const {
      node,
      office,
      status,
      connect,
      pass,
      other,
      read,
      delivered,
      correct,
      exchange,
      setTillClock,
    } = await fleet(MINUTES_NS)
    const staysAtShop = to.startsWith('the shop')
    if (staysAtShop) setTillClock(MINUTES_NS)
    const till = await connect()
    till.lost()
    const seen = await read()
    const base = baseText(seen[0]!, { left: 0 }, op === 'patch' ? { left: 1 } : undefined, [])!
    await till.write(stock(op, 1), undefined, seen, [base])
    pass()
    await other('patch', 2)
    setTillClock(0n)
    await correct()
    if (to === 'the office after the merge') await exchange()
    pass(900_000)
    await connect('works', staysAtShop ? node : office)
    await delivered()
    if (to === 'the office before the merge') {
      const [ofShop, ofOffice] = [
        await node.store.newest('stock'),
        await office.store.newest('stock'),
      ]
      const merges = [
        await office.store.merge([ofShop!], { peer: node.store.nodeId }),
        await node.store.merge([ofOffice!], { peer: 'office' }),
      ]
      for (const { contests } of merges)
        expect(contests).toMatchObject([{ loser: { data: '{"left":2}' } }])
    } else {
      expect(status.state.conflicts).toEqual([
        { path: 'stock', fields: ['left'], replaced: { left: 2 } },
      ])
    }
    expect(await exchange()).toEqual({ left: 1 })
  },
)

test.each([
  ['all', 0],
  ['some', 1],
])(
  'a fast shop corrects each sale, after the office has acknowledged %s of an earlier series',
  async (_, unacknowledged) => {
    const { env, node, office, pass, other, correct, exchange } = await fleet(0n)
    const sellThrice = async () => {
      for (const left of [-1, -2, -4]) await other('add', left).then(() => pass())
    }
    await sellThrice()
    await node.store.saveAcknowledgements([said('office', '**', node.store.seq - unacknowledged)])
    env.aheadNs = HOUR_NS
    await sellThrice()
    await office.state.patch('stock', { left: 10 })
    await correct()
    expect(await exchange()).toEqual({ left: 10 })
  },
)

test("a sale that waited while its shop's clock went fast does not keep another from being corrected", async () => {
  const { env, office, connect, pass, other, delivered, correct, exchange } = await fleet(0n)
  const till = await connect()
  till.lost()
  await till.write(stock('add', -1))
  pass()
  env.aheadNs = HOUR_NS
  await other('add', -2)
  pass()
  await till.reconnect()
  await delivered()
  await office.state.patch('stock', { left: 10 })
  await correct()
  expect(await exchange()).toEqual({ left: 10 })
})

test.each([
  ['set', 'was fast', HOUR_NS, 0n],
  ['patch', 'was fast', HOUR_NS, 0n],
  ['set', 'is slow', 0n, -HOUR_NS],
  ['patch', 'is slow', 0n, -HOUR_NS],
] as const)(
  "a till's %s replaces the sales that it has read, at a shop whose clock %s",
  async (op, _, atSale, atStocktake) => {
    const { env, node, connect, pass, other, read, correct, exchange, uncertain } =
      await fleet(atSale)
    pass(7_200_000)
    await other('add', -1, false)
    pass()
    env.aheadNs = atStocktake
    await (await connect()).write(stock(op, 10), undefined, await read())
    pass()
    await node.state.add('stock', { left: -2 })
    await correct()
    expect([await exchange(), await uncertain()]).toEqual([{ left: 8 }, ['left']])
  },
)

test.each(['current', '0.5.0'] as const)(
  'a waiting stocktake of a %s client between a future-dated sale and a later one keeps both, and is uncertain',
  async (client) => {
    const { node, connect, pass, other, read, delivered, correct, exchange, uncertain } =
      await fleet(HOUR_NS, client)
    await other('add', -1, false)
    await correct()
    const till = await connect()
    till.lost()
    await till.write(stock('patch', 10), undefined, await read())
    pass()
    await node.state.add('stock', { left: -2 })
    await till.reconnect()
    await delivered()
    expect([await exchange(), await uncertain()]).toEqual([{ left: 7 }, ['left']])
  },
)

test.each([
  ['before', ['left']],
  ['after', []],
])(
  "the office's stocktake from %s a sale that a slow shop can't correct: uncertain are %j",
  async (when, counters) => {
    const { env, node, office, connect, pass, other, correct, exchange, uncertain } =
      await fleet(0n)
    pass(7_200_000)
    await other('add', -1)
    await node.store.saveAcknowledgements([said('office', '**', node.store.seq)])
    env.aheadNs = -HOUR_NS
    pass()
    if (when === 'before') await office.state.patch('stock', { left: 10 })
    pass()
    await (await connect()).write(stock('add', -2))
    pass()
    if (when === 'after') await office.state.patch('stock', { left: 10 })
    await correct()
    expect([await exchange(), await uncertain()]).toEqual([{ left: 10 }, counters])
  },
)

test.each(['set', 'patch'] as const)(
  "a till's future-dated %s that erases a disconnected node's sale is uncertain, however late they link",
  async (op) => {
    const { office, connect, pass, other, read, delivered, correct, exchange, uncertain } =
      await fleet(HOUR_NS)
    await other('add', -1, false)
    await correct()
    const till = await connect()
    till.lost()
    for (const left of [9, 10]) await till.write(stock(op, left), undefined, await read())
    pass()
    await till.reconnect()
    await delivered()
    await office.state.add('stock', { left: -2 })
    pass(7_200_000)
    expect([await exchange(), await uncertain()]).toEqual([{ left: 10 }, ['left']])
    await till.write(stock(op, 8), undefined, await read())
    expect([await exchange(), await uncertain()]).toEqual([{ left: 8 }, []])
  },
)

test.each(['the shop', 'the office'])(
  'a stocktake at %s is uncertain if a sale after a slow clock was set right prevents the correction',
  async (where) => {
    const { env, node, office, pass, correct, exchange, uncertain } = await fleet(-HOUR_NS)
    await (where === 'the shop' ? node : office).state.patch('stock', { left: 10 })
    pass()
    await node.state.add('stock', { left: -1 })
    pass()
    env.aheadNs = 0n
    await node.state.add('stock', { left: -2 })
    await correct().then(exchange)
    expect(await uncertain()).toEqual(['left'])
  },
)

test('a waiting sale that stays on top of a later stocktake at a slow shop is uncertain', async () => {
  const { env, node, connect, pass, read, delivered, correct, exchange, uncertain } =
    await fleet(0n)
  const till = await connect()
  till.lost()
  await till.write(stock('add', -1), undefined, await read())
  pass()
  env.aheadNs = -HOUR_NS
  await node.state.patch('stock', { left: 10 })
  await till.reconnect()
  await delivered()
  await correct()
  expect([await exchange(), await uncertain()]).toEqual([{ left: 9 }, ['left']])
})
