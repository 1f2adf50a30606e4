import { expect, test } from 'vitest'
import { openShops, pass, putAll, remove, seen, TTL_MS } from '../../absence.ts'
import { loopNode } from '../../loop.ts'

test('a node restored from an old copy says which of its entries were deleted since, and one decision removes them', async () => {
  const shops = await openShops()
  const { line, office, shop, till } = shops
  await putAll(office, 'prices/1', 'prices/2')
  await putAll(shop, 'prices/3', 'prices/4')
  await pass(shops, 20_000)
  const copy = Object.assign(shop.engine.copy(), { durable: true })
  await remove(office, 'prices/1', 'prices/3')
  await pass(shops, 3 * TTL_MS)
  expect(await office.store.newest('prices/1')).toBeUndefined()
  await putAll(shop, 'prices/5')
  await pass(shops, 20_000)

  await shop.sync.stop()
  const options = { leader: 'office', keys: ['users/*', 'prices/*'], engine: copy }
  const restored = await loopNode(line, 'shop', options)
  const now = { ...shops, shop: restored }
  await pass(now, 60_000)
  const left = ['prices/2', 'prices/4', 'prices/5']
  for (const each of [office, till]) expect(await seen(each)).toEqual(left)
  const unaccepted = () => restored.sync.status().links[0]?.unaccepted
  expect(unaccepted()).toEqual({ count: 2, named: ['prices/1', 'prices/3'] })

  await office.store.resolveWithheld(['prices/1', 'prices/3'], 'drop')
  await pass(now, 20_000)
  expect(unaccepted()?.count).toBe(0)
  for (const each of [office, till, restored]) expect(await seen(each)).toEqual(left)
})
