import { expect, test } from 'vitest'
import { type Client, defineAction, runAction } from '../../../src/client.ts'
import { runningNode } from '../../server/running.ts'
import { tablet } from './tablet.ts'

const close = defineAction()({
  async guess(read, order: string, { refuse }) {
    if ((await read.get(`orders/${order}`))?.data === 'closed') return refuse('it is closed')
    return { writes: [{ op: 'set', path: `orders/${order}`, data: 'closed' }], result: 0 }
  },
  async run(read, order: string) {
    const { data } = (await read.get<number>('price'))!
    const writes = [
      { op: 'set' as const, path: `orders/${order}`, data: 'closed' },
      { op: 'set' as const, path: `invoices/${order}`, data },
    ]
    return { writes, result: data }
  },
})

const listUnsent = ({ sync }: Client) =>
  sync.state.unsent.map(({ write }) => [write.kind, write.path.split('/')[0], write.data])

test('a device runs the guess of an action, and the node its run', async () => {
  const node = await runningNode({ actions: { 'close/*': close } })
  await node.state.set('price', 90)
  await node.state.set('orders/1', 'open')
  const device = tablet({ keep: ['orders/*'] })
  await device.visit(node)
  const offline = await device.start()
  expect(await runAction(offline, 'close/*', close, '1')).toMatchObject({ guess: 0 })
  expect((await offline.get('orders/1'))?.data).toBe('closed')
  await expect(runAction(offline, 'close/*', close, '1')).rejects.toThrow('it is closed')
  expect(listUnsent(offline)).toEqual([['set', 'close', '1']])
  const { sync } = await device.visit(node)
  expect(sync.state).toMatchObject({ unsent: [], results: [{ result: 90 }] })
  expect((await node.state.get('invoices/1'))?.data).toBe(90)
})

test('the unsent writes are listed in order through a reload, until an erase', async () => {
  const device = tablet()
  const first = await device.start()
  await first.set('notes/1', { text: 'a' })
  await first.add('stock/tea', { count: -1 })
  await first.delete('notes/2')
  const expected = [
    ['set', 'notes', { text: 'a' }],
    ['add', 'stock', { count: -1 }],
    ['delete', 'notes', undefined],
  ]
  expect(listUnsent(first)).toEqual(expected)
  const second = await device.start()
  await expect.poll(() => listUnsent(second)).toEqual(expected)
  await second.erase({ unsent: true })
  expect(second.sync.state.unsent).toEqual([])
})

test("an unsent write keeps its identity, and is the app's own copy", async () => {
  const node = await runningNode()
  const device = tablet()
  const client = await device.start()
  await client.set('notes/1', { text: 'a' })
  const [item] = client.sync.state.unsent
  Object.assign(item!.write.data as object, { text: 'edited' })
  await client.set('notes/2', { text: 'b' })
  // This reads the outbox again.
  await client.sync.dismiss('other/*', 'refused')
  expect(client.sync.state.unsent[0]).toBe(item)
  expect((await client.get('notes/1'))?.data).toEqual({ text: 'a' })
  await device.visit(node)
  expect((await node.state.get('notes/1'))?.data).toEqual({ text: 'a' })
})

test('the sync state is JSON with unsent and refused writes', async () => {
  const node = await runningNode({ filters: { 'notes/*': { schema: { type: 'string' } } } })
  const device = tablet()
  await expect((await device.visit(node)).set('notes/1', 1)).rejects.toThrow()
  const client = await device.start()
  await client.set('notes/2', 'b')
  const { unsent, refused } = client.sync.state
  expect(JSON.parse(JSON.stringify(client.sync.state))).toMatchObject({
    unsent: [{ write: { data: 'b', stamp: `${unsent[0]!.write.stamp}` } }],
    refused: [{ write: { data: 1, stamp: `${refused[0]!.write.stamp}` } }],
  })
})
