import { expect, test } from 'vitest'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import { NO_UNLINKED_PEERS } from '../../../../src/sync/peers/unlinked.ts'
import { put } from '../../loop.ts'
import { AGE_MS, EvictionScene, SALES, salesAt } from '../scene.ts'

test('only old entries under the glob are evicted, and the leader keeps them', async () => {
  const scene = await EvictionScene.open({}, { keys: [SALES, 'stock/*'] })
  for (const path of ['sales/old', 'stock/lamp', 'sales/void']) await put(scene.shop, path, 1)
  await scene.shop.store.write([{ path: 'sales/void', decide: () => null }])
  await scene.pass()
  await put(scene.shop, 'sales/new', 1)
  await scene.pass(AGE_MS / 2)
  expect(await salesAt(scene.shop)).toEqual(['sales/new'])
  expect(await scene.shop.store.newest('stock/lamp')).toMatchObject({ data: '1' })
  expect(await salesAt(scene.office)).toEqual(['sales/new', 'sales/old'])
  expect(scene.eviction).toEqual({ glob: SALES, ageMs: AGE_MS, evicted: 1 })
})

test('the age of an entry counts from its arrival at the leader', async () => {
  const scene = await EvictionScene.open()
  scene.loop.cut()
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(scene.eviction.obstacle).toBeUndefined()
  scene.loop.cut(false)
  await scene.startShop()
  await scene.pass(AGE_MS / 2)
  expect(await salesAt(scene.office)).toEqual(['sales/1'])
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual([])
})

test('the age starts again for an entry that a restored leader gets a second time', async () => {
  const scene = await EvictionScene.open()
  const restore = scene.backUp()
  await put(scene.shop, 'sales/1', 1)
  await scene.pass(AGE_MS * 0.7)
  await restore()
  await scene.pass(AGE_MS * 0.6)
  expect(await salesAt(scene.office)).toEqual(['sales/1'])
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual([])
})

test('an entry with a timestamp in the future is not evicted until that timestamp is old', async () => {
  const scene = await EvictionScene.open()
  const created = scene.shop.env.now() + BigInt(2 * AGE_MS) * 1_000_000n
  const entry = { path: 'sales/1', created, updated: 0n, origin: 'till', data: '1' }
  await scene.shop.store.merge([entry], { peer: 'till' })
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual([])
})

test('nothing is evicted if the leader keeps its data in memory', async () => {
  const scene = await EvictionScene.open({ engine: new MemoryEngine() })
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  expect(scene.eviction.obstacle).toMatch(/office .* memory/)
})

test('nothing is evicted while a third node shares the entries, until it is forgotten', async () => {
  const scene = await EvictionScene.open({}, { keys: [SALES, 'stock/*'] })
  await scene.start('scale', { leader: 'shop', keys: ['stock/*'] })
  const kiosk = await scene.start('kiosk', { leader: 'shop', keys: [SALES, 'stock/*'] })
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  expect(scene.eviction.obstacle).toContain('kiosk')
  await kiosk.sync.stop()
  await scene.pass(0)
  await scene.shop.sync.forget('kiosk')
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual([])
})

test('nothing is evicted while the leader is disconnected, even if a follower has a copy', async () => {
  const scene = await EvictionScene.open({}, { leader: 'unreachable' })
  await scene.start('kiosk', { leader: 'shop', keys: [SALES] })
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
})

test('nothing is evicted while a Go node follows', async () => {
  const waitFor = () => [{ peer: 'go-till', epoch: '', keys: [SALES] }]
  const scene = await EvictionScene.open({}, { unlinkedPeers: { ...NO_UNLINKED_PEERS, waitFor } })
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  expect(scene.eviction.obstacle).toContain('go-till')
})

test('a confirmation that answers another request evicts nothing', async () => {
  const scene = await EvictionScene.open()
  const answers = scene.intercept('confirmed', ({ id }) => ({ id: id + 1 }))
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect(answers).not.toEqual([])
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
})

test('a link that breaks before the confirmation evicts nothing, and the next link asks again', async () => {
  const scene = await EvictionScene.open()
  scene.intercept('confirm', () => scene.loop.cut())
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect([await salesAt(scene.shop), scene.eviction.obstacle]).toEqual([['sales/1'], undefined])
  const requests = scene.intercept('confirm')
  scene.loop.cut(false)
  await scene.pass()
  expect([await salesAt(scene.shop), requests.length]).toEqual([[], 1])
})

test('an entry that arrived late is not evicted together with an earlier arrival', async () => {
  const scene = await EvictionScene.open()
  const entry = { path: 'sales/late', created: 1n, updated: 0n, origin: 'till', data: '1' }
  await put(scene.shop, 'sales/early', 1)
  await scene.pass(AGE_MS * 0.8)
  await scene.shop.store.merge([entry], { peer: 'till' })
  await scene.pass(AGE_MS * 0.6)
  expect(await salesAt(scene.shop)).toEqual(['sales/late'])
})

test('the age of an entry outlasts a restart of the follower', async () => {
  const scene = await EvictionScene.open()
  scene.loop.cut()
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  scene.loop.cut(false)
  await scene.startShop()
  await scene.startShop()
  expect(await salesAt(scene.shop)).toEqual(['sales/1'])
  await scene.pass(AGE_MS * 0.7)
  expect(await salesAt(scene.shop)).toEqual([])
})

test('the newest evicted entry is protected at the leader, in whatever order they arrived', async () => {
  const scene = await EvictionScene.open()
  const old = (path: string) => ({ path, created: 1n, updated: 0n, origin: 'till', data: '1' })
  const newest = { ...old('sales/newest'), created: scene.shop.env.now() }
  await scene.shop.store.merge([old('sales/a'), newest, old('sales/z')], { peer: 'till' })
  await scene.pass()
  await put(scene.shop, 'sales/newest', 0)
  await scene.pass(1000)
  expect(await scene.office.store.withheld(1)).toMatchObject([{ entry: { data: '0' } }])
})

test('with two leaders, the one that gets the entries confirms them', async () => {
  const scene = new EvictionScene()
  for (const id of ['supplier', 'office']) await scene.start(id)
  await scene.startShop({
    keys: [SALES, 'stock/*'],
    leader: 'supplier',
    leaderKeys: ['stock/*'],
    branches: [{ url: 'office', keys: [SALES] }],
  })
  await put(scene.shop, 'sales/1', 1)
  await scene.pass()
  expect([await salesAt(scene.shop), await salesAt(scene.office)]).toEqual([[], ['sales/1']])
})
