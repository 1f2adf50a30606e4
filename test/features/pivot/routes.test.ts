import Fastify from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { isExpressible } from '../../../src/features/pivot/protocol/keys.ts'
import { PivotGate } from '../../../src/features/pivot/server/gate.ts'
import { pivotOperatorRoutes } from '../../../src/features/pivot/server/operator.ts'
import { resolvePivot, withNodesKey } from '../../../src/features/pivot/server/options.ts'
import { pivotRoutes } from '../../../src/features/pivot/server/routes.ts'
import { openAccess } from '../../../src/server/access/access.ts'
import { addressList } from '../../../src/server/access/addresses.ts'
import { Capacity } from '../../../src/server/access/capacity.ts'
import { LEADER, scene } from './scene.ts'
import { goEntry } from './scripted-peer.ts'

const FILTERS = {
  assertUnfiltered: () => undefined,
  assertDeletable: () => undefined,
  admitted: (_path: string, data: string) => data,
}

/** Puts the routes of an open node in front of a scene. */
async function routed(leader?: string) {
  const all = await scene(leader, {}, ['users/*', 'rooms/*'])
  const { pivot } = all
  const options = { authenticator: openAccess, signed: false, unsigned: addressList([]) }
  const gate = new PivotGate(options, FILTERS)
  const app = Fastify()
  new Capacity().guard(app)
  void app.register(pivotRoutes({ pivot, gate, nodeId: 'own', offersLink: false }))
  await app.register((routes) => pivotOperatorRoutes(routes, pivot))
  onTestFinished(() => app.close())
  all.peer.requests.length = 0
  return { ...all, app }
}

test('a call has its key pulled, and is answered after 4 s at the latest', async () => {
  const { app, peer, pass } = await routed(LEADER)
  await app.ready()
  const started = vi.spyOn(globalThis, 'setTimeout')
  const cleared = vi.spyOn(globalThis, 'clearTimeout')
  await app.inject('/_pivot/synchronize/pivot?key=rooms/*').then(() => pass())
  expect(peer.sent('GET /activity')).toEqual(['GET /activity/rooms'])
  // Idle connections of other files in this process set timers too.
  const own = started.mock.calls.findIndex(([, ms]) => ms === 4000)
  expect(cleared.mock.calls.flat()).toContain(started.mock.results[own]!.value)
  started.mockRestore()
  cleared.mockRestore()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const isAsked = new Promise<void>((asked) => (peer.answer = () => new Promise(() => asked())))
  const statuses: number[] = []
  const answered = app.inject('/_pivot/pivot').then(({ statusCode }) => statuses.push(statusCode))
  await isAsked.then(() => vi.advanceTimersByTime(3999)).then(() => pass())
  expect(statuses).toEqual([])
  vi.advanceTimersByTime(1)
  await answered
  expect(statuses).toEqual([200])
})

test('an open leader identifies itself, and notifies a writer of the delete that beat it', async () => {
  const { app, pivot } = await routed()
  const skerry = { node: 'own', link: false }
  const version = await app.inject('/_pivot/version')
  expect(version.json()).toEqual({ protocol: '2.0', package: 'skerry', skerry })
  const url = '/_pivot/pivot/users/a'
  await app.inject({ method: 'DELETE', url: `${url}/20`, headers: { 'x-pivot-originator': 'd:1' } })
  const headers = { 'x-pivot-originator': 'w:1' }
  const { body } = await app.inject({ method: 'POST', url, headers, body: goEntry('a', 10n) })
  await app.inject({ url: '/_pivot/pivot/users/*', headers: { 'x-pivot-originator': 'r:1' } })
  expect(body).toBe('{"deleted":20}')
  expect(pivot.status.peers.map(({ name }) => name)).toEqual([
    'pivot:d:1',
    'pivot:w:1',
    'pivot:r:1',
  ])
})

test('a Go node is known by its IPv4 address on a dual-stack socket too', async () => {
  const { app, peer, write } = await routed()
  await write('things/a', '{"ip":"127.0.0.2","port":2}')
  peer.list = [goEntry('unsent', 10n)]
  const answer = await app.inject({
    url: '/_pivot/pivot/users/*',
    remoteAddress: '::ffff:127.0.0.2',
  })
  expect(answer.json()).toMatchObject([{ index: 'unsent' }])
})

test('an operator lists removed entries by their paths, and has refused writes sent again', async () => {
  const { app, pivot, peer, write, pass } = await routed(LEADER)
  for (const list of [[goEntry('a', 10n)], []]) {
    peer.list = list
    await pivot.pull('users/*')
  }
  const removed = async (query: string) =>
    (await app.inject(`/_skerry/pivot/removed${query}`)).json<unknown>()
  const row = { removedAt: '2026-01-01T00:00:00.000Z', entry: { path: 'users/a' } }
  expect([await removed(''), await removed('?path=rooms/*')]).toMatchObject([[row], []])
  expect(await removed('?path=a//b')).toMatchObject({ code: 'SKERRY_PATH_INVALID' })
  peer.take = () => ({ status: 403, body: '' })
  await write('users/b', '1')
  await app.inject({ method: 'POST', url: '/_skerry/pivot/retry' }).then(() => pass())
  expect(peer.sent('POST')).toHaveLength(2)
})

test('nodes are checked every 3 s and leaders polled every 30 s, unless one interval is given', () => {
  const intervals = (nodeCheckIntervalMs?: number) => {
    const resolved = resolvePivot({ extraNodeUrls: [], nodeCheckIntervalMs } as never)
    return [resolved.nodeCheckIntervalMs, resolved.leaderPollIntervalMs]
  }
  expect([...intervals(), ...intervals(7)]).toEqual([3000, 30_000, 7, 7])
})

test('the key where nodes register is shared once', () => {
  const shared = (path: string) =>
    withNodesKey({ keys: [{ path }], nodesKey: 'things/*', nativeLink: true } as never).keys.length
  expect(['a', 'things/*', '**'].map(shared)).toEqual([2, 1, 1])
})

test.each([
  ['a/*/*', true],
  ['a/*/b/*', true],
  ['users/*/*', false],
  ['a/*/b', false],
  ['a/**', false],
  ['*/*', false],
])('beside users/*, the protocol can express %s: %s', (path, can) => {
  expect(isExpressible(path, [{ path: 'users/*' }, { path }])).toBe(can)
})
