import { expect, test } from 'vitest'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { ANONYMOUS, peerName } from '../../../src/features/pivot/protocol/address.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { MAX_PIVOT_PEERS, PivotPeers } from '../../../src/features/pivot/protocol/peers.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { Loop, loopNode } from '../../sync/loop.ts'

const GO = peerName('10.0.0.7:8800')

const MINUTE_MS = 60_000

async function opened(engine = new MemoryEngine()) {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(engine, env)
  const users = pivotKey('users/*', store, undefined)
  return { env, engine, store, users, peers: new PivotPeers(store) }
}

/** A node that shares `users/*` with a Go peer, and has deleted a user and a thing. */
async function nodeWithGoPeer() {
  const node = await loopNode(new Loop(), 'node', {
    ...{ collectIntervalMs: 1000, tombstoneTtlMs: 10 * MINUTE_MS },
    unlinkedPeersOf: (store) => new PivotPeers(store),
  })
  const peers = new PivotPeers(node.store)
  await peers.recordContact(GO, [pivotKey('users/*', node.store, undefined)])
  const known = { ...node, peers }
  await deleteAt(known, 'users/1', 'things/1')
  return known
}

type Node = Awaited<ReturnType<typeof nodeWithGoPeer>>

async function deleteAt(node: Pick<Node, 'store'>, ...paths: string[]): Promise<void> {
  for (const path of paths) await node.store.write([{ path, decide: () => '1' }])
  for (const path of paths) await node.store.write([{ path, decide: () => null }])
}

/** Waits until a round of the collection has taken the tombstone. */
async function goes({ store, env }: Node, path: string): Promise<void> {
  await expect
    .poll(async () => {
      env.advance(1)
      return store.newest(path)
    })
    .toBeUndefined()
}

test('a tombstone under a key shared with a Go peer waits until it has expired', async () => {
  const node = await nodeWithGoPeer()
  node.env.advance(2000)
  await goes(node, 'things/1')
  expect((await node.store.newest('users/1'))?.data).toBeNull()
  node.env.advance(11 * MINUTE_MS)
  await goes(node, 'users/1')
  const horizon = node.store.horizons().find(({ key }) => key === '**')
  expect(horizon?.stamp).toBeGreaterThan(0n)
})

test('no tombstone waits for a forgotten Go peer, but entries that it may resurrect are withheld', async () => {
  const node = await nodeWithGoPeer()
  const old = await node.store.newest('users/1')
  await node.sync.forget(GO)
  // The node looks at what is written down; its own list is loaded by now.
  node.env.advance(2000)
  await goes(node, 'users/1')
  const stale = { path: 'users/1', created: old!.created, updated: 0n, origin: '', data: '"old"' }
  await node.store.merge([stale], { peer: GO, doubted: new Set(['users/1']) })
  expect(await node.store.read('users/1')).toBeUndefined()
  expect(node.store.withheldCount).toBe(1)
  await expect(node.sync.forget(GO)).rejects.toMatchObject({ code: 'SKERRY_PEER_UNKNOWN' })
})

test('a Go peer that was silent for as long as tombstones live is fenced', async () => {
  const node = await nodeWithGoPeer()
  node.env.advance(3 * 60 * MINUTE_MS)
  await deleteAt(node, 'users/2')
  node.env.advance(2000)
  await goes(node, 'users/2')
})

test('the list of Go peers survives a restart', async () => {
  const { peers, users, engine } = await opened()
  await peers.expect(GO, [users])
  const again = await opened(engine)
  await again.peers.load()
  expect(again.peers.sharing).toMatchObject([{ name: GO, keys: ['users/*'] }])
  expect(again.peers.waitFor(0n)).toEqual([{ peer: GO, epoch: '', keys: ['users/*'] }])
})

test('the silence of an expected peer counts from the time when it was first listed', async () => {
  const { peers, users, env } = await opened()
  await peers.expect(GO, [users])
  const [first] = peers.sharing
  env.advance(2 * 60 * MINUTE_MS)
  await peers.expect(GO, [users])
  expect(peers.sharing).toEqual([first])
  await peers.recordContact(GO, [users])
  expect(peers.sharing[0]?.since).toBeGreaterThan(first!.since)
})

test('a key with a store of its own counts for nobody: nothing is collected there', async () => {
  const { peers } = await opened()
  const { users: elsewhere } = await opened()
  await peers.recordContact(GO, [elsewhere])
  expect(peers.any).toBe(false)
})

test('a reader without a name is a peer only where no peer is known', async () => {
  const { peers, users, store } = await opened()
  await peers.read(users)
  expect(peers.sharing).toMatchObject([{ name: ANONYMOUS, keys: ['users/*'] }])
  await peers.drop(ANONYMOUS)
  await peers.recordContact(GO, [users])
  await peers.read(users)
  await peers.read(pivotKey('settings', store, undefined))
  expect(peers.sharing.map(({ name, keys }) => [name, keys.at(-1)])).toEqual(
    expect.arrayContaining([
      [GO, 'users/*'],
      [ANONYMOUS, 'settings'],
    ]),
  )
})

test('beyond the bound, peers are known as one without a name, and none is left out', async () => {
  const { peers, users } = await opened()
  const names = Array.from({ length: MAX_PIVOT_PEERS + 50 }, (_, i) => peerName(`go${i}:1`))
  await Promise.all(names.map((name) => peers.recordContact(name, [users])))
  expect(peers.sharing.length).toBe(MAX_PIVOT_PEERS + 1)
  expect(peers.has(ANONYMOUS)).toBe(true)
  expect(peers.has(names.at(-1)!)).toBe(false)
})

test('a contact is saved once an hour, so tombstones wait an hour longer for its peer', async () => {
  const { peers, users, env, store } = await opened()
  const [since, hour] = [store.time(), 3_600_000_000_000n]
  for (let contacts = 0; contacts < 2; contacts++) {
    await peers.recordContact(GO, [users])
    env.advance(60 * MINUTE_MS)
  }
  expect([hour - 1n, hour].map((later) => peers.waitFor(since + later).length)).toEqual([1, 0])
  await peers.recordContact(GO, [pivotKey('settings', store, undefined)])
  expect(peers.sharing).toMatchObject([{ keys: ['users/*', 'settings'] }])
  expect(peers.sharesAt('ws://10.0.0.7:8800')).toBe(true)
  await peers.drop(GO)
  expect([peers.sharesAt('10.0.0.7:8800'), peers.any]).toEqual([false, true])
})
