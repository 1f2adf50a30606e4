import { expect, test } from 'vitest'
import { State } from '../../../../src/state/state.ts'
import { MAX_CONFIRMED } from '../../../../src/sync/protocol/messages.ts'
import { disk } from '../../absence.ts'
import { put } from '../../loop.ts'
import { EvictionScene, SALES, salesAt } from '../scene.ts'

const WITH_FILE = { receipt: { $file: 'a'.repeat(64), size: 1, type: 'image/png' } }

const gapsOf = ({ office }: EvictionScene) => office.sync.status().lacksEvicted ?? []

/** The shop has evicted two sales that the office's backup lacks. */
async function evictedSinceBackup() {
  const scene = await EvictionScene.open()
  const restore = scene.backUp()
  await scene.pass(1000)
  for (const path of ['sales/1', 'sales/2']) await put(scene.shop, path, { cents: 1 })
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual([])
  return { scene, restore }
}

test('an entry is not evicted if the leader lacks its file', async () => {
  const scene = await EvictionScene.open()
  await put(scene.shop, 'sales/plain', 1)
  await put(scene.shop, 'sales/photo', WITH_FILE)
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/photo'])
  expect(scene.eviction.unconfirmed).toEqual({ count: 1, path: 'sales/photo' })
})

test('an entry that the leader has deleted is kept, and one that it has corrected is evicted', async () => {
  const scene = await EvictionScene.open()
  for (const path of ['sales/corrected', 'sales/deleted']) await put(scene.shop, path, 1)
  await scene.pass(1000)
  await put(scene.office, 'sales/corrected', 2)
  await scene.office.store.write([{ path: 'sales/deleted', decide: () => null }])
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/deleted'])

  await put(scene.office, 'sales/deleted', 1)
  await scene.pass()
  expect([await salesAt(scene.shop), scene.eviction.unconfirmed]).toEqual([[], undefined])
})

test('a write to an evicted path is withheld, and stays at the follower after a patch at the leader', async () => {
  const { scene } = await evictedSinceBackup()
  await put(scene.shop, 'sales/1', 0)
  await scene.pass(1000)
  // This version is newer than the withheld one, but is no correction of it.
  const state = new State(scene.office)
  await state.patch('sales/1', '{"isBooked":true}')
  state.close()
  await scene.pass()
  expect((await scene.office.store.newest('sales/1'))!.data).toBe('{"cents":1,"isBooked":true}')
  expect(await scene.office.store.withheld(10)).toMatchObject([{ entry: { data: '0' } }])
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
})

test('restoring a backup that lacks evicted entries stops eviction until the loss is accepted', async () => {
  const { scene, restore } = await evictedSinceBackup()
  await restore()
  await scene.start('office')
  await put(scene.shop, 'sales/3', 1)
  await scene.pass()
  expect(gapsOf(scene)).toMatchObject([{ peer: 'shop', path: 'sales/2' }])
  expect(await salesAt(scene.shop)).toEqual(['sales/3'])

  expect(await scene.office.sync.acceptLosses()).toBe(true)
  await scene.start('office')
  await scene.pass()
  expect([gapsOf(scene), await salesAt(scene.shop)]).toEqual([[], []])
  expect(await scene.office.sync.findUnrecovered()).toBeUndefined()
  expect(await scene.office.sync.acceptLosses()).toBe(false)
})

test('a leader on an empty disk reports the evicted entries as missing', async () => {
  const { scene } = await evictedSinceBackup()
  await scene.start('office', { engine: disk() })
  expect(gapsOf(scene)).toMatchObject([{ peer: 'shop', path: 'sales/2' }])
})

test("the backup's time reveals the loss if the follower's machine was replaced too", async () => {
  const { scene, restore } = await evictedSinceBackup()
  await scene.startShop({ engine: disk() })
  await restore()
  expect(gapsOf(scene)).toMatchObject([{ peer: 'shop', path: SALES, isInferred: true }])
})

test('no loss is reported after restoring a backup that has all evicted entries or their tombstones', async () => {
  const { scene } = await evictedSinceBackup()
  await scene.office.store.write([{ path: 'sales/2', decide: () => null }])
  await scene.backUp()()
  expect(scene.shop.sync.status().links).toMatchObject([{ peer: 'office' }])
  expect(gapsOf(scene)).toEqual([])
})

test('an entry counts as recovered only with its evicted version and its files', async () => {
  const { scene, restore } = await evictedSinceBackup()
  const first = (await scene.office.store.newest('sales/1'))!
  const second = (await scene.office.store.newest('sales/2'))!
  const { store, sync } = await restore()
  const afterImport = async (entry: typeof first) => {
    await store.merge([entry], { peer: 'import' })
    return sync.findUnrecovered()
  }
  const lacksFirst = { peer: 'shop', path: 'sales/1', lacks: 'entry' }
  expect(await afterImport(second)).toEqual(lacksFirst)
  expect(await afterImport({ ...first, created: first.created - 1n })).toEqual(lacksFirst)
  expect(await afterImport(first)).toBeUndefined()

  const data = JSON.stringify(WITH_FILE)
  expect(await afterImport({ ...first, path: 'prices/lamp', data })).toBeUndefined()
  const later = { ...second, path: 'sales/later', created: second.created + 1n, data }
  expect(await afterImport(later)).toBeUndefined()
  expect(await afterImport({ ...first, path: 'sales/0', data })).toEqual({
    peer: 'shop',
    path: 'sales/0',
    lacks: 'file',
  })
})

test('the leader confirms no version that is newer than its own, or that the link does not share', async () => {
  const scene = await EvictionScene.open()
  await put(scene.office, 'wages/ada', 1)
  for (const path of ['sales/1', 'sales/2']) await put(scene.shop, path, 1)
  const requests = scene.intercept('confirm', ({ versions: [first] }) => ({
    versions: [
      { ...first!, stamp: first!.stamp + 1n },
      { path: 'wages/ada', stamp: 1n },
    ],
  }))
  await scene.pass()
  expect(requests).not.toEqual([])
  expect(await salesAt(scene.shop)).toEqual(['sales/1', 'sales/2'])
})

test('a request to confirm too many versions is refused', async () => {
  const scene = await EvictionScene.open()
  await put(scene.shop, 'sales/1', 1)
  const requests = scene.intercept('confirm', ({ versions: [first] }) => ({
    versions: Array.from({ length: MAX_CONFIRMED + 1 }, () => first!),
  }))
  await scene.pass()
  expect(requests).not.toEqual([])
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
})

test('a second loss is reported although the first was accepted', async () => {
  const { scene, restore } = await evictedSinceBackup()
  await (await restore()).sync.acceptLosses()
  const snapshot = disk(scene.office.engine.copy())
  await put(scene.shop, 'sales/3', 1)
  await scene.pass()
  await scene.start('office', { engine: snapshot })
  await scene.pass()
  expect(gapsOf(scene)).toMatchObject([{ peer: 'shop', path: 'sales/3' }])
})
