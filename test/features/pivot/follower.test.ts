import { describe, expect, test, vi } from 'vitest'
import { pack } from '../../../src/core/codec.ts'
import { timestampOf } from '../../../src/core/entry.ts'
import { Resends } from '../../../src/features/pivot/following/resends.ts'
import { parsePosted } from '../../../src/features/pivot/protocol/wire.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { entry, followed, HOUR_NS, LEADER, ok, scene } from './scene.ts'
import { goEntry } from './scripted-peer.ts'

const BOTH = ['users/*', 'rooms/*']
const BROKEN = { status: 500, body: 'broken' }
const users = (count: number) => Array.from({ length: count }, (_, n) => `users/${n}`)
const down = () => Promise.reject(new Error('no route'))

/** Starts a follower whose leader lists the entries `users/INDEX`, each with its timestamp. */
async function listing(timestamps: Record<string, bigint>) {
  const all = await scene(LEADER)
  const list = async (listed: Record<string, bigint>) => {
    all.peer.list = Object.entries(listed).map(([index, timestamp]) => goEntry(index, timestamp))
    await all.pivot.pull(undefined).then(() => all.pass())
  }
  await list(timestamps)
  return { ...all, list }
}

describe('a push', () => {
  test('names its sender and an encoded path, and keeps 200 characters of a refusal', async () => {
    const { pivot, peer, write, env } = await scene(LEADER)
    peer.take = () => ({ status: 400, body: 'x'.repeat(201) })
    await write('users/a?b', '1')
    expect(peer.asked.find(({ method }) => method === 'POST')).toMatchObject({
      url: `${LEADER}/_pivot/pivot/users/a%3Fb`,
      headers: {
        ...{ 'content-type': 'application/json', 'user-agent': 'skerry' },
        'x-pivot-originator': '127.0.0.1:1',
      },
    })
    expect(followed(pivot).undeliverable.named).toEqual([
      { path: 'users/a?b', seq: 1, status: 400, reason: 'x'.repeat(200), since: env.now() },
    ])
  })

  test.each([1, 9])('that the leader always fails holds up no other: %d', async (count) => {
    const { pivot, peer, write, pass } = await scene(LEADER)
    peer.answer = (line) => (/^POST .*\d$/.test(line) ? BROKEN : undefined)
    for (const path of users(count)) await write([path, 'users/good'], `"${path}"`)
    await pass(30_000)
    await write('users/later', '1')
    expect(pivot.status.leaders).toMatchObject([{ healthy: true, failures: 0 }])
    expect(followed(pivot).undeliverable.count).toBe(count)
    expect(['0', 'later'].map((at) => peer.sent(`POST /pivot/users/${at}`).length)).toEqual([2, 1])
  })

  test('that the leader hides is repeated in turns of 256, and the status names 20', async () => {
    const { pivot, peer, write, pass } = await scene(LEADER)
    peer.take = () => ok('{"hidden":true}')
    await write(users(300), '1')
    expect(followed(pivot).undeliverable).toMatchObject({ count: 300, named: { length: 20 } })
    peer.requests.length = 0
    await pass(30_000)
    expect(peer.sent('POST')).toHaveLength(256)
    await pass(30_000)
    expect(new Set(peer.sent('POST')).size).toBe(300)
  })

  test('that the leader hides for a fast clock is sent again with the right time', async () => {
    const { env, peer, write } = await scene(LEADER)
    const now = env.now()
    env.stepClock(3_600_000)
    peer.take = () => {
      if (env.now() === now) return ok()
      env.stepClock(-3_600_000)
      return ok('{"hidden":true}')
    }
    await write('users/a', '1')
    const posted = peer.asked.flatMap(({ body }) => (body ? parsePosted(body, 'users/a') : []))
    expect(posted.map((one) => timestampOf(one) - now >= HOUR_NS)).toEqual([true, false])
  })

  test('that is refused when 10,000 others were stops the cursor', async () => {
    const { pivot, peer, store, start, write } = await scene(LEADER)
    await pivot.stop()
    const [prefix, value] = ['pivot/undeliverable/pivot:leader:1 users/* ', pack([0, 403, '', 1n])]
    await store.saveNotes(users(10_000).map((path) => ({ name: prefix + path, value })))
    const again = await start()
    peer.take = () => ({ status: 403, body: '' })
    await write('users/1', '1')
    expect(again.status.leaders[0]!.healthy).toBe(true)
    await write('users/new', '1').then(() => again.measureLag())
    expect(again.status.leaders[0]!.lastError).toMatch(/10,?000/)
    expect(followed(again)).toMatchObject({ undeliverable: { count: 10_000 }, lag: { entries: 1 } })
  })

  test('that loses to a delete at the leader deletes the entry here', async () => {
    const { env, peer, store, write } = await scene(LEADER)
    const deleted = env.now() + 1000n
    peer.take = () => ok(`{"deleted":${deleted}}`)
    await write('users/a', '1')
    expect(await store.newest('users/a')).toMatchObject({ data: null, updated: deleted })
    expect(peer.sent('DELETE')).toEqual([])
  })

  test('of a version from the future waits for its time', async () => {
    const { pivot, env, peer, store, pass } = await scene(LEADER)
    await store.merge([entry('users/a', env.now() + HOUR_NS)], { peer: 'other' })
    await pass()
    expect(followed(pivot).undeliverable.named).toMatchObject([{ status: 0 }])
    await pass(30_000)
    expect(peer.sent('POST')).toEqual([])
    await pass(3_600_000)
    expect([peer.sent('POST').length, followed(pivot).undeliverable.count]).toEqual([1, 0])
  })

  test('that fails in the middle of a page goes on there, after a restart too', async () => {
    const { pivot, peer, start, write } = await scene(LEADER)
    peer.answer = (line) => (/^POST .*[13]$/.test(line) ? down() : undefined)
    await write(users(4), '1').then(() => pivot.stop())
    expect(pivot.status.leaders[0]!.lastError).toContain('no route')
    peer.answer = () => undefined
    peer.requests.length = 0
    await start()
    expect(peer.sent('POST').map((line) => line.at(-1))).toEqual(['1', '2', '3'])
  })

  test('is given up after a few requests while the leader is down', async () => {
    const { peer, write } = await scene(LEADER)
    peer.answer = down
    await write(users(100), '1')
    expect(peer.sent('POST').length).toBeLessThan(16)
  })

  test('that waits to be repeated counts as lag', async () => {
    const { pivot, peer, write, pass } = await scene(LEADER)
    peer.take = () => ({ status: 403, body: '' })
    await write('users/a', '1').then(() => pass(1000))
    peer.answer = down
    for (let times = 0; times < 2; times++) {
      pivot.retry()
      await pass(2000)
    }
    expect(followed(pivot).lag).toEqual({ key: 'users/*', entries: 1, seconds: 4, more: false })
  })
})

