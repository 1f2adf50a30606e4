import { expect, test } from 'vitest'
import { unpack } from '../../../src/core/codec.ts'
import type { Entry } from '../../../src/core/entry.ts'
import { inFormat4 } from '../../../src/core/merge/entries.ts'
import type { Server } from '../../../src/index.ts'
import { Cutter } from '../../browser/cutter.ts'
import versions from '../../released/af1b43ed/versions.json' with { type: 'json' }
import { runningNode } from '../../server/running.ts'
import { inStep, LAMP, released, SALE } from './fleet.ts'
import { PATH } from './shop.ts'

// A node passes merge metadata of format 4 on as it has stored it. An office has set the lamp, and a shop of 0.2.0 has
// restocked it by 10, then sold one and changed its price.

function readFrozen(name: keyof typeof versions): Entry {
  const { created, updated, members, ...rest } = { members: undefined, ...versions[name] }
  return {
    ...rest,
    created: BigInt(created),
    updated: BigInt(updated),
    ...(members && { members: new Uint8Array(Buffer.from(members, 'base64')) }),
  }
}

const readStored = async ({ store }: Server) => (await store.newest(PATH))!
const take = ({ store }: Server, entry: Entry) => store.merge([entry], { peer: '' })

test('sales in format 4 and in the current format add up, through a node of 0.9.0', async () => {
  const office = await runningNode({ id: 'office' })
  const cutter = await Cutter.open(Number(new URL(office.url).port))
  const relay = await released({ id: 'relay', leader: `http://${cutter.host}` })
  await take(office, readFrozen('set'))
  await inStep([office, relay], LAMP)
  await take(relay, readFrozen('restocked'))
  await inStep([office, relay], { ...LAMP, left: 11 })
  expect(unpack((await readStored(office)).members!)).toEqual(
    unpack(readFrozen('restocked').members!),
  )

  cutter.cut()
  await office.state.add(PATH, SALE)
  await take(relay, readFrozen('sold'))
  await inStep([relay], { ...LAMP, price: 25, left: 10 })
  await take(office, await readStored(relay))
  expect((await office.state.get(PATH))!.data).toEqual({ ...LAMP, price: 25, left: 9 })
  cutter.mend()
  await inStep([office, relay], { ...LAMP, price: 25, left: 9 })
})

test('a copy in format 4 merges with a version that 0.2.0 has written', async () => {
  const office = await runningNode({ id: 'office' })
  const shop = await runningNode({ id: 'shop' })
  await take(office, readFrozen('set'))
  await office.state.add(PATH, { left: -3 })
  await take(shop, readFrozen('restocked'))
  await take(shop, inFormat4(await readStored(office)))
  expect((await shop.state.get(PATH))!.data).toEqual({ ...LAMP, left: 8 })
})
