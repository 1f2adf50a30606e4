import { describe, expect, test, vi } from 'vitest'
import { timestampOf } from '../../../src/core/entry.ts'
import { Holds } from '../../../src/features/pivot/leading/holds.ts'
import { originatorName } from '../../../src/features/pivot/protocol/address.ts'
import { parseDeltaOrList } from '../../../src/features/pivot/protocol/delta.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { PivotPeers } from '../../../src/features/pivot/protocol/peers.ts'
import { isForGo, parsePosted, pivotJson } from '../../../src/features/pivot/protocol/wire.ts'
import { entry, followed, GO, HOUR_NS, LEADER, scene } from './scene.ts'
import { goEntry } from './scripted-peer.ts'

describe('a follower', () => {
  test.each([302, 408, 425, 429, 500])(
    'repeats a write that is answered with %d',
    async (status) => {
      const { pivot, peer, write, pass } = await scene(LEADER)
      peer.take = () => ({ status, body: 'later' })
      await write('users/a', '1')
      expect(pivot.status.leaders).toMatchObject([{ healthy: false, failures: 1 }])
      await pivot.measureLag()
      expect(followed(pivot)).toMatchObject({ undeliverable: { count: 0 }, lag: { entries: 1 } })
      await write('users/b', '1')
      pivot.beforeRead((await scene()).store, 'users/a')
      expect(peer.sent('POST')).toHaveLength(1)
      peer.take = () => ({ status: 200, body: '' })
      await pass(250)
      expect(peer.sent('POST')).toHaveLength(3)
      expect(pivot.status.leaders).toMatchObject([{ healthy: true, failures: 0 }])
    },
  )

  test('repeats at each poll a write that the leader hides', async () => {
    const { pivot, peer, write, pass } = await scene(LEADER)
    peer.take = () => ({ status: 200, body: '{"hidden":true}' })
    await write('users/a', '1')
    await pass(30_000)
    expect([peer.sent('POST').length, followed(pivot).undeliverable.count]).toEqual([2, 1])
  })

  test.each(['not found', ''])('treats 500 with "%s" as a completed delete', async (body) => {
    const { pivot, peer, write } = await scene(LEADER)
    peer.take = () => ({ status: 403, body: '' })
    await write('users/a', '1')
    peer.take = () => ({ status: 500, body })
    await write('users/a', null)
    expect([peer.sent('DELETE').length, followed(pivot).undeliverable.count]).toEqual([1, 0])
    expect(pivot.status.leaders[0]!.healthy).toBe(true)
  })

  test('sends after a restart only what the leader lacks', async () => {
    const { pivot, peer, start, write, store } = await scene(LEADER)
    await pivot.stop()
    for (const path of ['users/same', 'users/gone', 'users/new']) await write(path, '"same"')
    await write('users/gone', null)
    peer.list = [goEntry('same', timestampOf((await store.read('users/same'))!))]
    await start()
    expect([peer.sent('DELETE'), peer.sent('POST /pivot/users/same')]).toEqual([[], []])
    expect(peer.sent('POST')).toContain('POST /pivot/users/new')
  })

  test('asks for news before a read at most once a second, and only for its keys', async () => {
    const { pivot, peer, pass, store } = await scene(LEADER)
    const askedAfter = async (ms: number, path: string) => {
      await pass(ms)
      peer.requests.length = 0
      pivot.beforeRead(store, path)
      await pass()
      return peer.sent('GET /activity').length
    }
    expect([await askedAfter(0, 'users/a'), await askedAfter(999, 'users/a')]).toEqual([1, 0])
    expect([await askedAfter(1, 'other'), await askedAfter(0, 'users/a')]).toEqual([0, 1])
  })

  test('without a sync at its start asks first at its poll', async () => {
    const { peer, pass } = await scene(LEADER, { syncAtStart: false })
    await pass(29_999)
    expect(peer.requests).toEqual([])
    await pass(1)
    expect(peer.sent('GET /pivot')).toHaveLength(1)
  })

  test('sends its version again to a leader that lists an older one', async () => {
    const { pivot, peer, store, pass } = await scene(LEADER)
    for (const timestamp of [20n, 10n]) {
      peer.list = [goEntry('a', timestamp, { data: Number(timestamp) })]
      await pivot.synchronize().then(() => pass())
    }
    expect([(await store.read('users/a'))?.data, peer.sent('POST').length]).toEqual(['20', 1])
  })

  test('restores an entry that it had removed when the leader lists it again', async () => {
    const { pivot, peer, store, pass } = await scene(LEADER)
    const shown = []
    for (const list of [[goEntry('a', 10n)], [], [goEntry('a', 10n)]]) {
      peer.list = list
      await pivot.synchronize().then(() => pass())
      shown.push([(await store.read('users/a'))?.data, (await pivot.removed('**', 9)).length])
    }
    expect(shown).toEqual([
      ['"a"', 0],
      [undefined, 1],
      ['"a"', 0],
    ])
  })

  test('counts the malformed entries of a list, and accepts the others', async () => {
    const { pivot, peer, store } = await scene(LEADER)
    peer.list = [
      goEntry('a', 1n),
      goEntry('b/c', 1n),
      goEntry('d', -1n),
      '{"index":1,"data":1}',
      '1',
    ]
    await pivot.synchronize()
    expect([(await store.list('**')).entries.length, followed(pivot).refused]).toEqual([1, 4])
  })

  test('keeps removed entries over a restart, and prunes them after their time', async () => {
    const { pivot, peer, store, start, pass } = await scene(LEADER, { pollIntervalMs: 1e9 })
    for (const list of [['a', 'b', 'c'].map((index) => goEntry(index, 10n)), []]) {
      peer.list = list
      await pivot.synchronize()
    }
    await pivot.stop()
    await store.write([{ path: 'users/c', decide: () => '2' }])
    const again = await start()
    const counts = async () => [
      (await again.removed('**', 9)).length,
      (await store.notes('pivot/removed/')).length,
    ]
    expect([await counts(), (await again.removed('**', 1)).length]).toEqual([[2, 2], 1])
    await pass(3_600_000)
    expect(await counts()).toEqual([2, 2])
    await pass(3_600_000)
    expect(await counts()).toEqual([0, 0])
  })
})