describe('a pull', () => {
  test.each([
    ['a read', '', 1, 0],
    ['a read', '', 2, 1],
    ['a call', '', 1, 1],
    ['a call', ',"place":"e.r.0.1"', 1, 0],
    ['a call', ',"place":"e.r.0.1"', 2, 1],
  ])('for %s (%s, lastEntry %d after 1) fetches %d lists', async (cause, place, last, lists) => {
    const { pivot, peer, store, pass } = await scene(LEADER)
    peer.answer = (line) =>
      line.includes('activity') ? ok(`{"lastEntry":${last}${place}}`) : undefined
    peer.requests.length = 0
    if (cause === 'a read') pivot.beforeRead(store, 'users/a')
    else await pivot.pull(undefined)
    await pass()
    expect([peer.sent('GET /activity').length, peer.sent('GET /pivot').length]).toEqual([1, lists])
  })

  test('of one key asks for no other, and a key that the leader fails holds up no other', async () => {
    const { pivot, peer, write, store, pass } = await scene(LEADER, {}, BOTH)
    peer.requests.length = 0
    await pivot.pull('rooms/*').then(() => pass())
    expect(peer.requests).toEqual(['GET /activity/rooms', 'GET /pivot/rooms/*'])
    peer.answer = (line) => (line.includes('users') ? BROKEN : undefined)
    await expect(pivot.pull('users/*')).rejects.toMatchObject({ code: 'SKERRY_PEER_REFUSED' })
    await pass().then(() => write(['users/a', 'rooms/a'], '1'))
    peer.requests.length = 0
    pivot.beforeRead(store, 'rooms/a')
    await pass()
    expect(peer.requests).toEqual([])
    await pass(250)
    expect(peer.sent('POST')).toEqual(['POST /pivot/rooms/a'])
    const lastError = expect.stringContaining('500 broken') as string
    expect(pivot.status.leaders).toMatchObject([{ healthy: false, failures: 2, lastError }])
  })

  test('fails for all keys while the leader is down, and each change of health is published', async () => {
    const changed = vi.fn()
    const { pivot, peer, pass } = await scene(LEADER, { changed }, BOTH)
    changed.mockClear()
    peer.answer = down
    await expect(pivot.pull('rooms/*')).rejects.toMatchObject({ code: 'SKERRY_PEER_UNREACHABLE' })
    await pass(250)
    const pulled = Promise.allSettled([pivot.pull('rooms/*')])
    await pass()
    expect([await pulled, changed.mock.calls.length]).toMatchObject([[{ status: 'rejected' }], 1])
    peer.answer = () => undefined
    await pass(60_000, 30_000)
    expect(changed).toHaveBeenCalledTimes(2)
  })

  test('finds one loss of the leader over a restart, and sends the oldest entry first', async () => {
    const { pivot, peer, list, start, pass } = await listing({ a: 20n, b: 10n, c: 30n })
    peer.process = 'two'
    await list({})
    expect(peer.sent('POST').map((line) => line.at(-1))).toEqual(['b', 'a', 'c'])
    await pass(250)
    expect(peer.sent('POST')).toHaveLength(6)
    expect(followed(pivot)).toMatchObject({ rewound: true, rewinds: 1, lastEntry: 1n })
    await pivot.stop()
    const again = await start()
    expect([followed(again), await again.removed('**', 9)]).toMatchObject([{ rewound: true }, []])
    peer.list = [goEntry('a', 20n), goEntry('b', 10n), goEntry('c', 30n)]
    await again.pull(undefined)
    expect(followed(again)).toMatchObject({ rewound: false, rewinds: 0 })
  })

  test('deletes nothing if the leader restarts while it answers', async () => {
    const { pivot, peer, list } = await listing({ a: 10n })
    peer.answer = (line) => void (line.endsWith('*') && (peer.process = 'two'))
    await list({})
    expect([followed(pivot).rewinds, await pivot.removed('**', 9)]).toEqual([1, []])
  })

  test.each([
    ['an entry of the last pull', { a: 10n }, 0],
    ['only a changed entry', { a: 11n }, 1],
    ['only an entry that came since', {}, 1],
  ])('of a leader without a known process that lists %s', async (_, kept, rewinds) => {
    const { pivot, peer, store, list } = await listing({})
    peer.process = undefined
    await list({ a: 10n, b: 10n })
    await store.merge([entry('users/new', 10n, '"new"')], { peer: 'pivot:leader:1' })
    await list({ ...kept, new: 10n })
    expect([followed(pivot).rewinds, (await store.read('users/b')) ? 1 : 0]).toEqual([
      rewinds,
      rewinds,
    ])
  })

  test('knows the process of the leader after a restart of this node, and follows its delete', async () => {
    const { pivot, peer, store, start } = await listing({ a: 10n })
    await pivot.stop()
    peer.list = []
    await start()
    expect([await store.read('users/a'), peer.sent('POST')]).toEqual([undefined, []])
  })

  test('of changes sends a version again that the leader has lost', async () => {
    const { pivot, peer, pass } = await listing({ a: 20n })
    peer.lastEntry = 2n
    peer.answer = (line) =>
      line.endsWith('*') && peer.sent('POST').length === 0
        ? ok(`{"entries":[${goEntry('a', 10n)}],"deleted":[]}`)
        : undefined
    await pivot.pull(undefined).then(() => pass())
    expect(peer.sent('POST')).toEqual(['POST /pivot/users/a'])
  })
})

