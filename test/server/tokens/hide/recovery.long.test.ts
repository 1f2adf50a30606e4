import { expect, test } from 'vitest'
import { tokenFileOf } from '../../../rules/caller.ts'
import { BackedUpShop, deviceOf, sellOffline, writeOn } from '../../devices/recovery/fire.ts'
import { EVERY_VERB } from '../../devices/recovery/scene.ts'
import { backedUp } from './recovery-scene.ts'

test("the office's copy of the same version completes the entry, also if it comes later", async () => {
  const { node, restore, ada, olga } = await backedUp()
  await node.state.patch('parts/pump', { stock: 2, cents: 800 })
  await ada.visit(node)
  await (await olga.visit(node)).close()
  await restore()
  await ada.visit(node)
  await node.recover()
  await olga.visit(node)
  const { stdout } = await node.recover()
  expect(await node.dataAt('parts/pump')).toEqual({ stock: 2, cents: 800 })
  expect(stdout).not.toContain('incomplete')
})

test('additions to a hidden counter since the restore count once', async () => {
  const { node, restore, ada } = await backedUp()
  await node.state.patch('parts/pump', { stock: 2 })
  await ada.visit(node)
  await restore()
  await node.state.add('parts/pump', { cents: 5 })
  await ada.visit(node)
  await node.recover()
  expect(await node.dataAt('parts/pump')).toEqual({ stock: 2, cents: 705 })
})

test("a technician's lost write returns before their call, and a kept value is no filter's change", async () => {
  const ada = deviceOf('ada')
  const permissions = [
    { verbs: ['read'], paths: ['stock/*', 'prices/*'] },
    { verbs: ['read', 'write'], paths: ['addresses/*'], hide: ['credit'] },
    { verbs: ['write'], paths: ['sell/*'] },
  ]
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ada: permissions })
  const shop = await BackedUpShop.create({ tokenFile })
  await shop.state.set('addresses/kai', { town: 'Bergen', credit: 500 })
  await shop.sell('second')
  await writeOn(ada, shop)
  await writeOn(ada, shop, (client) => client.patch('addresses/kai', { town: 'Oslo' }))
  await sellOffline(ada, 'kai')
  await shop.burn()
  await ada.visit(shop)
  expect(await shop.dataAt('invoices/kai')).toEqual({ number: 3, town: 'Oslo' })
  expect(await shop.dataAt('addresses/kai')).toEqual({ town: 'Oslo', credit: 500 })
  expect(shop.log.lines.map(([, , fields]) => fields)).toContainEqual(
    expect.objectContaining({ outcome: 'incomplete', path: 'addresses/kai' }),
  )
})
