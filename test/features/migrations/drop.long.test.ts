import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { connected } from '../../client/connected.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { openWay, VALUE_WAYS } from '../../rules/values.ts'
import { runningNode } from '../../server/running.ts'
import { migrations, NEW_VERSION, storeOldOrders } from './drop-scene.ts'

test.each(VALUE_WAYS)('a write by the %s loses a dropped field before the schema', async (way) => {
  const { write, stored } = await openWay(way, { ...NEW_VERSION, ...(await storeOldOrders(1)) })
  const car = { plate: 'B', colour: 'red' }
  await write({ op: 'set', path: 'orders/2', data: { note: 'a', mileage: 3, car } })
  expect(stored('orders/2')).toBe('{"note":"a","car":{"plate":"B"}}')
  await write({ op: 'patch', path: 'orders/1', data: { note: 'b' } })
  expect(stored('orders/1')).toBe('{"note":"b","hours":0}')
  const misspelt = write({ op: 'patch', path: 'orders/1', data: { milage: 1 } })
  await expect(misspelt).rejects.toThrow('milage')
})

test.each<ServerOptions>([
  { unique: { 'orders/*': ['mileage'] } },
  { unique: { 'orders/*': ['mileage:folder'] } },
  { textIndex: { 'orders/*': ['car.colour'] } },
])('a node refuses to start with a dropped field in %j', (options) =>
  expect(runningNode({ migrations, ...options })).rejects.toThrow('names the dropped field'),
)

test("an old app's late writes arrive without the field, and a follower agrees", async () => {
  const node = await runningNode({ ...NEW_VERSION, ...(await storeOldOrders(5)) })
  const follower = await runningNode({ ...NEW_VERSION, leader: node.url })
  const device = tablet({ keep: ['orders/*'] })
  await device.visit(node)
  const old = await device.start()
  await old.patch('orders/1', { note: 'done', mileage: 12 })
  await old.patch('orders/2', { mileage: 12 })
  await old.add('orders/3', { hours: 2, mileage: 1 })
  await old.add('orders/4', { hours: 2, mileage: 1 })
  await old.set('orders/5', { note: 'new', hours: 1, mileage: 3 })
  await node.state.patch('orders/1', { hours: 1 })
  await node.state.add('orders/4', { hours: 1 })
  await node.state.patch('orders/5', { hours: 1 })
  const back = await device.visit(node)
  expect(back.sync.state).toMatchObject({ refused: [], overruled: [], conflicts: [] })
  const expected = [
    { note: 'done', hours: 1 },
    { note: '', hours: 0 },
    { note: '', hours: 2 },
    { note: '', hours: 3 },
    { note: 'new', hours: 1 },
  ]
  for (const reader of [back, connected(node.url), connected(follower.url)]) {
    const list = () => reader.list('orders/*', { orderBy: '$path' })
    await expect.poll(async () => (await list()).map(({ data }) => data)).toEqual(expected)
  }
})
