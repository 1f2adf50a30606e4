import { describe, expect, test, vi } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import { RECORD } from '../../src/store/records.ts'
import { Commits, MAX_WAITING_OF_CALLER } from '../../src/sync/commit-levels/commits.ts'
import { LagSurvey } from '../../src/sync/peers/lag.ts'
import { Traffic } from '../../src/sync/peers/traffic.ts'
import { text } from '../../src/sync/protocol/fields.ts'
import type { Message } from '../../src/sync/protocol/messages.ts'
import { DurableMap } from '../../src/sync/protocol/records.ts'
import { bothWays } from '../../src/sync/protocol/sharing.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { alone, entry, many } from './alone.ts'
import { HandPeer, hello, pongAt } from './hand.ts'
import { loopNode } from './loop.ts'

describe('configured addresses', () => {
  test('keep their node id and first-sync state across a restart, until they are removed', async () => {
    const { loop, node, pass, restart } = await alone({ peers: ['there'] })
    const peer = await loopNode(loop, 'peer')
    loop.serve('there', peer.sync)
    await pass(20_000, [node, peer])
    loop.cut()
    const again = await restart()
    await again.sync.measureLag()
    expect(again.sync.status().waiting).toMatchObject([{ url: 'there', peer: 'peer' }])
    expect(await again.sync.addresses.hasSynced()).toBe(true)
    await again.sync.stop()
    const { sync, store } = await loopNode(loop, 'node', { engine: node.engine })
    await sync.measureLag()
    expect(await store.notes('reached/')).toEqual([])
  })

  test('count as reached if an earlier release recorded them without an id', async () => {
    const { node, restart } = await alone({ peers: ['old', 'new'] })
    await node.store.saveNotes([{ name: `reached/${node.env.hash('old')}`, value: pack(true) }])
    const { addresses, context } = (await restart()).sync
    await context.metadata.load()
    expect([addresses.unreached, addresses.nodeAt('old')]).toEqual([['new'], undefined])
  })

  test('that never answered are dialed at once for each new peer, but not for its next link', async () => {
    const { node, linked } = await alone({ peers: ['nobody'] })
    const failures: number[] = []
    for (const nodeId of ['a', 'a', 'b']) {
      await linked({ nodeId })
      failures.push(node.sync.status().waiting[0]!.failures)
    }
    expect(failures).toEqual([2, 2, 3])
  })

  test('have had no first sync while the repair with a peer runs', async () => {
    const { node, linked } = await alone({ peers: ['nobody'] })
    const peer = await linked()
    expect(await node.sync.addresses.hasSynced()).toBe(false)
    await peer.say({ kind: 'repaired', key: 0 })
    expect(await node.sync.addresses.hasSynced()).toBe(true)
  })

  test('that never answered keep tombstones until these expire', async () => {
    const options = { peers: ['nobody'], collectIntervalMs: 1000, tombstoneTtlMs: 60_000 }
    const { node, pass } = await alone(options)
    const deleted = { ...entry('users/1', null), updated: node.env.now() }
    await node.store.merge([deleted], { peer: 'other' })
    const collected = (ms: number) => pass(ms).then(() => node.sync.status().collection.collected)
    expect([await collected(55_000), await collected(15_000)]).toEqual([0, 1])
  })
})

describe('a second link with a peer', () => {
  test.each([
    ['a', 'a'],
    ['z', 'node'],
  ])('with the id %s gives way to the one that %s opened', async (id, opener) => {
    const { loop, node } = await alone({ peers: [id] })
    loop.cut()
    const peer = await loopNode(loop, id, { peers: ['node'] })
    await loop.settled()
    loop.cut(false)
    for (const { sync } of [node, peer]) sync.addresses.linked[0]!.hurry()
    await loop.settled()
    for (const { sync, store } of [node, peer]) {
      const isDialed = sync.status().links.map(({ url }) => url !== undefined)
      expect(isDialed).toEqual([store.nodeId === opener])
    }
  })

  test('of a copy is no longer shown as refused once the original has gone', async () => {
    const { loop, node, linked, told } = await alone()
    const real = new HandPeer(loop, node, undefined, 'real:1')
    await real.shakeHands()
    await new HandPeer(loop, node, undefined, 'copy:1').say({ ...hello, run: 'copy' })
    await real.say(pongAt(node.env.now()))
    expect(told('cloned')).toMatchObject([{ addresses: ['real:1', 'copy:1'] }])
    await real.hangUp()
    expect(node.sync.status().clones[0]?.holders).toEqual([{ address: 'copy:1', linked: false }])
    await linked({ run: 'copy' })
    expect(node.sync.status().clones).toEqual([])
  })

  test('that ends while the first is probed is not admitted', async () => {
    const { loop, node, linked, pass } = await alone()
    await linked()
    const second = new HandPeer(loop, node)
    await second.say({ ...hello, run: 'second' })
    await second.hangUp().then(() => pass(2000))
    expect(node.sync.peers).toMatchObject([{ linked: false }])
  })

  test('is dated after the first, though the clock was set back', async () => {
    const { node, linked } = await alone()
    await linked()
    const { since } = node.sync.context.known.get('peer')!
    node.env.stepClock(-1000)
    await linked()
    expect(node.sync.context.known.get('peer')!.since).toBeGreaterThan(since)
  })
})

