import { expect, test } from 'vitest'
import { changesOf } from '../../src/state/writes/commitment.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { SyncEvent } from '../../src/sync/event.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

/** Memory that counts as a disk. */
const disk = (): MemoryEngine => Object.assign(new MemoryEngine(), { durable: true })

const HOUR_MS = 3_600_000

async function pass(loop: Loop, ms: number, nodes: readonly LoopNode[]): Promise<void> {
  for (let passed = 0; passed < ms; passed += 5000) {
    for (const { env } of nodes) env.advance(5000)
    await loop.settled()
  }
}

test('with an address list that includes the node itself, commit level ALL is reached and tombstones are purged', async () => {
  const loop = new Loop()
  const peers = ['a', 'bb', 'ccc']
  const nodes = await Promise.all(peers.map((id) => loopNode(loop, id, { peers, engine: disk() })))
  await pass(loop, 60_000, nodes)
  for (const { store, sync } of nodes) {
    expect(sync.status().waiting.map(({ url }) => url)).not.toContain(store.nodeId)
  }
  const [{ store, sync }] = nodes as [LoopNode]
  const place = await sync.reserve({ level: 'ALL', timeoutMs: 10_000 })
  const written = await store.write([{ path: 'users/1', decide: () => '1' }])
  const waiting = place.wait(changesOf(written))
  await pass(loop, 5000, nodes)
  expect(await waiting).toEqual({
    reached: true,
    committed: expect.any(Array) as string[],
    missing: [],
  })
  await store.write([{ path: 'users/1', decide: () => null }])
  await pass(loop, 300_000, nodes)
  expect(await store.newest('users/1')).toBeUndefined()
})

test('a peer with two addresses keeps one link, and tombstones are purged', async () => {
  const loop = new Loop()
  const peer = await loopNode(loop, 'peer', { engine: disk() })
  loop.serve('alias', peer.sync)
  const linked: SyncEvent[] = []
  const onEvent = (event: SyncEvent): void => void (event.type === 'linked' && linked.push(event))
  const node = await loopNode(loop, 'node', {
    ...{ peers: ['peer', 'alias'], engine: disk(), onEvent },
  })
  await pass(loop, 60_000, [node, peer])
  linked.length = 0
  await put(node, 'users/1', 1)
  await node.store.write([{ path: 'users/1', decide: () => null }])
  await pass(loop, HOUR_MS / 10, [node, peer])
  expect(linked).toEqual([])
  expect(node.sync.status().links).toMatchObject([{ peer: 'peer', open: true }])
  expect(await node.store.newest('users/1')).toBeUndefined()
})

test('a leader that moved is found at its next address, and at the first one once it is back there', async () => {
  const loop = new Loop()
  const told: string[] = []
  const onEvent = (event: SyncEvent): void => {
    if (event.type === 'unreached') told.push(event.url)
  }
  const options = { leader: 'old', otherLeaders: ['new'], engine: disk(), onEvent }
  const shop = await loopNode(loop, 'shop', options)
  await pass(loop, 60_000, [shop])
  // Each address is told of once, however often it is tried.
  expect(told).toEqual(['old', 'new'])
  const linkedAt = () => shop.sync.status().links.map(({ url, leads }) => [url, leads])

  const office = await loopNode(loop, 'new')
  await pass(loop, 60_000, [shop, office])
  expect(linkedAt()).toEqual([['new', true]])
  expect(shop.sync.status().waiting).toEqual([])

  const back = await loopNode(loop, 'old')
  await pass(loop, 60_000, [shop, office, back])
  expect(linkedAt()).toEqual([['new', true]])
  await office.sync.stop()
  await pass(loop, 60_000, [shop, back])
  expect(linkedAt()).toEqual([['old', true]])
})

test('a peer that starts later and links by itself counts once: QUORUM is two of three at once', async () => {
  const loop = new Loop()
  const peers = ['a', 'bb', 'ccc']
  const nodes: LoopNode[] = []
  for (const id of peers) {
    nodes.push(await loopNode(loop, id, { peers, engine: disk() }))
    await loop.settled()
  }
  await nodes.pop()!.sync.stop()
  const [{ store, sync }] = nodes as [LoopNode]
  const place = await sync.reserve({ level: 'QUORUM', timeoutMs: 4000 })
  const waiting = place.wait(changesOf(await store.write([{ path: 'users/1', decide: () => '1' }])))
  await loop.settled()
  await pass(loop, 5000, nodes)
  expect(await waiting).toEqual({ reached: true, committed: ['a', 'bb'], missing: ['ccc'] })
})

test('after a lost link the first address of the leader is tried first, not the next one', async () => {
  const loop = new Loop()
  const [second, third] = [await loopNode(loop, 'second'), await loopNode(loop, 'third')]
  const shop = await loopNode(loop, 'shop', { leader: 'first', otherLeaders: ['second', 'third'] })
  await pass(loop, 60_000, [shop, second, third])
  expect(shop.sync.status().links).toMatchObject([{ url: 'second' }])
  const first = await loopNode(loop, 'first')
  await second.sync.stop()
  await pass(loop, 60_000, [shop, first, third])
  expect(shop.sync.status().links).toMatchObject([{ url: 'first' }])
})
