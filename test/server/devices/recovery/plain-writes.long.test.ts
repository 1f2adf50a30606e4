import { expect, test } from 'vitest'
import { sellOffline, writeOn } from './fire.ts'
import { later, said } from './scene.ts'
import { opened } from './plain-writes-scene.ts'

test("other devices release the copies that the node has taken before one device's call", async () => {
  const { shop, ada, bob } = await opened()
  await writeOn(ada, shop, (client) => client.set('addresses/kai', { town: 'Oslo' }))
  await writeOn(bob, shop)
  await sellOffline(ada, 'kai')
  await shop.burn()
  const { sync } = await bob.visit(shop)
  await expect.poll(() => shop.status()).toContain('1 copy is set aside')
  await ada.visit(shop)
  await expect.poll(() => sync.state.setAside).toBe(0)
  await expect.poll(() => shop.status()).toContain('All is well')
})

test('a counter reset during the downtime covers the earlier calls, as without a loss', async () => {
  const { shop, ada, bob } = await opened()
  const lose = shop.freezeBucket()
  await sellOffline(ada, 'kai')
  await later()
  await (await bob.start()).patch('stock/lamp', { left: 50 })
  await shop.burn(lose)
  for (const device of [ada, bob]) await writeOn(device, shop)
  expect(await shop.dataAt('stock/lamp')).toEqual({ left: 50 })
})

test("so does a copy of a lost write that is dated before the backup's end", async () => {
  const { shop, ada } = await opened()
  await (await ada.start()).add('stock/lamp', { left: -1 })
  await later()
  await shop.state.transaction(() => [{ op: 'set', path: 'numbers/other', data: 1 }])
  await writeOn(ada, shop)
  await shop.burn()
  await shop.state.patch('stock/lamp', { left: 99 })
  await ada.visit(shop)
  expect(await shop.recover()).toMatchObject(said(1, /conflict\tstock\/lamp.*a number was set/))
})

test('a returned plain write puts no task in doubt', async () => {
  const run = () => [{ op: 'add', path: 'stock/lamp', data: { left: 5 } }] as const
  const { shop, ada } = await opened({ tasks: { 'refills/*': { run } } })
  await shop.state.set('refills/1', { dueAt: null })
  await shop.server.store.gate!.wait()
  const dueAt = Date.now()
  await later()
  await writeOn(ada, shop, (client) => client.add('stock/lamp', { left: -1 }))
  await shop.burn()
  await ada.visit(shop)
  expect(await shop.recover()).toMatchObject({ code: 0 })
  await shop.state.patch('refills/1', { dueAt })
  await shop.server.runDueTasks()
  expect(await shop.dataAt('stock/lamp')).toEqual({ left: 104 })
})