test.each([LEADER, undefined])('a stopped node with the leader %s calls nobody', async (leader) => {
  const { pivot, peer, http, env, write, timers, pass } = await scene(leader, {
    extraNodes: ['n:1'],
  })
  await pass(1000, 200)
  await pivot.stop()
  peer.requests.length = 0
  await write('users/a', '1')
  await write('things/a', '{"ip":"127.0.0.1","port":2}')
  await pivot.pull(undefined)
  expect([peer.requests, env.timers, http.close.mock.calls.length]).toEqual([[], timers, 2])
})

describe('a leader', () => {
  test('calls at most 1,024 registered nodes, never itself, and none that has left', async () => {
    const { pivot, store, write } = await scene()
    const ports = Array.from({ length: 1026 }, (_, n) => n + 1)
    await store.write(
      ports.map((port) => ({
        path: `things/${port}`,
        decide: () => `{"IP":"127.0.0.1","ip":"","Port":${port}}`,
      })),
    )
    const has = (port: number) =>
      pivot.status.nodes.some(({ address }) => address === `127.0.0.1:${port}`)
    expect([pivot.status.nodes.length, pivot.status.ignoredNodes, has(1), has(2)]).toEqual([
      1024,
      1,
      false,
      true,
    ])
    await write('things/2', null)
    expect([pivot.status.nodes.length, pivot.status.ignoredNodes, has(2)]).toEqual([1024, 0, false])
    await pivot.stop()
  })

  test('holds a key until its last holder ends, for at most 5 s, and then notifies the refused callers', async () => {
    const { env, store } = await scene()
    const [key, notify] = [pivotKey('a', store, undefined), vi.fn()]
    const holds = new Holds(env, notify)
    const [end] = [holds.begin(key), holds.begin(key)]
    end()
    end()
    env.advance(4999)
    expect([holds.refuses(key), notify.mock.calls.length]).toEqual([true, 0])
    env.advance(1)
    expect([holds.refuses(key), notify.mock.calls.length]).toEqual([false, 1])
  })

  test('announces no time that is far ahead', async () => {
    const { pivot, env } = await scene()
    await pivot.delete('users/a', env.now() + HOUR_NS, undefined, GO)
    expect((await pivot.activity('users', GO)).lastEntry).toBeLessThan(env.now())
  })

  test.each([
    ['a write after the shown version', 20n, '"new"', '"new"'],
    ['a write before the shown version', 5n, '"new"', '"shown"'],
    ['a delete after the shown version', 20n, null, undefined],
    ['a delete before the shown version', 5n, null, '"shown"'],
  ])('with a deferred version at the path gets %s', async (_, timestamp, data, shown) => {
    const { pivot, store, env } = await scene()
    const post = (created: bigint, text: string) =>
      pivot.post('users/a', pivotJson(entry('users/a', created, text)), { originator: undefined })
    await post(10n, '"shown"')
    expect(await post(env.now() + HOUR_NS, '"ahead"')).toEqual({ hidden: true })
    await (data === null ? pivot.delete('users/a', timestamp, undefined) : post(timestamp, data))
    expect((await store.read('users/a'))?.data).toBe(shown)
  })

  test.each([
    [true, 20n, { created: 20n }],
    [
      false,
      20n,
      { created: expect.toSatisfy((timestamp: bigint) => timestamp > HOUR_NS) as unknown },
    ],
    [true, 10n, undefined],
  ])(
    'creates a deleted entry anew (Skerry: %s, timestamp %d)',
    async (isSkerry, updated, shown) => {
      const { pivot, store } = await scene()
      await pivot.delete('users/a', 10n, undefined)
      const body = pivotJson({ ...entry('users/a', 1n), updated })
      const result = await pivot.post('users/a', body, {
        originator: undefined,
        caller: { address: '', isSkerry },
      })
      expect([result, await store.read('users/a')]).toMatchObject([
        shown ? {} : { deleted: 10n },
        shown,
      ])
    },
  )

  test('stores what a filter makes of a posted entry under a later timestamp', async () => {
    const { pivot, store } = await scene()
    await pivot.post('users/a', pivotJson(entry('users/a', 10n)), {
      originator: '',
      admit: () => '2',
    })
    expect(await store.read('users/a')).toMatchObject({ data: '2', updated: 11n })
  })

  test('makes room for a new peer by forgetting one that was dropped', async () => {
    const { store } = await scene()
    const [peers, keys] = [new PivotPeers(store), [pivotKey('a', store, undefined)]]
    for (let n = 0; n < 1000; n++) await peers.expect(`${n}`, keys)
    await peers.drop('7').then(() => peers.expect('new', keys))
    expect([peers.has('new'), (await store.notes('pivot/peer/')).length]).toEqual([true, 1000])
  })
})

test('the wire keeps the mark of an overruling version, and drops malformed names', async () => {
  const marked = { ...entry('users/a', 1n), updated: 1n, overrules: true } as const
  expect(parsePosted(pivotJson(marked), 'users/a')).toEqual(marked)
  const key = pivotKey('users/*', (await scene()).store, undefined)
  const deleted = ['a', 'b/c', '..'].map((index) => ({ index, time: 1 }))
  expect(parseDeltaOrList(JSON.stringify({ deleted }), key)).toMatchObject({
    deleted: new Map([['users/a', 1n]]),
  })
  expect(parseDeltaOrList('null', key).entries.size).toBe(0)
  expect(['a b', 'x'.repeat(271)].map(originatorName)).toEqual(['pivot:', 'pivot:'])
  expect(isForGo(entry('a', 1n, '[null,{},"1e999"]'))).toBe(true)
})
