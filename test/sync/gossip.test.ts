import { expect, test } from 'vitest'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Gossip } from '../../src/sync/fleet/gossip.ts'
import type { Link } from '../../src/sync/link/link.ts'
import { KnownPeers } from '../../src/sync/peers/known.ts'
import { NO_UNLINKED_PEERS } from '../../src/sync/peers/unlinked.ts'
import { Metadata } from '../../src/sync/protocol/records.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('one peer cannot send a fleet report for another', async () => {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'office' })
  const metadata = new Metadata(store)
  const known = new KnownPeers(store, [], metadata)
  const context = {
    store,
    env,
    metadata,
    known,
    unlinked: NO_UNLINKED_PEERS,
    admitted: new Map(),
    extensions: [],
    changed: () => undefined,
    isToLeader: () => false,
    emit: () => undefined,
  }
  const gossip = new Gossip(
    context,
    () => ({ version: '1' }),
    () => [],
  )
  const link = { peer: { nodeId: 'shop1' }, restricted: true } as Link
  const report = (id: string) => JSON.stringify({ id, madeMs: 1, peers: [] })
  gossip.receive(link, [report('shop1'), report('shop2')])
  expect(gossip.textOf('shop1')).toBeDefined()
  expect(gossip.textOf('shop2')).toBeUndefined()
  gossip.stop()
})
