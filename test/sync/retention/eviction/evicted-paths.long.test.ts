import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../../src/index.ts'
import { run } from '../../../cli/in-process.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { freePort } from '../../../support/free-port.ts'
import { directory } from '../../../server/directory.ts'
import { runningNode } from '../../../server/running.ts'

const PATH = 'sales/total'
const EVICTING = { evict: { 'sales/*': '1s' } }

/** An office with a counter of 1,000, which its shop has evicted. */
async function evicted() {
  const [port, officeData, data] = [await freePort(), await directory(), await directory()]
  const startOffice = () => runningNode({ id: 'office', memory: false, data: officeData, port })
  const office = await startOffice()
  const settings = { id: 'shop', memory: false, data, leader: office.url, pushKey: ['sales/*'] }
  const startShop = (options: ServerOptions = {}) => runningNode({ ...settings, ...options })
  const shop = await startShop(EVICTING)
  await shop.state.set(PATH, { n: 0 })
  await shop.state.add(PATH, { n: 1000 })
  await expect.poll(() => shop.state.keys('sales/*')).toEqual([])
  const total = async ({ state } = office) => (await state.get(PATH))?.data
  const withheld = async ({ store } = office) =>
    (await store.withheld(10)).map(({ entry }) => JSON.parse(entry.data ?? 'null') as unknown)
  const command = (...args: string[]) => run([...args, '--url', office.url])
  return { office, shop, startOffice, startShop, total, withheld, command }
}

test('"create if missing" does not reset an evicted counter, and the leader reports the attempt', async () => {
  const { office, shop, total, withheld, command } = await evicted()
  await shop.state.set(PATH, { n: 0 }, { ifNoneMatch: '*' })
  await shop.state.add(PATH, { n: 5 })
  await expect.poll(() => withheld()).toEqual([{ n: 5 }])
  expect(await total()).toEqual({ n: 1000 })
  expect((await command('status')).stdout).toContain('replace evicted entries')
  const { stdout, stderr } = await command('withheld')
  expect(stdout).toMatch(/^sales\/total\tshop\t\{"n":5\}/)
  expect(stderr).toContain('sales/total would replace')
  for (const flags of ['--release --all', '--drop --from shop'])
    expect((await command('withheld', ...flags.split(' '))).stderr).toContain('Name the paths')
  expect([await total(), await withheld()]).toEqual([{ n: 1000 }, [{ n: 5 }]])

  await office.state.set(PATH, { n: 1005 })
  expect(await withheld()).toEqual([])
})

test('after the leader has reset an evicted counter, further additions of the follower count', async () => {
  const { office, shop, startShop, total, withheld } = await evicted()
  await shop.close()
  const { state } = await startShop()
  await state.set(PATH, { n: 0 })
  await state.add(PATH, { n: 5 })
  await expect.poll(() => withheld()).toEqual([{ n: 5 }])
  await office.state.set(PATH, { n: 1005 })
  await state.add(PATH, { n: 2 })
  await expect.poll(() => total()).toEqual({ n: 1007 })
})

test.each([
  ['--release', { n: 1, isBooked: true }],
  ['--drop', { n: 1000, isBooked: true }],
])(
  "a device's write stays withheld despite a patch at the leader, until %s",
  async (flag, result) => {
    const { office, shop, total, withheld, command } = await evicted()
    await (await tablet().visit(shop)).set(PATH, { n: 1 })
    await expect.poll(() => withheld()).toEqual([{ n: 1 }])
    await office.state.patch(PATH, { isBooked: true })
    await shop.state.set('sales/later', 1)
    await expect.poll(() => shop.state.keys('sales/*')).toEqual([PATH])
    expect((await command('withheld', flag, PATH)).code).toBe(0)
    expect([await total(), await withheld()]).toEqual([result, []])
    await expect.poll(() => shop.state.keys('sales/*')).toEqual([])
  },
)

test('an entry that is created and deleted offline does not delete the corrected, evicted one', async () => {
  const { office, shop, startOffice, total, withheld } = await evicted()
  await office.state.set(PATH, { n: 999 })
  await office.close()
  await shop.state.set(PATH, { n: 1 })
  await shop.state.delete(PATH)
  const back = await startOffice()
  await expect.poll(() => withheld(back)).toEqual([null])
  expect(await total(back)).toEqual({ n: 999 })
})

