import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { cutOff, inStep, LAMP, merge, released, SALE } from './fleet.ts'
import { PATH } from './shop.ts'

test('additions to null add up through an office of 0.9.0', async () => {
  const office = await released()
  const { north, south, cutter } = await cutOff(office, {}, { left: null })
  await north.state.add(PATH, { left: 5 })
  await south.state.add(PATH, { left: 2 })
  await office.state.patch(PATH, { price: 1 })
  cutter.mend()
  await inStep([office, north, south], { left: 7, price: 1 })
})

test('an office of 0.9.0 comes to rest with a shop that has forgotten removals', async () => {
  const office = await released()
  const { north, south, cutter } = await cutOff(office, {}, {})
  const names = (round: number, value: number | null) =>
    Object.fromEntries(Array.from({ length: 400 }, (_, n) => [`${round}.${n}`, value]))
  await north.state.patch(PATH, names(0, 1))
  await office.store.merge([(await north.store.newest(PATH))!], { peer: 'north' })
  for (let round = 0; round < 5; round++) {
    await north.state.patch(PATH, names(round, null))
    await north.state.patch(PATH, names(round + 1, 1))
  }
  cutter.mend()
  await inStep([office, north, south], names(5, 1))
})

test('a write of a Go node erases earlier sales that are on their way, but no later one', async () => {
  const office = await runningNode({ keys: merge, merge })
  const { GoPeer } = await import('../../features/pivot/go-peer.ts')
  const go = await GoPeer.start({ keys: merge, leader: new URL(office.url).host })
  const { north, south, cutter } = await cutOff(office)
  await go.synchronize()
  const { updated } = await north.state.add(PATH, SALE)
  await expect.poll(() => BigInt(Date.now()) * 1_000_000n > updated).toBe(true)
  await go.set(PATH, '{"left":50}')
  await inStep([office], { left: 50 })
  cutter.mend()
  await inStep([office, north, south], { left: 50 })
  await Promise.all([north, south].map(({ state }) => state.add(PATH, SALE)))
  await inStep([office, north, south], { left: 48 })
  expect(await go.read(PATH)).toBe('{"left":48}')
})

test('a shop of 0.9.0 takes a revert and a stocktake', async () => {
  const office = await runningNode({ merge, history: { '**': 5 } })
  const shop = await released({ leader: office.url })
  const { state, store } = office
  await state.set(PATH, LAMP)
  await state.set('stock/rug', LAMP)
  await state.add(PATH, SALE)
  await state.patch(PATH, { left: 7 })
  await inStep([shop], { ...LAMP, left: 7 })
  const since = store.nextStamp()
  await state.set(PATH, { price: 0 })
  await state.delete('stock/rug')
  await state.set('stock/typo', {})
  const mistake = { since, until: store.nextStamp() }
  const paths = async () => (await shop.state.list('stock/*')).map(({ path }) => path).sort()
  await expect.poll(paths).toEqual([PATH, 'stock/typo'])
  await state.add(PATH, SALE)
  await state.text.parts.reverter.page({ pattern: 'stock/*', mistake, isDryRun: false })
  await inStep([office, shop], { ...LAMP, left: 6 })
  await expect.poll(paths).toEqual([PATH, 'stock/rug'])
})
