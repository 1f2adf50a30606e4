import { describe, expect, test, vi } from 'vitest'
import { pack } from '../../../src/core/codec.ts'
import { Activity } from '../../../src/features/pivot/activity.ts'
import { Holds } from '../../../src/features/pivot/leading/holds.ts'
import { Registrars } from '../../../src/features/pivot/leading/registrars.ts'
import type { PivotOptions } from '../../../src/features/pivot/pivot.ts'
import { collectFrom } from '../../../src/features/pivot/protocol/collect.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { pivotJson } from '../../../src/features/pivot/protocol/wire.ts'
import { entry, GO, HOUR_NS, LEADER, ok, scene } from './scene.ts'
import { goEntry } from './scripted-peer.ts'

const NODE = '127.0.0.2:2'
const FROM_NODE = { address: '127.0.0.2', isSkerry: false }
const CALL = 'GET /synchronize'
const LIST = 'GET /pivot/users/*'
const at = (ip: string, port = 2) => JSON.stringify({ ip, port })

/** Starts a leader with a registered Go node, which polls whenever it is called. */
async function leading(given: Partial<PivotOptions> = {}, paths?: string[]) {
  const all = await scene(undefined, given, paths)
  const { pivot, peer, write, pass } = all
  const node = { from: FROM_NODE, version: ok('{"protocol":"2.0"}') }
  peer.answer = (line) => {
    if (line === 'GET /version') return node.version
    if (line.startsWith(CALL)) return pivot.activity('users', node.from).then(() => ok())
    return undefined
  }
  const register = async (ip = '127.0.0.2') => {
    await write('things/a', at(ip)).then(() => pass(400, 200))
    peer.requests.length = 0
  }
  return { ...all, node, register }
}

describe('a Go node', () => {
  test('is called at most every 200 ms, and only for changes that readers see', async () => {
    const { env, store, peer, write, pass, register } = await leading()
    await register()
    await store.merge([entry('users/ahead', env.now() + HOUR_NS)], { peer: 'other' })
    await write('other', '1')
    expect(peer.sent(CALL)).toEqual([])
    for (const data of ['1', '2', '3']) await write('users/a', data)
    await pass(199)
    expect(peer.sent(CALL)).toHaveLength(1)
    await pass(1001, 1)
    expect(peer.sent(CALL)).toHaveLength(2)
  })

  test.each([
    [500, 1],
    [1000, 0],
  ])('that writes %d ms later is called at once %d times, else at its check', async (ms, calls) => {
    const { pivot, env, peer, pass, register } = await leading()
    await register().then(() => pass(ms))
    const body = pivotJson(entry('users/a', env.now()))
    await pivot.post('users/a', body, { originator: NODE, caller: FROM_NODE }).then(() => pass())
    expect(peer.sent(CALL)).toHaveLength(calls)
    await pass(2600 - ms)
    expect(peer.sent(CALL)).toHaveLength(1)
  })

  test('is called when its write has lost to a delete, and finds a later lastEntry', async () => {
    const { pivot, peer, pass, register } = await leading()
    await pivot.delete('users/a', 20n, undefined, GO).then(() => register())
    const before = (await pivot.activity('users', GO)).lastEntry
    await pivot.post('users/a', goEntry('a', 10n), { originator: NODE, caller: FROM_NODE })
    await pass()
    expect([before, (await pivot.activity('users', GO)).lastEntry]).toEqual([21n, 22n])
    expect(peer.sent(CALL)).toHaveLength(1)
  })

  test('is read at a check only if its lastEntry is new and above that of the leader', async () => {
    const { pivot, peer, pass, register } = await leading()
    peer.list = [goEntry('a', 20n)]
    await pivot.post('users/a', peer.list[0]!, { originator: '' }).then(() => register())
    const counts: string[] = []
    for (const lastEntry of [20n, 21n, 21n]) {
      peer.lastEntry = lastEntry
      await pass(3000)
      counts.push(`${peer.sent(LIST).length} ${peer.sent(CALL).length}`)
    }
    expect(counts).toEqual(['0 0', '1 1', '1 1'])
  })

  test.each([
    ['127.0.0.2', '127.0.0.9', true],
    ['127.0.0.2', '127.0.0.3', false],
    ['localhost', '127.0.0.3', true],
    ['::1', '127.0.0.3', false],
  ])('at %s counts as polling by a poll from %s: %s', async (ip, address, healthy) => {
    const { pivot, node, write, register } = await leading()
    await write('things/other', at('127.0.0.3'))
    node.from = { address, isSkerry: false }
    await register(ip)
    expect(pivot.status.nodes[1]).toMatchObject({ healthy })
  })

  test('is one of at most eight that are read before a list goes to their address', async () => {
    const { pivot, peer, write } = await leading()
    for (let port = 1; port <= 9; port++) await write(`things/${port}`, at('::1', port))
    const reads: number[] = []
    for (const caller of [
      FROM_NODE,
      { address: '::1', isSkerry: true },
      { ...GO, address: '::1' },
    ]) {
      peer.requests.length = 0
      await pivot.read('users/*', undefined, { caller })
      reads.push(peer.sent(LIST).length)
    }
    expect(reads).toEqual([0, 0, 8])
  })

  test('shares the keys that any of its registrars may write, and no other', async () => {
    const { pivot, peer, store, write, pass } = await leading({}, ['users/*', 'b/*', 'c/*'])
    const registerFor = async (path: string, key: string) => {
      const by = { name: path, may: (_verb: string, asked: string) => asked === key }
      await store.write([{ path, by, decide: () => at('127.0.0.2') }]).then(() => pass(600, 200))
      return pivot.status.nodes.map(({ barredKeys }) => barredKeys.join())
    }
    expect(await registerFor('things/a', 'c/*')).toEqual(['users/*,b/*'])
    expect(await registerFor('things/a', 'b/*')).toEqual(['users/*,c/*'])
    expect(await registerFor('things/b', 'users/*')).toEqual(['c/*'])
    // A write without a principal that keeps the address grants nothing.
    await write('things/a', `${at('127.0.0.2')} `)
    peer.requests.length = 0
    await write('c/1', '1')
    expect([pivot.status.nodes[0]!.barredKeys, peer.requests]).toEqual([['c/*'], []])
  })
})

