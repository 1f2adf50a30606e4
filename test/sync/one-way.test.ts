import { expect, test } from 'vitest'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Direction } from '../../src/sync/protocol/sharing.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

const repairIntervalMs = 5000
const keys = ['prices/*', 'sales/*']
const directions = new Map<string, Direction>([
  ['prices/*', 'pull'],
  ['sales/*', 'push'],
])

/** A shop that takes prices from head office, and sends its sales there. */
async function chain() {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { collectIntervalMs: 1000 })
  const shop = await loopNode(loop, 'shop', {
    leader: 'office',
    keys,
    directions,
    repairIntervalMs,
  })
  await loop.settled()
  return { loop, office, shop }
}

async function contents({ store }: LoopNode): Promise<Record<string, string | null>> {
  const { entries } = await store.list('**')
  return Object.fromEntries(entries.map(({ path, data }) => [path, data] as const).sort())
}

const remove = (node: LoopNode, path: string) => node.store.write([{ path, decide: () => null }])

/** Lets the link begin anew, and all repairs and collections be done that are due. */
async function meetAgain(loop: Loop, ...nodes: LoopNode[]): Promise<void> {
  loop.cut()
  loop.cut(false)
  for (let seconds = 0; seconds < 35; seconds++) {
    for (const { env } of nodes) env.advance(1000)
    await loop.settled()
  }
}

test('pulled entries reach the follower, pushed entries reach the leader, and other entries stay local', async () => {
  const { loop, office, shop } = await chain()
  await put(office, 'prices/1', 199)
  await put(office, 'wages/1', 1)
  await put(shop, 'sales/1', 2)
  await put(shop, 'notes/1', 3)
  await loop.settled()
  expect(await contents(shop)).toEqual({ 'notes/1': '3', 'prices/1': '199', 'sales/1': '2' })
  expect(await contents(office)).toEqual({ 'prices/1': '199', 'sales/1': '2', 'wages/1': '1' })
  const [link] = shop.sync.status().links
  expect(link).toMatchObject({ keys, pulled: ['prices/*'], pushed: ['sales/*'], unrepaired: [] })
  expect(office.sync.status().links[0]).toMatchObject({ pulled: ['sales/*'], pushed: ['prices/*'] })
})

test('a one-way pattern never replicates in the opposite direction, by stream or by repair', async () => {
  const { loop, office, shop } = await chain()
  await put(shop, 'sales/1', 2)
  await loop.settled()
  await put(office, 'sales/1', 0)
  await put(office, 'sales/2', 0)
  await loop.settled()
  await meetAgain(loop, office, shop)
  expect(await contents(shop)).toEqual({ 'sales/1': '2' })
  expect(await contents(office)).toEqual({ 'sales/1': '0', 'sales/2': '0' })
})

test.each([
  ['a backup', true],
  ['a snapshot of its disk', false],
])(
  'a follower that starts from %s gets back the entries that it has pushed since, once',
  async (_, isRestore) => {
    const { loop, office, shop } = await chain()
    await put(shop, 'sales/1', 1)
    await loop.settled()
    const backup = shop.engine.copy()
    await put(shop, 'sales/2', 2)
    await loop.settled()
    await shop.sync.stop()
    if (isRestore) await (await LocalStore.open(backup, new VirtualEnv(99))).renewEpoch()
    const options = { leader: 'office', keys, directions, engine: backup.copy() }
    const again = await loopNode(loop, 'shop', options)
    await meetAgain(loop, office, again)
    expect(await contents(again)).toEqual({ 'sales/1': '1', 'sales/2': '2' })
    await put(office, 'sales/2', 0)
    await put(again, 'sales/3', 3)
    await meetAgain(loop, office, again)
    expect(await contents(again)).toEqual({ 'sales/1': '1', 'sales/2': '2', 'sales/3': '3' })
    expect(await contents(office)).toEqual({ 'sales/1': '1', 'sales/2': '0', 'sales/3': '3' })
  },
)

