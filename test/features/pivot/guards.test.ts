import { describe, expect, test, vi } from 'vitest'
import { RemovedEntries } from '../../../src/features/pivot/following/removed.ts'
import { Registrars } from '../../../src/features/pivot/leading/registrars.ts'
import type { Change } from '../../../src/store/store.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { peerName } from '../../../src/features/pivot/protocol/address.ts'
import { PivotPeers } from '../../../src/features/pivot/protocol/peers.ts'
import { Receiver } from '../../../src/features/pivot/protocol/receiver.ts'
import { pivotJson } from '../../../src/features/pivot/protocol/wire.ts'
import { runningNode } from '../../server/running.ts'
import { entry, followed, LEADER, ok, scene } from './scene.ts'
import { goEntry } from './scripted-peer.ts'

/** A follower whose pattern replicates in one direction. It has written `users/own`, and its leader has `users/a`. */
async function oneWay(direction: 'pull' | 'push') {
  const { store, write } = await scene()
  await write('users/own', '1')
  const { pivot, peer, pass } = await scene(LEADER, {
    keys: [pivotKey('users/*', store, LEADER, direction)],
  })
  peer.list = [goEntry('a', 10)]
  await pivot.synchronize().then(() => pass())
  return { store, pivot, peer, pass }
}

describe('a follower', () => {
  test('keeps a refused write over a restart, and sends it again only when asked', async () => {
    const { pivot, peer, start, write, pass, store } = await scene(LEADER)
    peer.take = () => ({ status: 403, body: 'no' })
    await write('users/a', '1')
    const { undeliverable } = followed(pivot)
    expect(undeliverable).toMatchObject({ count: 1, named: [{ status: 403, reason: 'no' }] })
    await pivot.stop()
    const again = await start()
    await pass(30_000)
    expect([peer.sent('POST').length, (await store.read('users/a'))?.data]).toEqual([1, '1'])
    again.retry()
    await pass()
    expect([peer.sent('POST').length, followed(again).undeliverable]).toEqual([2, undeliverable])
    peer.take = () => ({ status: 200, body: '' })
    again.retry()
    await pass().then(() => again.stop())
    expect(followed(await start()).undeliverable.count).toBe(0)
  })

  test('restores no removed entry over a newer one', async () => {
    const { store, env, write } = await scene()
    const removed = new RemovedEntries(store, env, 1)
    await removed.remove([entry('users/a', 10n)], 'leader')
    await write('users/a', '2')
    expect(await removed.restore('users/a')).toMatchObject({ data: '2' })
    await expect(removed.restore('users/a')).rejects.toMatchObject({ code: 'SKERRY_NOT_FOUND' })
  })

  test('keeps its write under a pulled pattern, and neither sends nor serves it', async () => {
    const { store, pivot, peer } = await oneWay('pull')
    expect([peer.sent('POST'), (await store.read('users/own'))?.data]).toEqual([[], '1'])
    await expect(pivot.read('users/*', undefined)).rejects.toMatchObject({
      code: 'SKERRY_KEY_NOT_SHARED',
    })
  })

  test('takes no entry and no delete from its leader under a pushed pattern', async () => {
    const { store, peer, pass } = await oneWay('push')
    peer.take = () => ok(`{"deleted":${store.time() + 1000n}}`)
    await store.write([{ path: 'users/own', decide: () => '2' }]).then(() => pass())
    expect((await store.list('users/*')).entries).toMatchObject([{ path: 'users/own', data: '2' }])
  })

  test('counts no refused write towards a commit level', async () => {
    const { pivot, peer, store, write, pass } = await scene(LEADER)
    const isConfirmed = async (status: number) => {
      peer.take = () => ({ status, body: '' })
      await write('users/a', `${status}`)
      const changes = new Map([['users/a', (await store.placed('users/a'))!.seq]])
      pivot.replicas.ask(changes, vi.fn())
      await pass()
      return pivot.replicas.has(peerName(LEADER), changes)
    }
    expect([await isConfirmed(403), await isConfirmed(200)]).toEqual([false, true])
  })
})

test('a version vector that fell shows a loss, also to a node that has restarted', async () => {
  const { peer, pivot, start, pass } = await scene(LEADER)
  let vv = '{"leader":4,"10.0.0.2:8800":3}'
  peer.answer = (line) =>
    line.includes('activity') ? ok(`{"lastEntry":${peer.lastEntry},"vv":${vv}}`) : undefined
  Object.assign(peer, { process: '~1', lastEntry: 10n, list: [goEntry('a', 10)] })
  await pivot.pull(undefined).then(() => pivot.stop())
  Object.assign(peer, { process: '~2', lastEntry: 20n, list: [goEntry('b', 20)] })
  vv = '{"leader":6}'
  await start().then(() => pass())
  expect(peer.sent('POST')).toContain('POST /pivot/users/a')
})

describe('a leader', () => {
  test('calls no node whose registrar may write none of the keys, after a restart too', async () => {
    const { pivot, peer, store, start, pass } = await scene()
    const by = { name: 'till', may: () => false }
    await store.write([{ path: 'things/a', by, decide: () => '{"ip":"127.0.0.1","port":2}' }])
    await pass().then(() => pivot.stop())
    const again = await start()
    for (const { status } of [pivot, again])
      expect(status.nodes).toMatchObject([{ healthy: false, barredKeys: ['users/*'] }])
    expect(peer.requests).toEqual([])
  })

  test('gives a registration that comes over a link the keys of that link', async () => {
    const { store, pass } = await scene()
    const open = async (registered: string[]) => {
      const registrars = new Registrars({ store, keys: ['a/*', 'b/*'], sharedWith: () => ['a/**'] })
      await registrars.load(registered)
      return registrars
    }
    const first = await open([])
    for (const path of ['linked', 'gone'])
      first.registered({ entry: entry(path, 1n), from: 'shop' } as Change)
    first.gone('gone')
    await pass()
    const again = await open(['linked', 'unrecorded'])
    const allowed = ['linked', 'gone', 'unrecorded'].map((path) =>
      ['a/*', 'b/*'].filter((key) => again.allows(path, key)),
    )
    expect(allowed).toEqual([['a/*'], [], []])
  })

  test('keeps an entry that is not older than a delete of its glob, and all if one path is refused', async () => {
    const { pivot, store } = await scene()
    for (const [path, time] of [
      ['users/old', 10n],
      ['users/new', 20n],
    ] as const)
      await pivot.post(path, pivotJson(entry(path, time)), { originator: undefined })
    const receiver = new Receiver(new PivotPeers(store), vi.fn())
    const target = { key: pivotKey('users/*', store, undefined), path: 'users/*', from: 'pivot:' }
    const refuse = () => {
      throw new Error('refused')
    }
    await expect(receiver.deleteAll(target, 20n, refuse)).rejects.toThrow('refused')
    expect((await store.list('users/*')).entries).toHaveLength(2)
    await receiver.deleteAll(target, 20n)
    expect((await store.list('users/*')).entries).toMatchObject([{ path: 'users/new' }])
  })

  test('cuts off a streamed list whose reading fails', async () => {
    const node = await runningNode({ keys: ['films/*'] })
    await node.state.set('films/a', 'x'.repeat(1_100_000))
    const visit = node.store.visit.bind(node.store)
    vi.spyOn(node.store, 'visit').mockImplementationOnce(async (...all) => {
      await visit(...all)
      throw new Error('the disk failed')
    })
    const body = fetch(`${node.url}/_pivot/pivot/films/*`).then((response) => response.text())
    await expect(body.then(({ length }) => length)).rejects.toThrow()
  })
})