test.each([
  ['never polls', 1000, 10_000, undefined],
  ['links natively', 5000, 30_000, { link: true }],
])('a node that %s is checked less often', async (_, checkIntervalMs, pauseMs, skerry) => {
  const version = JSON.stringify({ protocol: '2.0', skerry })
  const { pivot, peer, write, pass } = await scene(undefined, { checkIntervalMs })
  peer.answer = (line) => (line === 'GET /version' ? ok(version) : undefined)
  await write('things/a', at('127.0.0.2'))
  const checks = () => peer.sent('GET /version').length
  await pass(2 * pauseMs, 1000)
  const before = checks()
  await pass(3 * pauseMs, 1000)
  expect([checks() - before, pivot.status.peers.length]).toEqual([3, skerry ? 0 : 1])
})

test('a node without a version is not compatible, and each change of its health is published', async () => {
  const changed = vi.fn()
  const { pivot, node, pass, register } = await leading({ changed })
  node.version = { status: 404, body: '' }
  await register()
  const health = { healthy: true, compatible: false, protocol: 'unknown' }
  expect(pivot.status.nodes).toMatchObject([health])
  await expect(pivot.activity('users', FROM_NODE)).resolves.toMatchObject({ lastEntry: 0n })
  changed.mockClear()
  await pass(3000)
  expect(changed).not.toHaveBeenCalled()
  node.version = ok('{"protocol":"1.0"}')
  await pass(3000)
  expect(changed).toHaveBeenCalledOnce()
})

test('a node that leads no key calls no registered node', async () => {
  const { pivot, write } = await scene(LEADER)
  await write('things/a', at('127.0.0.2'))
  expect(pivot.status.nodes).toEqual([])
})

