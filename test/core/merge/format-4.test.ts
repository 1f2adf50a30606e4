import { expect, test } from 'vitest'
import { unpack } from '../../../src/core/codec.ts'
import { inFormat4 } from '../../../src/core/merge/entries.ts'
import type { Server } from '../../../src/index.ts'
import { Cutter } from '../../browser/cutter.ts'
import { runningNode } from '../../server/running.ts'
import { inStep, LAMP, merge, released, SALE } from './fleet.ts'
import { PATH } from './shop.ts'

// Merge metadata of format 4 arrives through a node of 0.8.0, which passes it on unchanged from an older peer.

const readStored = async ({ store }: Server) => (await store.newest(PATH))!

test('sales in format 4 and in the current format add up, through a node of 0.8.0', async () => {
  const office = await runningNode({ id: 'office' })
  const cutter = await Cutter.open(Number(new URL(office.url).port))
  const relay = await released('abd2df5e', { id: 'relay', leader: `http://${cutter.host}` })
  const shop = await released('af1b43ed', { id: 'shop', leader: relay.url, merge })
  const all = [office, relay, shop]
  await office.state.set(PATH, LAMP)
  await inStep(all, LAMP)
  await shop.state.add(PATH, { left: 10 })
  await inStep(all, { ...LAMP, left: 11 })
  expect(unpack((await readStored(office)).members!)).toEqual(
    unpack((await readStored(shop)).members!),
  )

  cutter.cut()
  await office.state.add(PATH, SALE)
  await shop.state.add(PATH, SALE)
  await shop.state.patch(PATH, { price: 25 })
  await inStep([relay], { ...LAMP, price: 25, left: 10 })
  await office.store.merge([await readStored(relay)], { peer: '' })
  expect((await office.state.get(PATH))!.data).toEqual({ ...LAMP, price: 25, left: 9 })
  cutter.mend()
  await inStep(all, { ...LAMP, price: 25, left: 9 })
})

test('a node that reads only format 4 merges what the encoder writes', async () => {
  const office = await runningNode({ id: 'office' })
  const shop = await released('af1b43ed', { id: 'shop', merge })
  await office.state.set(PATH, { ...LAMP, left: 10 })
  await shop.store.merge([await readStored(office)], { peer: '' })
  await shop.state.add(PATH, SALE)
  await office.state.add(PATH, { left: -3 })
  await shop.store.merge([inFormat4(await readStored(office))], { peer: '' })
  expect((await shop.state.get(PATH))!.data).toEqual({ ...LAMP, left: 6 })
})
