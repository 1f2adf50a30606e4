import { expect, test } from 'vitest'
import { RECORD } from '../../../../src/store/records.ts'
import { markRestored } from '../../../../src/sync/retention/recovery/restore.ts'
import { EvictionScene } from '../scene.ts'

test('a restored leader reports a follower as awaited until it links', async () => {
  const scene = await EvictionScene.open()
  const restore = scene.backUp()
  await scene.shop.sync.stop()
  const { sync } = await restore()
  expect(sync.status().awaitedAfterRestore).toEqual(['shop'])
  await scene.startShop()
  expect(sync.status().awaitedAfterRestore).toBeUndefined()
})

test("a second restore keeps the older backup's time, against which evictions are checked", async () => {
  const { office, shop } = await EvictionScene.open()
  for (const { sync } of [shop, office]) await sync.stop()
  await markRestored(office.store, 1000)
  const first = await office.store.notes(RECORD.backupTime)
  expect(first).toHaveLength(1)
  await markRestored(office.store, 2000)
  expect(await office.store.notes(RECORD.backupTime)).toEqual(first)
})