test('a caller that reads, writes or deletes is recorded as a peer by the name that it gives', async () => {
  const { pivot } = await scene()
  await pivot.read('users/*', 'reader:1')
  await pivot.post('users/a', goEntry('a', 1n), { originator: 'writer:1' })
  await pivot.delete('users/a', 2n, 'deleter:1')
  const names = ['pivot:reader:1', 'pivot:writer:1', 'pivot:deleter:1']
  expect(pivot.status.peers.map(({ name }) => name)).toEqual(names)
  await expect(pivot.read('users/a/b', '')).rejects.toMatchObject({ code: 'SKERRY_KEY_NOT_SHARED' })
})

test('a store that is attached again calls only the last listener, until that is detached', async () => {
  const { pivot, store, write } = await scene()
  const [first, last] = [vi.fn(), vi.fn()]
  pivot.attach(store, { afterWrite: first })
  const detach = pivot.attach(store, { afterWrite: last })
  await write('users/a', '1').then(detach)
  await write('users/b', '1')
  expect([first.mock.calls, last.mock.calls]).toEqual([[], [['users/a']]])
})

test.each([
  ['16 Mi characters', 'rows/a', 2 ** 24, 0n],
  ['a version from the future', 'users/b', 0, HOUR_NS],
])('changes with %s are answered with the whole list', async (_, path, length, aheadNs) => {
  const { pivot, env, store, write } = await scene()
  await write('users/a', '1')
  const { place: since } = await pivot.activity('users')
  expect(await pivot.read('users/*', '', { since })).toBe('{"entries":[],"deleted":[]}')
  await store.merge([entry(path, env.now() + aheadNs, `"${'x'.repeat(length)}"`)], { peer: 'p' })
  expect(JSON.parse((await pivot.read('users/*', '', { since }))!)).toMatchObject([{ index: 'a' }])
})

describe('lastEntry', () => {
  async function tracked() {
    const { store, env } = await scene(undefined, {}, ['other'])
    const open = async (meanwhile = (_activity: Activity) => undefined as void) => {
      const activity = new Activity(pivotKey('users/*', store, undefined))
      store.watch(({ changes }) => changes.forEach((change) => activity.note(change)))
      const opened = activity.open()
      meanwhile(activity)
      await opened
      return activity
    }
    const merge = (path: string, timestamp: bigint) =>
      store.merge([entry(path, timestamp)], { peer: 'p' })
    return { env, store, open, merge }
  }

  test('goes on after a restart from what was saved and written since, for Go nodes apart', async () => {
    const { open, merge } = await tracked()
    const first = await open()
    await merge('users/a', 10n).then(() => merge('users/é', 20n))
    first.bump()
    expect(await first.lastEntry()).toEqual({ all: 21n, go: 11n })
    await merge('users/b', 5n).then(() => merge('rows/a', 90n))
    expect(await (await open()).lastEntry()).toEqual({ all: 22n, go: 12n })
  })

  test('that an earlier release saved holds for Go nodes too', async () => {
    const { store, open } = await tracked()
    await store.saveNotes([{ name: 'pivot/activity/users/*', value: pack([7n, 0]) }])
    expect(await (await open()).lastEntry()).toEqual({ all: 7n, go: 7n })
  })

  test('counts each change once that comes while it is loaded', async () => {
    const { open, merge } = await tracked()
    await merge('users/a', 10n)
    const activity = await open((loading) => {
      for (const seq of [1, 2]) {
        const after = entry('users/a', 10n)
        loading.note({ seq, from: '', entry: after, after })
      }
    })
    expect((await activity.lastEntry()).all).toBe(11n)
  })

  test('follows timestamps up to five minutes ahead', async () => {
    const { env, open, merge } = await tracked()
    const limit = env.now() + 300_000_000_000n
    await merge('users/a', limit).then(() => merge('users/b', limit + 9n))
    expect((await (await open()).lastEntry()).all).toBe(limit + 1n)
  })

  test('is not reported while it can not be saved', async () => {
    const { store, open, merge } = await tracked()
    const activity = await open()
    await merge('users/a', 10n)
    vi.spyOn(store, 'saveNotes').mockRejectedValueOnce(new Error('EIO'))
    await expect(activity.lastEntry()).rejects.toThrow('EIO')
    expect((await activity.lastEntry()).all).toBe(10n)
  })
})