test('an entry that the receiver deletes stays deleted there, however often it is offered again', async () => {
  const { loop, office, shop } = await chain()
  for (const path of ['sales/1', 'sales/2', 'sales/3']) await put(shop, path, 2)
  await loop.settled()
  await remove(office, 'sales/1')
  await remove(shop, 'sales/2')
  await loop.settled()
  for (let times = 0; times < 3; times++) await meetAgain(loop, office, shop)
  expect(await contents(office)).toEqual({ 'sales/3': '2' })
  expect(await contents(shop)).toEqual({ 'sales/1': '2', 'sales/3': '2' })
  expect(office.sync.status().withheld).toBe(0)
  // The delete of the shop has done its work everywhere.
  expect(await office.store.newest('sales/2')).toBeUndefined()
  await remove(shop, 'sales/1')
  await loop.settled()
  await meetAgain(loop, office, shop)
  expect(await office.store.newest('sales/1')).toBeUndefined()
})

test("a version written before its pattern became one-way is replaced by the leader's version", async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office')
  const shop = await loopNode(loop, 'shop', {
    leader: 'office',
    keys,
    directions,
    repairIntervalMs,
  })
  loop.cut()
  await put(office, 'prices/1', 199)
  await put(office, 'prices/2', 5)
  await put(office, 'prices/3', 7)
  await remove(office, 'prices/3')
  shop.env.advance(5000)
  for (const path of ['prices/1', 'prices/3']) await put(shop, path, 1)
  loop.cut(false)
  await meetAgain(loop, office, shop)
  expect(await contents(shop)).toEqual({ 'prices/1': '199', 'prices/2': '5' })
  expect(await contents(office)).toEqual({ 'prices/1': '199', 'prices/2': '5' })
  await put(office, 'prices/1', 189)
  await loop.settled()
  expect(await contents(shop)).toEqual({ 'prices/1': '189', 'prices/2': '5' })
})

test('an entry that the leader lacks is not deleted on any node', async () => {
  const loop = new Loop()
  const shop = await loopNode(loop, 'shop', {
    leader: 'office',
    keys,
    directions,
    repairIntervalMs,
  })
  await put(shop, 'prices/1', 199)
  const office = await loopNode(loop, 'office')
  await meetAgain(loop, office, shop)
  expect(shop.sync.status().links).toMatchObject([{ open: true, unrepaired: [] }])
  expect(await contents(shop)).toEqual({ 'prices/1': '199' })
  expect(await contents(office)).toEqual({})
})

test('a follower forwards pulled entries to its peers, and does not accept their changes to them', async () => {
  const { loop, office, shop } = await chain()
  const till = await loopNode(loop, 'till', { peers: ['shop'] })
  await put(office, 'prices/1', 199)
  await loop.settled()
  expect(await contents(till)).toEqual({ 'prices/1': '199' })
  await put(till, 'prices/1', 1)
  await put(till, 'sales/1', 2)
  await loop.settled()
  await meetAgain(loop, office, shop, till)
  expect(await contents(office)).toEqual({ 'prices/1': '199', 'sales/1': '2' })
  expect(await contents(shop)).toEqual({ 'prices/1': '199', 'sales/1': '2' })
})

test('a pattern that becomes two-way again converges with the next repair', async () => {
  const loop = new Loop()
  const engine = new MemoryEngine()
  const office = await loopNode(loop, 'office', { collectIntervalMs: 1000 })
  const before = await loopNode(loop, 'shop', { leader: 'office', keys, directions, engine })
  for (const path of ['sales/1', 'sales/2']) await put(before, path, 2)
  await put(office, 'prices/1', 199)
  await loop.settled()
  await remove(office, 'sales/1')
  await put(office, 'sales/2', 5)
  await loop.settled()
  await before.sync.stop()
  await before.store.close()
  const shop = await loopNode(loop, 'shop', { leader: 'office', keys, repairIntervalMs, engine })
  await meetAgain(loop, office, shop)
  expect(await contents(shop)).toEqual({ 'prices/1': '199', 'sales/2': '5' })
  expect(await contents(office)).toEqual(await contents(shop))
})
