import { expect, test } from 'vitest'
import { Gossip } from '../../src/sync/fleet/gossip.ts'
import type { Link } from '../../src/sync/link/link.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('one shop can not report for another', () => {
  const gossip = new Gossip({
    env: new VirtualEnv(1),
    nodeId: 'office',
    about: () => ({}) as never,
    peers: () => [],
    links: () => [],
    forgotten: () => undefined,
  })
  const link = { peer: { nodeId: 'shop1' }, restricted: true } as Link
  const report = (id: string) => JSON.stringify({ id, madeMs: 1, peers: [] })
  gossip.heard(link, [report('shop1'), report('shop2')])
  expect(gossip.textOf('shop1')).toBeDefined()
  expect(gossip.textOf('shop2')).toBeUndefined()
  gossip.stop()
})
