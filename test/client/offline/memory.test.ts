import { expect, test } from 'vitest'
import { runAction } from '../../../src/client.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { outcome, photo } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { open } from '../yjs/editor.ts'
import { dataOf, lineTo } from './tablet.ts'

const book = { run: () => [{ op: 'set', path: 'orders/booked', data: 3 }] as const }

async function withoutDurableStorage() {
  const node = await runningNode({ actions: { 'book/*': book } })
  const line = await lineTo(node)
  const storage = async () => new MemoryEngine()
  return { node, line, client: connected(line.url, { offline: true, storage, keep: ['orders/*'] }) }
}

test('without a durable storage, a call resolves once the node has it, and reads show it', async () => {
  const { node, client } = await withoutDurableStorage()
  const first = client.set('orders/1', 1)
  const second = client.set('orders/1', 2)
  expect((await client.get('orders/1'))?.data).toBe(2)
  expect([(await first).outcome, (await second).outcome]).toEqual(['written', 'written'])
  await client.sync.caughtUp()
  await runAction(client, 'book/*', book, {})
  expect(dataOf(await client.list('orders/*'))).toEqual({ 1: 2, booked: 3 })
  const file = await client.files.put(photo().blob)
  await client.set('photos/1', { file })
  await client.close()
  await expect.poll(() => outcome(node, 'photos/1', file)).toBe('whole')
})

test('without a durable storage, an offline write fails and never takes effect, and a text stays unsaved', async () => {
  const { node, line, client } = await withoutDurableStorage()
  await client.set('orders/1', 1)
  await client.sync.caughtUp()
  const { type, provider } = await open(client)
  line.cut()
  await untilOnline(client, false)
  const offline = { code: 'SKERRY_OFFLINE' }
  await expect(client.set('orders/2', 2)).rejects.toMatchObject(offline)
  await expect(client.files.put(photo().blob)).rejects.toMatchObject(offline)
  type('a')
  await expect(provider.flush()).rejects.toMatchObject(offline)
  expect([provider.unsaved, dataOf(await client.list('orders/*'))]).toEqual([true, { 1: 1 }])
  line.heal()
  await expect.poll(() => provider.unsaved).toBe(false)
  expect(await node.state.keys('orders/*')).toEqual(['orders/1'])
})
