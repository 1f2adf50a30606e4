import { expect, test, vi } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'
import { loggedAt } from './conflict-scene.ts'
import { copy, nodes, sell } from './late-sales.ts'

/** Starts a node that accepts a sale, and then gets a later stocktake over a link. */
async function withLostSale(options: ServerOptions): Promise<Server> {
  const { shop } = await nodes()
  const leader = await runningNode()
  const node = await runningNode({ leader: leader.url, ...options })
  await copy(shop, leader)
  await expect.poll(() => node.state.get('stock')).not.toBeNull()
  await shop.state.patch('stock', { left: 10 })
  await sell(node, 3_300_000)
  await copy(shop, leader)
  await expect.poll(() => node.status().deviceConflicts).toHaveLength(1)
  return node
}

const statusAt = async ({ url }: Server) => (await fetch(`${url}/_skerry/status`)).json()

test('an accepted sale that loses over a link reaches the status, the dashboard and the hook for devices', async () => {
  const [onConflict, onDeviceConflict] = [vi.fn(), vi.fn()]
  const node = await withLostSale({ onConflict, onDeviceConflict })
  expect(onDeviceConflict.mock.calls).toMatchObject([
    [{ winner: { data: '{"left":10}' }, members: ['left'] }],
  ])
  expect([await loggedAt(node), onConflict.mock.calls]).toEqual([['{"left":-1}'], []])
  expect(await statusAt(node)).toMatchObject({
    overruled: [],
    deviceConflicts: [{ path: 'stock', members: ['left'] }],
  })
})

test('the status does not name a lost sale behind a read filter', async () => {
  const node = await withLostSale({
    filters: { stock: { read: (_path, entry) => ({ ...entry, data: {} }) } },
  })
  expect(await statusAt(node)).toMatchObject({ deviceConflicts: [] })
})
