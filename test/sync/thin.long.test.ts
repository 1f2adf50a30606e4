import { expect, test } from 'vitest'
import { Crossings } from '../../src/sim/crossings.ts'
import { CALM } from '../../src/sim/network.ts'
import { ThinLine } from '../sim/thin-line.ts'
import { Compression, MAX_DEFLATED_BYTES } from '../../src/sync/link/compression.ts'
import { LONGEST_METERED_SILENCE_MS, LONGEST_SILENCE_MS } from '../../src/sync/link/wire.ts'
import { nodeZlib } from '../../src/sync/link/zlib.ts'
import { Traffic } from '../../src/sync/peers/traffic.ts'
import { bothWays } from '../../src/sync/protocol/sharing.ts'
import { firstWithin } from '../../src/sync/protocol/settings.ts'
import { Loop, loopNode } from './loop.ts'

// All times are simulated.

const FIRST = { first: ['prices/*'] }
const PLAIN = { compress: 'never' } as const

const linkOf = (line: ThinLine) => line.sync('shop').status().links[0]
const salesAtShop = async (line: ThinLine) =>
  (await line.store('shop').list('sales/*')).entries.length

test.each([
  ['slow', {}, {}, true],
  ['slow', { metered: true }, PLAIN, false],
  ['fast', {}, {}, false],
  ['fast', { metered: true }, {}, true],
  ['fast', {}, { compress: 'always' }, true],
] as const)('a %s link between %j and %j is compressed: %s', async (speed, shop, office, is) => {
  const line = new ThinLine()
  if (speed === 'fast') line.network.options = CALM
  await line.start('office', office)
  await line.write('office', 'prices', 500)
  await line.start('shop', shop)
  const { bytes } = await line.arrival('shop', 'prices', 500)
  expect([linkOf(line)?.compressed, bytes < 500 * 25]).toEqual([is, is])
})

test.each([
  ['is damaged', Uint8Array.of(0xff, 1, 2)],
  ['is too large', nodeZlib.deflate(new Uint8Array(MAX_DEFLATED_BYTES + 1), new Uint8Array())],
])('a compressed frame that %s is refused', (_what, bytes) => {
  expect(() => new Compression(nodeZlib).inflate(bytes)).toThrow('a compressed frame')
})

test('a metered link costs less than 10 MB a month at rest, and carries changes at once', async () => {
  const line = await ThinLine.linked({ metered: true, keys: ['prices/*'] })
  expect(await line.monthAtRest(2)).toBeLessThan(10e6)
  await line.write('office', 'prices', 1)
  expect((await line.arrival('shop', 'prices', 1)).seconds).toBeLessThan(1)
})

test.each([
  ['at rest', {}, 0, LONGEST_METERED_SILENCE_MS],
  ['after a write', {}, 1, LONGEST_SILENCE_MS + 1000],
  ['where tombstones expire soon', { tombstoneTtlMs: 60_000 }, 0, LONGEST_SILENCE_MS],
])('a dead metered link is closed %s', async (_when, options, writes, limitMs) => {
  const line = await ThinLine.linked({ metered: true, ...options })
  await line.world.run(1000)
  line.network.block('office', 'shop')
  await line.write('shop', 'sales', writes)
  expect(await line.world.runUntil(() => linkOf(line) === undefined, limitMs)).toBe(true)
})

test.each([
  ['shop', FIRST, {}],
  ['office', {}, FIRST],
])(
  'priority patterns of the %s overtake a backlog, and each change is sent once',
  async (_side, shop, office) => {
    const line = await ThinLine.linked({ ...shop, ...PLAIN }, office)
    const crossings = new Crossings(line.network)
    await line.write('office', 'sales', 3000)
    await line.world.run(1000)
    await line.write('office', 'prices', 300)
    await line.arrival('shop', 'prices', 300)
    expect(await salesAtShop(line)).toBeLessThan(1000)
    await line.world.run(90_000)
    expect([crossings.versions, crossings.total]).toEqual([3300, 3300])
    expect(line.sync('office').status().links[0]?.unacknowledged).toBe(0)
  },
)

test('a link that breaks after priority changes were sent loses nothing of the backlog', async () => {
  const line = await ThinLine.linked(FIRST)
  await line.write('office', 'sales', 2000)
  await line.write('office', 'prices', 1)
  await line.arrival('shop', 'prices', 1)
  line.network.reset('office', 'shop')
  expect(await salesAtShop(line)).toBeLessThan(2000)
  await line.world.run(60_000)
  expect(await salesAtShop(line)).toBe(2000)
})

test.each([[['**']], [['prices/*', 'sales/*']]])(
  'a new node that shares %j gets its priority patterns first',
  async (keys) => {
    const line = new ThinLine()
    await line.start('office')
    await line.write('office', 'prices', 200)
    await line.write('office', 'sales', 200)
    await line.start('shop', { keys, first: ['sales/*', 'prices/*'] })
    await line.arrival('shop', 'sales', 200)
    expect(line.store('shop').seq).toBe(200)
    await line.world.run(10_000)
    expect([line.store('shop').seq, linkOf(line)?.unrepaired]).toEqual([400, []])
  },
)

test('a peer learns only of the priority patterns that it may share', () => {
  expect(firstWithin(['wages/*', 'sales/**'], bothWays(['sales/7/*']))).toEqual(['sales/7/*'])
})

test('the traffic per pattern adds up to the bytes on the connection, and survives a restart', async () => {
  const line = await ThinLine.linked(FIRST)
  await line.write('office', 'prices', 20)
  await line.write('office', 'sales', 20)
  await line.world.run(5000)
  const { traffic } = line.sync('shop').status()
  expect(traffic).toMatchObject([{ peer: 'office', days: [line.network.carried.bytes] }])
  expect(traffic[0]?.today.map(({ key }) => key)).toEqual(['(link)', 'prices/*', 'sales/**'])
  await line.sync('shop').stop()
  await line.start('shop')
  await line.sync('shop').context.metadata.load()
  expect(line.sync('shop').status().traffic).toEqual(traffic)
})

test('traffic is counted by pattern and day, and forgotten after 31 days', async () => {
  const { store, env } = await loopNode(new Loop(), 'office')
  const traffic = new Traffic(store, env)
  const count = traffic.counter('shop', ['**'])
  const entries = [{ path: 'sales/1', created: 1n, updated: 0n, origin: 'shop', data: '1' }]
  count('sent', 2)
  count('received', 3, { kind: 'changes', since: 0, upTo: 1, entries })
  env.stepClock(2 * 86_400_000)
  count('received', 7)
  await traffic.save()
  expect(traffic.status[0]?.days).toEqual([7, 0, 5])
  expect(traffic.status[0]?.keys).toEqual([
    { key: '(link)', days: [7, 0, 2] },
    { key: 'sales/**', days: [0, 0, 3] },
  ])
  env.stepClock(31 * 86_400_000)
  await traffic.save()
  expect([traffic.status, await store.notes('traffic/')]).toEqual([[], []])
})