describe('a write that waits for other nodes', () => {
  test.each([
    [true, ['peer']],
    [false, []],
  ])(
    'lists a peer that does not share the path as missing only if permissions are the cause: %s',
    async (bounded, missing) => {
      const { node, linked, write } = await alone()
      const keys = ['users/1']
      await linked({ keys, offer: bothWays(keys), bounded })
      expect(node.sync.status().links[0]?.bounded).toBe(bounded || undefined)
      await write(['users/2'])
      const place = await node.sync.reserve({ level: 'ALL', timeoutMs: 1000 })
      const waiting = place.wait(new Map([['users/2', 1]]))
      node.env.advance(1000)
      expect(await waiting).toEqual({ reached: !bounded, committed: ['node'], missing })
    },
  )

  test("occupies one of its caller's slots until it is answered", () => {
    const commits = new Commits(new VirtualEnv(), () => false)
    const releases = many(MAX_WAITING_OF_CALLER, () => commits.reserve('a'))
    for (const release of releases.slice(0, 2)) {
      expect(() => commits.reserve('a')).toThrow(
        expect.objectContaining({ code: 'SKERRY_CLIENT_COMMITS_TOO_MANY' }),
      )
      commits.reserve('b')
      release()
      commits.reserve('a')
    }
  })

  test('ends with its connection, at once without nodes, and leaves nothing behind', async () => {
    const env = new VirtualEnv()
    const commits = new Commits(env, () => false)
    const ended = new Set<() => void>()
    const wait = (...nodes: string[]) =>
      commits.wait({ level: 'ONE', timeoutMs: 1000, from: { caller: 'a', ended } }, [
        { nodes, changes: new Map([['a', 1]]) },
      ])
    expect(await wait()).toEqual({ reached: false, committed: [], missing: [] })
    const waiting = wait('peer')
    for (const end of ended) end()
    expect(await waiting).toEqual({ reached: false, committed: [], missing: ['peer'] })
    expect([ended.size, env.timers, commits.waiting]).toEqual([0, 0, 0])
  })
})

describe('a lag measurement', () => {
  /** Surveys so many peers that have nothing of the store. */
  async function surveyed(peers: number) {
    const { node, write } = await alone()
    const { store, env } = node
    const positions = many(peers, (n) => ({ store, peer: `${n}`, key: '**', position: 0 }))
    return { store, env, write, positions, survey: new LagSurvey(env, () => positions) }
  }

  test.each([
    ['100,000 changes', 400, '1', 250],
    ['64 MiB', 256, `"${'x'.repeat(1020)}"`, 256],
  ])('shares %s among all peers', async (_, peers, data, entries) => {
    const { write, positions, survey } = await surveyed(peers)
    await write(many(300, String), data).then(() => survey.measure())
    expect(survey.of(positions.at(-1)!)).toMatchObject({ entries, more: true })
  })

  test('covers 10,000 pairs of a peer and a pattern', async () => {
    const { write, positions, survey } = await surveyed(10_001)
    await write(['a']).then(() => survey.measure())
    expect(positions.slice(-2).map((one) => survey.of(one).more)).toEqual([false, true])
  })

  test.each([
    [100, 5000],
    [2000, 60_000],
  ])('that takes %d ms is followed by a pause of %d ms', async (tookMs, pauseMs) => {
    const { store, env, write, survey } = await surveyed(1)
    await write(['a'])
    const measured = survey.measure()
    env.advance(tookMs)
    await measured.then(() => write(['b']))
    const reads = vi.spyOn(store, 'changesAfter')
    for (const [ms, count] of [
      [pauseMs - 1, 0],
      [1, 1],
    ] as const) {
      env.advance(ms)
      await survey.measure()
      expect(reads).toHaveBeenCalledTimes(count)
    }
  })
})

test('the bytes of a frame are divided by the sizes of its entries, and parts count apart', async () => {
  const { store, env } = (await alone()).node
  const traffic = new Traffic(store, env)
  const count = traffic.counter('peer', ['a/*', '**'])
  const entries = [entry('a/1', '1'), entry('b/1', '1'), entry('a/2', '1')]
  count('sent', 100, { kind: 'changes', since: 0, upTo: 1, entries })
  count('received', 7, { kind: 'part' } as Message)
  expect(traffic.status[0]?.today).toEqual([
    { key: 'a/*', sent: 67, received: 0 },
    { key: 'b/**', sent: 33, received: 0 },
    { key: '(large values)', sent: 0, received: 7 },
  ])
})

test('the lag of an offline peer excludes acknowledged changes, unless it was rolled back meanwhile', async () => {
  const { node, inStep, linked, write, pass } = await alone()
  const peer = await inStep()
  const lacked = async () => {
    await pass(1000).then(() => node.sync.measureLag())
    return node.sync.peers[0]?.lag[0]?.entries
  }
  // The changes of the peer up to 9 never come, so its acknowledgement is not settled.
  await write(['users/1']).then(() => peer.say({ kind: 'ack', upTo: 1, seq: 9, aside: [] }))
  await peer.hangUp()
  expect(await lacked()).toBe(0)
  await linked()
  expect(await lacked()).toBe(1)
})

test('a node does not report its own address as unreached, and links there once another answers', async () => {
  const { loop, node, pass, told } = await alone({ peers: ['node'] })
  await pass(60_000)
  expect([told('unreached'), node.sync.addresses.linked]).toEqual([[], []])
  const other = await loopNode(loop, 'other')
  loop.serve('node', other.sync)
  await pass(30_000, [node, other])
  expect(node.sync.addresses.linked).toMatchObject([{ link: { open: true } }])
})

test('a value that is set while its map loads is not replaced by the stored one', async () => {
  const { store } = (await alone()).node
  await new DurableMap(store, RECORD.trial, text).save('a', 'stored')
  const map = new DurableMap(store, RECORD.trial, text)
  await Promise.all([map.load(), Promise.resolve(map.set('a', 'newer'))])
  expect(map.get('a')).toBe('newer')
})