test.each([
  ['from before rights were recorded', ['a/*'], false],
  ['that a node without led keys did not record', [], true],
])('a registration %s may write all keys', async (_, keys, isRecording) => {
  const { store } = await scene(undefined, { nodesKey: undefined })
  const open = async (led: string[], registered: string[]) => {
    const registrars = new Registrars({ store, keys: led, sharedWith: () => [] })
    await registrars.load(registered)
    return registrars.allows('things/a', 'a/*')
  }
  if (isRecording) await open(keys, [])
  expect([await open(keys, ['things/a']), await open(['a/*'], ['things/a'])]).toEqual([true, true])
})

test('a node that registers by the pivot protocol shares all keys', async () => {
  const { pivot, pass } = await scene(undefined, {}, ['users/*', 'things/*'])
  const body = pivotJson(entry('things/a', 1n, at('127.0.0.2')))
  await pivot.post('things/a', body, { originator: NODE }).then(() => pass())
  expect(pivot.status.nodes).toMatchObject([{ address: NODE, barredKeys: [] }])
})

test.each([
  ['a long list', 'users/*', Array.from({ length: 1001 }, (_, n) => goEntry(`${n}`, 1n)), false],
  ['a single entry', 'settings', [goEntry('settings', 1n)], false],
  ['an older version', 'users/*', [goEntry('a', 1n)], true],
])(
  '%s is collected from a Go node, and compared with what is here',
  async (_, path, list, lacks) => {
    const { store, http, peer } = await scene()
    const key = pivotKey(path, store, undefined)
    await store.merge([entry(lacks ? 'users/a' : 'users/é', 9n)], { peer: 'other' })
    peer.answer = () => ok(key.isGlob ? `[${list.join()}]` : list[0])
    expect(await collectFrom({ http }, NODE, key)).toBe(lacks)
    expect(store.seq).toBe(lacks ? 1 : 1 + list.length)
  },
)

test('all polls that were refused within half a second lead to one call', async () => {
  const { env, store } = await scene()
  const [key, notify] = [pivotKey('a', store, undefined), vi.fn()]
  const holds = new Holds(env, notify)
  const calls = [499, 1, 500].map((ms) => {
    holds.refused(key)
    env.advance(ms)
    return notify.mock.calls.length
  })
  expect(calls).toEqual([0, 1, 2])
})

test('a configured node is notified of all keys, whoever registers it too', async () => {
  const { pivot, store } = await scene(undefined, { extraNodes: [NODE] })
  const by = { name: 'till', may: () => false }
  await store.write([{ path: 'things/a', by, decide: () => at('127.0.0.2') }])
  expect(pivot.status.nodes).toMatchObject([{ barredKeys: [] }])
})

test('a node that can not report its lastEntry stays healthy', async () => {
  const { pivot, peer, pass, register } = await leading()
  await register()
  peer.answer = (line) => (line.includes('activity') ? { status: 500, body: 'no' } : undefined)
  await pass(3000)
  expect([peer.sent('GET /activity').length, pivot.status.nodes[0]?.healthy]).toEqual([1, true])
})

test('a later version from the future replaces an earlier one, and stays hidden', async () => {
  const { pivot, env, store } = await scene()
  for (const hours of [1n, 2n]) {
    const body = pivotJson(entry('users/a', env.now() + hours * HOUR_NS, `${hours}`))
    expect(await pivot.post('users/a', body, { originator: '' })).toEqual({ hidden: true })
  }
  expect([(await store.newest('users/a'))?.data, await store.read('users/a')]).toEqual([
    '2',
    undefined,
  ])
})

test('a leader that is stopped while it starts calls nobody, and leaves no timer', async () => {
  const { pivot, env, peer, timers, write, pass } = await scene()
  await pivot.stop().then(() => write('things/a', at('127.0.0.2')))
  await pivot.start().then(() => pass())
  expect([peer.requests, env.timers]).toEqual([[], timers])
})
