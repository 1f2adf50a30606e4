import { expect, test } from 'vitest'
import { pack } from '../../../../src/core/codec.ts'
import type { DamageListener } from '../../../../src/store/engine.ts'
import { metadataKey } from '../../../../src/store/layout.ts'
import { RECORD } from '../../../../src/store/records.ts'
import { disk } from '../../absence.ts'
import { put } from '../../loop.ts'
import { AGE_MS, EvictionScene, SALES, salesAt } from '../scene.ts'

async function evictedSale(): Promise<EvictionScene> {
  const scene = await EvictionScene.open()
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual([])
  return scene
}

test.each([
  ['shop', RECORD.evictedRanges],
  ['shop', `${RECORD.lastEvicted}0`],
  ['office', `${RECORD.followerRanges}shop`],
  ['office', `${RECORD.lacksEvicted}shop`],
  ['office', `${RECORD.backupTime}shop`],
] as const)("the %s opens no link while its record '%s' can't be decoded", async (id, name) => {
  const scene = await evictedSale()
  await scene[id].store.saveNotes([{ name, value: pack('garbage') }])
  const restarted = id === 'shop' ? scene.startShop() : scene.start('office')
  await expect(restarted).rejects.toMatchObject({ code: 'SKERRY_CODEC_INVALID' })
  for (const path of ['sales/1', 'sales/2']) await put(scene.shop, path, 2)
  await scene.pass(10_000)
  expect((await scene.office.store.list('**')).entries).toMatchObject([{ data: '1' }])
})

test.each([
  ['is unchanged', {}],
  ['has a longer age', { evict: new Map([[SALES, 100 * AGE_MS]]) }],
  ['is off', { evict: new Map<string, number>() }],
])('a range with a bad checksum stays protected if eviction %s', async (_, options) => {
  const scene = await evictedSale()
  // An engine skips such a record, and reports its key.
  await scene.shop.store.saveNotes([{ name: RECORD.evictedRanges }])
  const watchDamage = (found: DamageListener) => found(metadataKey(RECORD.evictedRanges))
  const engine = Object.assign(disk(scene.shop.engine.copy()), { watchDamage })
  await scene.startShop({ engine, ...options })
  await scene.pass(10_000)
  await put(scene.shop, 'sales/1', 2)
  await scene.pass(2000)
  expect((await scene.office.store.read('sales/1'))?.data).toBe('1')
  expect(scene.office.store.withheldCount).toBe(1)
})