describe('an entry that the leader no longer lists', () => {
  test('is found by its path, and its copy goes with the next write there', async () => {
    const { pivot, env, store, list, write } = await listing({ a: 10n, b: 10n })
    await list({})
    const copy = { entry: { path: 'users/b', data: '"b"' }, removedAt: env.now() }
    expect(await pivot.removed('users/b', 9)).toMatchObject([copy])
    await store.write([{ path: 'users/a', decide: () => '2' }])
    await pivot.restore('users/b').then(() => pivot.stop())
    await write('users/a', '3')
    expect(await store.notes('pivot/removed/')).toEqual([])
  })

  test('is not restored by a glob', async () => {
    const { pivot, store, list } = await listing({ a: 10n })
    await list({})
    await expect(pivot.restore('users/*')).rejects.toMatchObject({ code: 'SKERRY_NOT_FOUND' })
    expect([store.seq, (await pivot.removed('**', 9)).length]).toEqual([2, 1])
  })
})

test('a follower that links natively asks nothing, and compares everything when the link is gone', async () => {
  const { pivot, peer, write, pass, store } = await scene(LEADER)
  await pivot.follow(LEADER, false)
  peer.requests.length = 0
  await write('users/a', '1').then(() => pass(60_000))
  pivot.beforeRead(store, 'users/a')
  await pivot.pull(undefined).then(() => pivot.measureLag())
  expect([peer.requests, pivot.status.peers, followed(pivot).lag.more]).toEqual([[], [], false])
  await pivot.follow(LEADER, true).then(() => pass())
  const expected = ['GET /activity/users', 'GET /pivot/users/*', 'POST /pivot/users/a']
  expect(peer.requests.slice(0, 3)).toEqual(expected)
  peer.requests.length = 0
  await pivot.follow(LEADER, true).then(() => pass())
  expect(peer.requests).toEqual([])
})

