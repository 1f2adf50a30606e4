import { expect, test, vi } from 'vitest'
import { NS_PER_MS } from '../../../src/core/env.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { play, silentErrors } from './clock-table.ts'
import { loggedAt } from './conflict-scene.ts'

test.each([
  [10, 'current', 'the shop'],
  [10, '0.5.0', 'the office after the merge'],
  [-10, '0.5.0', 'the office before the merge'],
] as const)(
  'after a clock was %i min off, what a %s client sends to %s is in order or reported',
  async (offMin, client, to) => {
    const results = await play({
      offMin,
      client,
      to,
      tillClock: 'corrected too',
      awayMin: 30,
      rival: 'a till',
    })
    expect(silentErrors(results)).toEqual([])
  },
)

/** Delivers sales of a till that reports no steps. */
function sell(node: Server, agoMs: number, count = 1) {
  const first = node.store.time() - BigInt(agoMs) * NS_PER_MS
  const sale = { kind: 'add', path: 'stock', data: '{"left":-1}' } as const
  return node.state.text.deliver(
    'c'.repeat(32),
    Array.from({ length: count }, (_, at) => ({ ...sale, stamp: first + BigInt(at) })),
  )
}

const copy = async (from: Server, to: Server) =>
  to.store.merge([(await from.store.newest('stock'))!], { peer: from.store.nodeId })

/** Starts a shop whose clock is an hour behind the machine's, and an office that has its `stock`. */
async function nodes() {
  const env = new ManualEnv(1, BigInt(Date.now() - 3_600_000) * NS_PER_MS)
  const shop = await runningNode({ id: 'shop' }, env)
  const office = await runningNode({ id: 'office' }, env)
  await shop.state.set('stock', { left: 0 })
  await copy(shop, office)
  env.advance(600_000)
  return { env, shop, office }
}

test.each([
  ['arrived before it', undefined],
  ['arrived after it', [['left']]],
  ['arrived after it and was folded', [['left']]],
])('a stocktake erases an offline sale that %s: the merge reports %j', async (when, members) => {
  const { env, shop, office } = await nodes()
  if (when === 'arrived before it') await sell(office, 300_000)
  env.advance(1000)
  await shop.state.patch('stock', { left: 10 })
  env.advance(1000)
  if (when !== 'arrived before it') await sell(office, 300_000)
  if (when.endsWith('folded')) await sell(office, 0, 5600)
  const { deviceConflicts } = await copy(shop, office)
  expect(deviceConflicts?.map((each) => each.members)).toEqual(members)
  expect((await copy(shop, office)).deviceConflicts).toBeUndefined()
})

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
