import { expect, test } from 'vitest'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { BackedUpShop, sellOffline, writeOn } from './fire.ts'
import { EVERY_VERB, later, said, stamping } from './scene.ts'
import { opened } from './plain-writes-scene.ts'

// A node that has reopened after a restore gets its lost plain writes back after new calls.

test("a device's call runs after its lost writes, but takes none that its user may not make", async () => {
  const { shop, ada } = await opened()
  await shop.state.set('prices/lamp', 5)
  await writeOn(ada, shop, (client) => client.set('addresses/kai', { town: 'Oslo' }))
  await sellOffline(ada, 'kai')
  await shop.burn()
  await ada.visit(shop)
  expect(await shop.dataAt('invoices/kai')).toEqual({ number: 2, town: 'Oslo' })
  expect(await shop.dataAt('prices/lamp')).toBeNull()
  const logged = shop.log.lines.filter(([, message]) => message.includes('before its call'))
  expect(logged).toMatchObject([['info', expect.anything(), { path: 'addresses/kai' }]])
  expect((await shop.recover()).stdout).toMatch(/skipped\tprices\/lamp/)
})

test('a user whose permission has a condition gets a lost new entry back before a call', async () => {
  const own = { paths: ['addresses/*'], where: { owner: '{sub}' } }
  const sells = { verbs: ['write'], paths: ['sell/*'] }
  const tokenFile = await tokenFileOf({
    boss: EVERY_VERB,
    ada: [{ ...own, verbs: ['read', 'write'] }, sells],
    bob: [{ ...own, verbs: ['read'] }, sells],
  })
  const shop = await BackedUpShop.create({ tokenFile })
  const [ada, bob] = ['ada', 'bob'].map((user) =>
    tablet({ keep: ['addresses/*'], token: tokenOf(user) }),
  )
  await shop.state.set('addresses/liv', { town: 'Bergen', owner: 'cy' })
  await shop.sell('liv')
  await shop.state.set('addresses/liv', { town: 'Oslo', owner: 'ada' })
  await shop.state.set('addresses/max', { town: 'Oslo', owner: 'bob' })
  await writeOn(ada!, shop, (client) => client.set('addresses/kai', { town: 'Oslo', owner: 'ada' }))
  await writeOn(bob!, shop)
  await sellOffline(ada!, 'kai')
  await sellOffline(bob!, 'max')
  await shop.burn()
  for (const device of [ada!, bob!]) await device.visit(shop)
  expect(await shop.dataAt('invoices/kai')).toEqual({ number: 3, town: 'Oslo' })
  // Neither user could have written these.
  expect(await shop.dataAt('addresses/liv')).toEqual({ town: 'Bergen', owner: 'cy' })
  expect(await shop.dataAt('invoices/max')).toEqual({ number: 4 })
})

test.for([
  ['a filter that trusts a recovery', { filters: { 'addresses/*': { write: stamping(true) } } }],
  ['a schema', { filters: { 'addresses/*': { schema: { required: ['street'] } } } }],
] as const)('without an operator, no copy gets past %s', async ([, options]) => {
  const { shop, ada } = await opened()
  await writeOn(ada, shop, (client) => client.set('addresses/kai', { town: 'Oslo', author: 'bob' }))
  await sellOffline(ada, 'kai')
  shop.options = { ...shop.options, ...options }
  await shop.burn()
  await ada.visit(shop)
  expect(await shop.dataAt('invoices/kai')).toEqual({ number: 2 })
  expect(await shop.dataAt('addresses/kai')).toBeNull()
})

test('the copies that are taken without an operator count against the quota', async () => {
  const { shop, ada } = await opened()
  await writeOn(ada, shop, async (client) => {
    for (const name of ['a', 'b', 'c']) await client.set(`addresses/${name}`, { town: 'Oslo' })
  })
  await sellOffline(ada, 'kai')
  shop.options = { ...shop.options, quota: { writesPerMinute: 2 } }
  await shop.burn()
  const { sync } = await ada.start(shop)
  await expect.poll(() => sync.state.lastError?.code).toBe('SKERRY_QUOTA_EXCEEDED')
  expect(await shop.dataAt('invoices/kai')).toBeNull()
})

test('the additions of late calls count once on top of each copy, in any order', async () => {
  const { shop, ada, bob, cy } = await opened()
  await sellOffline(ada, 'kai')
  await later()
  await writeOn(bob, shop, (client) => client.add('stock/lamp', { left: -10 }))
  await writeOn(cy, shop, (client) => client.add('stock/lamp', { left: -20 }))
  await shop.burn()
  await writeOn(ada, shop)
  for (const [device, left] of [
    [bob, 89],
    [cy, 69],
  ] as const) {
    await device.visit(shop)
    const { code, stdout } = await shop.recover()
    expect([code, await shop.dataAt('stock/lamp')]).toEqual([0, { left }])
    expect(stdout).not.toContain('numbered twice')
  }
})

test.for(['set', 'patch'] as const)(
  'a copy conflicts with a number that a %s has since given an equal value',
  async (op) => {
    const { shop, ada } = await opened()
    await writeOn(ada, shop, (client) => client.add('stock/lamp', { left: -1 }))
    await shop.burn()
    await shop.state[op]('stock/lamp', { left: 99 })
    await ada.visit(shop)
    expect(await shop.recover()).toMatchObject(said(1, /conflict\tstock\/lamp.*a number was set/))
  },
)

test('an unsent addition that is older than a copy is a conflict, whose sum --overwrite writes', async () => {
  const { shop, ada, bob } = await opened()
  await (await ada.start()).add('stock/lamp', { left: -1 })
  await later()
  await writeOn(bob, shop, (client) => client.add('stock/lamp', { left: -10 }))
  await shop.burn()
  for (const device of [ada, bob]) await device.visit(shop)
  expect(await shop.recover()).toMatchObject(said(1, /conflict\tstock[^]*sum: {"left":89}/))
  expect(await shop.dataAt('stock/lamp')).toEqual({ left: 99 })
  for (let runs = 0; runs < 2; runs++) {
    expect(await shop.recover('--overwrite')).toMatchObject({ code: 0 })
    expect(await shop.dataAt('stock/lamp')).toEqual({ left: 89 })
  }
})
