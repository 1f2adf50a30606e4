import { expect, test } from 'vitest'
import type { SyncOptions } from '../../../../src/sync/options.ts'
import { disk, openShops, pass, putAll, remove, seen, stayAway, TTL_MS } from '../../absence.ts'
import { Loop, loopNode } from '../../loop.ts'

test('a returning node learns which of its versions are withheld, and both sides report them to the operator', async () => {
  const shops = await openShops()
  const { office, shop, events } = shops
  await putAll(office, 'prices/1', 'prices/2', 'prices/3')
  await stayAway(shops, () => remove(office, 'prices/1', 'prices/2'))
  expect(await seen(shop)).toEqual(['prices/1', 'prices/2', 'prices/3'])
  const unaccepted = () => shop.sync.status().links[0]?.unaccepted
  expect(unaccepted()).toEqual({ count: 2, named: ['prices/1', 'prices/2'] })
  expect(office.sync.status().peers).toMatchObject([
    { peer: 'shop', withheld: 2 },
    { peer: 'till', withheld: 0 },
  ])
  const told = events.filter(({ type }) => type === 'withheld' || type === 'unaccepted')
  expect(told).toEqual([
    { type: 'withheld', peer: 'shop', count: 2 },
    { type: 'unaccepted', peer: 'office', count: 2 },
  ])

  await office.store.resolveWithheld(['prices/1', 'prices/2'], 'drop')
  await pass(shops, 20_000)
  expect(unaccepted()?.count).toBe(0)
  expect(await seen(shop)).toEqual(['prices/3'])
})

const leaderWins = ['prices/*']

test('under leaderWins, a returning node loses the entries that the leader deleted, and delivers its own writes', async () => {
  const shops = await openShops({ leaderWins })
  const { office, shop, till } = shops
  await putAll(office, 'prices/1', 'prices/2', 'users/1')
  await putAll(shop, 'prices/3')
  await stayAway(shops, async () => {
    await remove(office, 'prices/1', 'prices/3', 'users/1')
    await putAll(shop, 'prices/4', 'users/2')
  })
  // Under `users/*`, an operator decides.
  expect(await seen(shop)).toEqual(['prices/2', 'prices/4', 'users/1', 'users/2'])
  for (const each of [office, till]) {
    expect(await seen(each)).toEqual(['prices/2', 'prices/4', 'users/2'])
  }
  expect(office.store.withheldCount).toBe(1)
})

test('writes relayed by a returning node are accepted under leaderWins, and withheld under other patterns', async () => {
  const shops = await openShops({ leaderWins })
  const { office, shop } = shops
  const yard = new Loop()
  yard.serve('shop', shop.sync)
  await putAll(office, 'prices/1', 'users/1')
  await stayAway(shops, async () => {
    const keys = ['users/*', 'prices/*']
    const register = await loopNode(yard, 'register', { leader: 'shop', keys, engine: disk() })
    await remove(office, 'prices/1', 'users/1')
    await putAll(shop, 'prices/2', 'users/2')
    await putAll(register, 'prices/3', 'users/3')
    for (let round = 0; round < 4; round++) {
      register.env.advance(5000)
      await pass(shops, 5000)
      await yard.settled()
    }
    expect(await seen(register)).toEqual(await seen(shop))
    await register.sync.stop()
  })
  expect(await seen(office)).toEqual(['prices/2', 'prices/3'])
  const withheld = await office.store.withheld(9)
  expect(withheld.map(({ entry }) => entry.path)).toEqual(['users/1', 'users/2', 'users/3'])
})

test('a leader that lost its disk causes no deletes of the entries that it once had', async () => {
  const shops = await openShops({ leaderWins })
  const { line, office, shop } = shops
  await putAll(office, 'prices/1', 'prices/2')
  await stayAway(shops, () => office.sync.stop())
  const anew = await loopNode(line, 'office', { leaderWins, keys: ['users/*', 'prices/*'] })
  await anew.store.raiseHorizons([{ key: 'prices/*', stamp: shop.env.now() }])
  for (let again = 0; again < 3; again++) {
    await pass({ ...shops, office: anew }, 60_000)
    expect(anew.store.withheldCount).toBe(2)
    line.cut()
    line.cut(false)
  }
  expect(await seen(shop)).toEqual(['prices/1', 'prices/2'])
})

test('an unreplicated delete outlives the tombstone lifetime, and takes effect on all nodes once it is sent', async () => {
  const shops = await openShops()
  const { office, shop } = shops
  await putAll(office, 'prices/1', 'prices/2')
  await stayAway(shops, () => remove(shop, 'prices/1'))
  expect(await seen(office)).toEqual(['prices/2'])
  expect([office.store.withheldCount, shop.store.withheldCount]).toEqual([0, 0])
  // Then it goes like any other.
  await pass(shops, 2 * TTL_MS)
  expect(await shop.store.newest('prices/1')).toBeUndefined()
})

test('after a long absence an overruled write is a conflict, though another tombstone was purged meanwhile', async () => {
  const conflicts: string[] = []
  const onConflict: SyncOptions['onConflict'] = ({ winner, loser }) => {
    conflicts.push(`${winner.path}: ${winner.origin} over ${loser.origin}`)
  }
  const shops = await openShops({ onConflict, keys: ['users/*'] })
  const { office, shop } = shops
  await putAll(office, 'users/1', 'users/2', 'users/3')
  await stayAway(shops, async () => {
    await remove(office, 'users/3')
    await putAll(office, 'users/1')
    await pass(shops, 5000)
    await putAll(shop, 'users/1', 'users/2')
  })
  expect(conflicts).toEqual(['users/1: shop over office'])
})

test('writes on a copied disk replicate under another node id, though tombstones were purged meanwhile', async () => {
  const shops = await openShops()
  const { line, office, till } = shops
  const options = { leader: 'office', keys: ['users/*', 'prices/*'], engine: disk() }
  const copy = await loopNode(line, 'copy', options)
  await putAll(office, 'prices/1')
  await pass(shops, 20_000)
  await stayAway(shops, async () => {
    await putAll(copy, 'prices/2')
    await copy.sync.stop()
    await remove(office, 'prices/1')
  })
  await loopNode(line, 'other', options)
  await pass(shops, 20_000)
  for (const each of [office, till]) expect(await seen(each)).toEqual(['prices/2'])
  expect(office.store.withheldCount).toBe(1)
})

test('writes that an offline client delivered to a disconnected node reach all nodes', async () => {
  const shops = await openShops()
  const { office, shop, till } = shops
  await putAll(office, 'prices/1')
  await stayAway(shops, async () => {
    const stamp = shop.store.time()
    await shop.store.deliver('client.7', [{ path: 'users/1', stamp, decide: () => '1' }])
    await remove(office, 'prices/1')
  })
  for (const each of [office, till]) expect(await seen(each)).toEqual(['users/1'])
})
