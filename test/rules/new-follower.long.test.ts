import { expect, onTestFinished, test } from 'vitest'
import { runAction } from '../../src/client.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { RECORD } from '../../src/store/records.ts'
import { scratchDir } from '../cli/command.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { lineTo, NOWHERE } from '../client/offline/tablet.ts'
import { releasedBuild } from '../released/builds.ts'
import { runningNode } from '../server/running.ts'
import {
  NOT_SYNCED,
  ONLY_NEW,
  seed,
  actions,
  holdGrace,
  unlinkedShop,
  tryGet,
  untilSynced,
} from './new-follower-scene.ts'

test('reads right after the start of a new follower wait for its first sync', async () => {
  const office = await runningNode()
  await office.state.set('rates/vat', 25)
  const { state } = await runningNode({ leader: office.url }, holdGrace().env)
  const reads = [
    state.get('rates/vat'),
    state.list('rates/*'),
    state.count('rates/*'),
    state.keys('rates/*'),
    state.list('sales/*'),
  ]
  expect(await Promise.all(reads)).toMatchObject([
    { data: 25 },
    [{ data: 25 }],
    { count: 1 },
    ['rates/vat'],
    [],
  ])
})

test('a new follower takes plain writes, and answers for its own entries and patterns', async () => {
  const keys = { key: ['sales/*', 'book/*', 'bookings/*'], pushKey: ['log/*'], localKey: ['own/*'] }
  const { shop } = await unlinkedShop({ ...keys, actions })
  await shop.state.set('sales/1', 280)
  await shop.state.push('book/*', {})
  expect((await shop.state.get('sales/1'))?.data).toBe(280)
  await expect(shop.state.set('sales/1', 0, ONLY_NEW)).rejects.toMatchObject({ status: 412 })
  const paths = ['sales/2', 'log/1', 'own/1', 'unshared']
  const answers = await Promise.all(paths.map((path) => tryGet(shop, path)))
  expect(answers).toEqual([NOT_SYNCED, null, null, null])
  const [sale] = await shop.state.list('sales/*')
  expect(sale!.data).toBe(280)
  expect(await shop.state.list('sales/*', { after: sale })).toEqual([])
  expect(await shop.state.list('log/*')).toEqual([])
})

test('a queued call stays pending until the first sync, and then sees the entry', async () => {
  const { office, line, shop } = await unlinkedShop({ actions })
  const toShop = await lineTo(shop)
  const till = connected(toShop.url, { offline: true })
  await untilOnline(till)
  toShop.cut()
  await untilOnline(till, false)
  await till.set('sales/1', 280)
  await runAction(till, 'seed/*', seed, {})
  toShop.heal()
  await expect.poll(() => till.sync.state.lastError?.code, { timeout: 20_000 }).toBe(NOT_SYNCED)
  expect(till.sync.state).toMatchObject({ pending: 1, refused: [] })
  line.heal()
  await expect.poll(() => till.sync.state.pending, { timeout: 20_000 }).toBe(0)
  expect(till.sync.state).toMatchObject({ refused: [], lastError: undefined })
  expect((await office.state.get('settings'))?.data).toEqual({ vat: 25 })
})

/** Runs a follower on a data directory until `work` has ended. */
async function runOn(
  options: ServerOptions,
  work: (node: Server) => unknown,
  create = createServer,
) {
  const { env, endGrace } = holdGrace()
  const node = await create({ port: 0, ...options }, env)
  onTestFinished(() => node.close())
  await node.listen()
  endGrace()
  await work(node)
  await node.close()
}

test('a follower that has synced never refuses again, and one that has not does after a restart', async () => {
  const office = await runningNode()
  const data = scratchDir()
  for (let start = 0; start < 2; start++)
    await runOn({ data, leader: NOWHERE }, async (shop) => {
      await shop.state.set('sales/1', 280)
      expect(await tryGet(shop, 'missing')).toBe(NOT_SYNCED)
    })
  await runOn({ data, leader: office.url }, untilSynced)
  const unlistening = await createServer({ data, leader: NOWHERE })
  onTestFinished(() => unlistening.close())
  expect(await tryGet(unlistening, 'missing')).toBeNull()
})

test.each([
  ['with its record', true],
  ['without a heartbeat since', false],
])('a follower that has synced under 0.9.0, %s, never refuses', async (_, isRecorded) => {
  const office = await runningNode()
  const options = { data: scratchDir(), leader: office.url, waitForSync: true }
  const sync = async (shop: Server) => {
    await expect.poll(async () => (await fetch(`${shop.url}/readyz`)).status).toBe(200)
    if (!isRecorded) await shop.store.saveNotes([{ name: RECORD.synced }])
  }
  await runOn(options, sync, (await releasedBuild('c1dcbf44')).createServer)
  await office.close()
  const leader = isRecorded ? NOWHERE : options.leader
  await runOn({ ...options, leader }, async (shop) =>
    expect(await tryGet(shop, 'missing')).toBeNull(),
  )
})

test('a pattern with a leader of its own waits for that leader, also after a restart', async () => {
  const [office, depot] = [await runningNode(), await runningNode()]
  const line = await lineTo(depot)
  line.cut()
  const keyLeader = { 'stock/*': line.url }
  const options = { data: scratchDir(), leader: office.url, key: 'missing', keyLeader }
  for (let start = 0; start < 2; start++)
    await runOn(options, async (shop) => {
      await untilSynced(shop)
      expect(await tryGet(shop, 'stock/tea')).toBe(NOT_SYNCED)
    })
  line.heal()
  await runOn(options, (shop) => expect.poll(() => tryGet(shop, 'stock/tea')).toBeNull())
})

test('the first pull by the pivot protocol ends the wait', async () => {
  const shared = { key: ['settings', 'missing'], nativeLink: false }
  const { line, shop } = await unlinkedShop(shared, shared)
  expect(await tryGet(shop, 'settings')).toBe(NOT_SYNCED)
  line.heal()
  await untilSynced(shop)
  expect((await shop.state.get('settings'))?.data).toEqual({ vat: 25 })
})