test('a new machine does not overwrite the old entries that it has not fetched', async () => {
  const { shop, startShop, total, withheld } = await evicted()
  await shop.close()
  await (await startShop({ ...EVICTING, data: await directory() })).state.set(PATH, { n: 0 })
  await expect.poll(() => withheld()).toEqual([{ n: 0 }])
  expect(await total()).toEqual({ n: 1000 })
})

test('an entry that the follower still has can be deleted and created again', async () => {
  const { office, shop, startShop, withheld } = await evicted()
  await shop.close()
  const { state } = await startShop({ evict: { 'sales/*': '1d' } })
  const held = async () => (await office.state.get('sales/2'))?.data
  await state.set('sales/2', 1)
  await expect.poll(held).toBe(1)
  await state.batch([
    { op: 'delete', path: 'sales/2' },
    { op: 'set', path: 'sales/2', data: 2 },
  ])
  await expect.poll(held).toBe(2)
  await state.delete('sales/2')
  await expect.poll(held).toBeUndefined()
  expect(await withheld()).toEqual([])
})

test('a version stays withheld when the follower starts to share its path both ways', async () => {
  const { office, shop, startShop, total, withheld } = await evicted()
  await shop.state.set(PATH, { n: 0 })
  await expect.poll(() => withheld()).toEqual([{ n: 0 }])
  await shop.close()
  const { state } = await startShop({ pushKey: [], keys: ['sales/*'] })
  await state.add(PATH, { n: 5 })
  await state.set('sales/later', 1)
  await expect.poll(() => office.state.get('sales/later')).toBeTruthy()
  expect(await total()).toEqual({ n: 1000 })
  await expect.poll(() => withheld()).toEqual([{ n: 5 }])
})

test('a write to an evicted path is withheld if it is made before a two-way pattern has brought the entry back', async () => {
  const { office, shop, startOffice, startShop, total, withheld } = await evicted()
  await Promise.all([shop.close(), office.close()])
  await (await startShop({ pushKey: [], keys: ['sales/*'] })).state.set(PATH, { n: 0 })
  const back = await startOffice()
  await expect.poll(() => withheld(back)).toEqual([{ n: 0 }])
  expect(await total(back)).toEqual({ n: 1000 })
})

test('a two-way pattern brings the evicted entries back at once, and the follower can delete them', async () => {
  const { shop, startShop, total, command } = await evicted()
  await shop.close()
  const twoWay = await startShop({ pushKey: [], keys: ['sales/*'] })
  await expect.poll(() => total(twoWay)).toEqual({ n: 1000 })
  await expect.poll(async () => (await command('status')).stdout).toMatch(/^All is well.*in step/)
  await twoWay.state.delete(PATH)
  await expect.poll(() => total()).toBeUndefined()
})

test.each(['its data', 'a new machine'])(
  'a follower with another id, on %s, does not overwrite evicted entries',
  async (place) => {
    const { office, shop, startOffice, startShop, total, withheld } = await evicted()
    await shop.close()
    await office.close()
    const back = await startOffice()
    const { state } = await startShop({
      id: 'renamed',
      ...(place !== 'its data' && { data: await directory() }),
    })
    await state.set(PATH, { n: 0 })
    await expect.poll(() => withheld(back)).toEqual([{ n: 0 }])
    expect(await total(back)).toEqual({ n: 1000 })
  },
)

test('a follower can delete its old entry under a glob in which another follower evicts', async () => {
  const { office, shop, startShop } = await evicted()
  const settings = { id: 'other', data: await directory() }
  const other = await startShop(settings)
  await other.state.set('sales/other', 1)
  await other.state.set('sales/booked', { n: 1 })
  await expect.poll(() => office.state.get('sales/booked')).toBeTruthy()
  await office.state.patch('sales/booked', { isBooked: true })
  await shop.state.set('sales/later', 1)
  await expect.poll(() => shop.state.keys('sales/*')).toEqual([])
  await other.close()
  const { state } = await startShop(settings)
  for (const path of ['sales/other', 'sales/booked']) {
    await state.delete(path)
    await expect.poll(() => office.state.get(path)).toBeFalsy()
  }
})
