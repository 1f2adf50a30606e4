import { expect, test } from 'vitest'
import type { Client } from '../../../src/client.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { Cutter } from '../../browser/cutter.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'

const PATH = 'checks/boat'
const FIRST = { engine: false, rafts: false, left: 10 }

const carry = async (from: Server, to: Server) =>
  to.store.merge([(await from.store.newest(PATH))!], { peer: from.store.nodeId })

/**
 * A tablet writes at a shop that is disconnected, the office changes the entry later, and the tablet changes to the
 * office.
 */
async function moved(
  write: (tablet: Client) => Promise<unknown>,
  how: 'keep' | 'get',
  options?: ServerOptions,
) {
  const [shop, office] = [await runningNode(), await runningNode(options)]
  await shop.state.set(PATH, FIRST)
  await carry(shop, office)
  const wifi = await Cutter.open(Number(new URL(shop.url).port))
  const settings = {
    offline: true,
    directory: scratchDir(),
    keep: how === 'keep' ? ['checks/*'] : [],
  }
  const open = async () => {
    const tablet = connected([`http://${wifi.host}`, office.url], settings)
    await tablet.sync.caughtUp()
    return tablet
  }
  const before = await open()
  await before.get(PATH)
  await write(before)
  await before.sync.caughtUp()
  await before.close()
  const { updated } = (await shop.store.newest(PATH))!
  await expect.poll(() => office.store.time() > updated).toBe(true)
  await office.state.patch(PATH, { rafts: true })
  await office.state.add(PATH, { left: -1 })
  wifi.cut()
  const tablet = await open()
  return { shop, office, shown: async () => (await tablet.get(PATH))?.data }
}

const tick = (tablet: Client) => tablet.patch(PATH, { engine: true })
const sell = (tablet: Client) => tablet.add(PATH, { left: -2 })

test.each<[string, 'keep' | 'get', (tablet: Client) => Promise<unknown>, object | undefined]>([
  ['patch', 'get', tick, { engine: true, rafts: true, left: 9 }],
  [
    'additions',
    'keep',
    (at) => sell(at).then(() => sell(at)),
    { engine: false, rafts: true, left: 5 },
  ],
  [
    'stocktake',
    'keep',
    (at) => at.patch(PATH, { left: 50 }),
    { engine: false, rafts: true, left: 49 },
  ],
  ['set', 'keep', (at) => at.set(PATH, { left: 20 }), { rafts: true, left: 19 }],
  ['delete', 'keep', (at) => at.delete(PATH), undefined],
])(
  'a device shows its own %s once at another node, before and after that has it',
  async (_, how, write, data) => {
    const { shop, office, shown } = await moved(write, how)
    expect(await shown()).toEqual(data)
    await carry(shop, office)
    expect((await office.state.get(PATH))?.data).toEqual(data)
    if (data === undefined) return
    await office.state.patch(PATH, { seen: true })
    await expect.poll(shown).toEqual({ ...data, seen: true })
  },
)

test('an own patch stays once a node that was merely behind gets a later change', async () => {
  const [shop, office] = [await runningNode(), await runningNode()]
  await shop.state.set(PATH, FIRST)
  await carry(shop, office)
  const wifi = await Cutter.open(Number(new URL(shop.url).port))
  const tablet = connected([`http://${wifi.host}`, office.url], { offline: true, keep: ['*/*'] })
  await tablet.sync.caughtUp()
  await tick(tablet)
  await office.state.set('marks/office', true)
  wifi.cut()
  await expect.poll(() => tablet.get('marks/office').catch(() => null)).not.toBeNull()
  await office.state.patch(PATH, { rafts: true })
  const shown = async () => (await tablet.get(PATH))?.data
  await expect.poll(shown).toEqual({ ...FIRST, engine: true, rafts: true })
})

test("a later patch at the other node overrules the device's own patch", async () => {
  const { office, shown } = await moved(tick, 'keep')
  await office.state.patch(PATH, { engine: 'broken' })
  await expect.poll(shown).toMatchObject({ engine: 'broken' })
})

test('own writes reveal no field that a read filter hides', async () => {
  const read = (_path: string, { data }: { data: unknown }) => ({
    data: { ...(data as object), left: undefined },
  })
  const both = (tablet: Client) => tick(tablet).then(() => sell(tablet))
  const { shown } = await moved(both, 'get', { filters: { 'checks/*': { read } } })
  expect(await shown()).toEqual({ engine: true, rafts: true })
})