test('the pause before a resend doubles for as long as its path is missing', () => {
  const env = Object.assign(new VirtualEnv(), { random: () => 1 })
  const resends = new Resends(env)
  const after = (ms: number, ...paths: string[]) => {
    env.advance(ms)
    return `${resends.due(paths).join('')} ${resends.waitMs}`
  }
  const steps = [after(0, 'a'), after(249, 'a', 'b'), after(1, 'a'), after(0), after(0, 'a')]
  expect(steps).toEqual(['a 250', 'b 1', 'a 500', ' Infinity', 'a 250'])
})

test.each(['<html>', '{}'])(
  'a leader that answers %s is unhealthy, and deletes nothing',
  async (body) => {
    const { pivot, peer, store } = await listing({ a: 10n })
    peer.answer = () => ok(body)
    await expect(pivot.pull(undefined)).rejects.toMatchObject({ code: 'SKERRY_PEER_REFUSED' })
    expect(await store.read('users/a')).toBeDefined()
  },
)

test.each(['stops', 'links natively'])('a call that waits ends when the node %s', async (how) => {
  const { pivot } = await scene(LEADER, {}, BOTH)
  const pulled = pivot.pull(undefined)
  await (how === 'stops' ? pivot.stop() : pivot.follow(LEADER, false))
  expect(await pulled).toBe(true)
})

test('steady reads of one key do not put off the poll of the others', async () => {
  const { pivot, peer, store, pass } = await scene(LEADER, {}, BOTH)
  peer.requests.length = 0
  for (let reads = 0; reads < 7; reads++) {
    pivot.beforeRead(store, 'users/a')
    await pass(5000)
  }
  expect(peer.sent('GET /pivot/rooms')).toHaveLength(1)
})

test('an inquiry lists a leader that fails or is silent', async () => {
  const { pivot, peer, pass } = await scene(LEADER)
  const inquired = async () => (await Promise.all([pivot.inquire(), pass(4000, 1000)]))[0]
  expect(await inquired()).toEqual([])
  peer.answer = down
  expect(await inquired()).toEqual([LEADER])
  peer.answer = () => new Promise(() => undefined)
  expect(await inquired()).toEqual([LEADER])
})
