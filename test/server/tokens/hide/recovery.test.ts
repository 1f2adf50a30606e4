import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../../src/index.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/users/fleet.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { BackedUpShop, deviceOf, sellOffline, writeOn } from '../../devices/recovery/fire.ts'
import { EVERY_VERB, later, LoneNode } from '../../devices/recovery/scene.ts'

const keep = ['parts/*']

/** Starts a node whose backup has one part, with the devices of a technician and of the office. */
async function backedUp(options: ServerOptions = {}) {
  const all = { verbs: ['read', 'write'], paths: keep }
  const tokenFile = await tokenFileOf({
    boss: EVERY_VERB,
    ada: [{ ...all, hide: ['cents'] }],
    olga: [all],
  })
  const node = await LoneNode.open({ tokenFile, ...options })
  await node.state.set('parts/pump', { stock: 1, cents: 700 })
  const restore = await node.backup()
  await later()
  const ada = tablet({ keep, token: tokenOf('ada') })
  const olga = tablet({ keep, token: tokenOf('olga') })
  return { node, restore, ada, olga }
}

test.each<[string, ServerOptions['filters'], string[]]>([
  ['', {}, []],
  [' that is trusted', {}, ['--trust', 'ada']],
  [' under a write filter', { 'parts/*': { write: (_path, data: object) => data } }, []],
])(
  "a technician's copy%s returns, keeps the node's price, and is listed",
  async (_, filters, flags) => {
    const { node, restore, ada } = await backedUp({ filters })
    await node.state.patch('parts/pump', { stock: 2, cents: 800 })
    await node.state.set('parts/hose', { stock: 3, cents: 50 })
    await ada.visit(node)
    await restore()
    await ada.visit(node)
    const { stdout } = await node.recover(...flags)
    expect(await node.dataAt('parts/pump')).toEqual({ stock: 2, cents: 700 })
    expect(await node.dataAt('parts/hose')).toEqual({ stock: 3 })
    expect(stdout).toMatch(/incomplete\tparts\/pump/)
    expect(stdout).toMatch(/incomplete\tparts\/hose/)
  },
)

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

test.each(['together', 'later'])(
  "the office's older copy has the only price, and comes %s",
  async (when) => {
    const { node, restore, ada, olga } = await backedUp()
    await node.state.patch('parts/pump', { cents: 800 })
    await (await olga.visit(node)).close()
    await node.state.patch('parts/pump', { stock: 2 })
    await ada.visit(node)
    await restore()
    await ada.visit(node)
    if (when === 'later') await node.recover()
    await olga.visit(node)
    const { stdout } = await node.recover()
    if (when === 'later') expect(stdout).toMatch(/conflict\tparts\/pump[^]*"cents":800/)
    expect(await node.dataAt('parts/pump')).toEqual({
      stock: 2,
      cents: when === 'later' ? 700 : 800,
    })
  },
)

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
