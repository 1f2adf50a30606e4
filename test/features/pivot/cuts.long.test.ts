import { expect, test } from 'vitest'
import { parseActivity } from '../../../src/features/pivot/protocol/wire.ts'
import type { Server } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'
import { becomes, holds, shows } from '../../server/shown.ts'
import { GoPeer, type GoPeerOptions } from './go-peer.ts'

const LEADERS: [string, Omit<GoPeerOptions, 'keys'>][] = [
  ['ooo of January', {}],
  ['later ooo', { forgetsVersions: true }],
  ['a static server', { sockets: 'clock' }],
  ['a leader without sockets', { sockets: 'none' }],
]

/** Replaces the only order at a Go leader while its node can't reach it. */
async function afterCut(
  kind: Omit<GoPeerOptions, 'keys'>,
  lose: (leader: GoPeer) => unknown,
  look = (node: Server): Promise<unknown> => node.pivot.synchronize(),
) {
  const keys = ['orders/*', 'things/*']
  const leader = await GoPeer.start({ keys, ...kind })
  await leader.set('orders/first', '1')
  await leader.set('things/shop', '0')
  const node = await runningNode({ keys, leader: leader.url, nodeCheckIntervalMs: 3_600_000 })
  await becomes(() => node.pivot.status.leaders[0]?.healthy)
  await leader.stop()
  await lose(leader)
  await leader.set('orders/second', '2')
  await leader.listen()
  await becomes(() =>
    look(node).then(
      () => true,
      () => false,
    ),
  )
  return { leader, node }
}

test.each(LEADERS)('a delete during a disconnect is kept under %s', async (_, kind) => {
  const { leader, node } = await afterCut(kind, (go) => go.delete('orders/first'))
  await shows(node, { 'orders/first': undefined, 'orders/second': '2' })
  expect(await node.pivot.removed('**', 9)).toMatchObject([{ entry: { path: 'orders/first' } }])
  expect(leader.requests.filter((request) => request.startsWith('POST'))).toEqual([])
})

test.each(LEADERS)('%s that was wiped and written to gets its entries back', async (_, kind) => {
  const { leader, node } = await afterCut(kind, (go) => go.forget())
  await holds(leader, { 'orders/first': '1', 'orders/second': '2', 'things/shop': '0' })
  expect(node.pivot.status.withheld).toBe(0)
})

test('a loss that shows in one key brings back the entries of the others too', async () => {
  const look = (node: Server) => node.pivot.pull('things/*')
  const { leader } = await afterCut({ forgetsVersions: true }, (go) => go.forget(), look)
  await holds(leader, { 'orders/first': '1', 'orders/second': '2', 'things/shop': '0' })
})

test('a delete after a disconnect in which nothing changed needs no decision', async () => {
  const leader = await GoPeer.start({ keys: ['orders/*'], forgetsVersions: true })
  for (const path of ['orders/a', 'orders/b']) await leader.set(path, '1')
  const options = { keys: ['orders/*'], leader: leader.url, nodeCheckIntervalMs: 3_600_000 }
  const node = await runningNode(options)
  const pulled = () => becomes(() => node.pivot.pull(undefined).catch(() => false))
  await becomes(() => node.pivot.status.leaders[0]?.healthy)
  await leader.stop()
  await leader.listen()
  await pulled()
  await leader.delete('orders/a')
  await pulled()
  await shows(node, { 'orders/a': undefined })
  expect(node.pivot.status.withheld).toBe(0)
})

test.each([
  ['{"lastEntry":1}', undefined],
  ['{"lastEntry":1,"vv":null}', undefined],
  ['{"lastEntry":1,"vv":{"leader":4,"[::1]:8800": 3}}', 7n],
])('%s counts %s changes', (text, changes) => {
  expect(parseActivity(text).changes).toBe(changes)
})
