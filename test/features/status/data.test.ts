import { expect, onTestFinished, test, vi } from 'vitest'
import { Overruled } from '../../../src/features/status/server/overruled.ts'
import { Unshared } from '../../../src/features/status/server/unshared.ts'
import { createServer } from '../../../src/index.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { ran } from '../../cli/scripted.ts'
import { containing, logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'
import { NO_BACKUP, statusWith } from './diagnosed.ts'

test('a counter is logged when it falls below 0 and listed until it rises, unlike a number that was set', async () => {
  const { logger, lines } = logbook()
  const node = await runningNode({ logger })
  await node.state.set('a', { left: 0, sold: 0, set: -5 })
  for (const left of [-1, -1]) await node.state.add('a', { left, sold: 1 })
  expect(node.status().belowZero).toEqual([{ path: 'a', member: 'left', value: -2 }])
  expect(lines).toEqual([['warn', containing('below 0'), { path: 'a', member: 'left', value: -1 }]])
  await node.state.add('a', { left: 2 })
  expect(node.status().belowZero).toEqual([])
})

test('the twenty latest counters below 0 are listed, the newest first', async () => {
  const node = await runningNode()
  for (let n = 0; n <= 20; n++) {
    await node.state.set(`a/${n}`, { left: 0 })
    await node.state.add(`a/${n}`, { left: -1 })
  }
  const paths = node.status().belowZero.map(({ path }) => path)
  expect([paths.length, paths[0], paths.at(-1)]).toEqual([20, 'a/20', 'a/1'])
})

test('the twenty latest conflicts are listed, the newest first, with the time and author of both writes', () => {
  const overruled = new Overruled()
  const version = (path: string, ms: bigint, by: string) => ({
    path,
    created: 1n,
    updated: ms * 1_000_000n,
    origin: 'o',
    data: '{"m":1}',
    by,
  })
  for (let n = 0; n <= 20; n++)
    overruled.note({
      winner: version(`${n}`, 5n, 'ada'),
      loser: version(`${n}`, 3n, 'bob'),
      members: ['m'],
    })
  expect([overruled.named.length, overruled.named[0]]).toEqual([
    20,
    { path: '20', writtenMs: 3, overruledByMs: 5, by: 'bob', overruledBy: 'ada', members: ['m'] },
  ])
})

test.each([
  ['salas', 'sales/*'],
  ['salad', 'salads/*'],
  ['prizez', 'prices/*'],
  ['xxprices', 'prices/*'],
  ['frizez', undefined],
  ['xy', undefined],
])('entries below %s may have been meant for %s', async (below, nearest) => {
  const { store, state } = await runningNode()
  await state.set(`${below}/1`, 1)
  const unshared = new Unshared(store, ['ab/*', 'sales/*', 'salads/*', 'prices/*'])
  unshared.start(vi.fn())
  await expect
    .poll(() => unshared.status(), { interval: 2 })
    .toEqual([{ below, count: 1, path: `${below}/1`, nearest }])
})

test('a failed count of unshared entries is reported, and a node that shares everything counts nothing', async () => {
  const [{ store }, failed] = [await runningNode(), vi.fn()]
  vi.spyOn(store, 'visit').mockRejectedValue(new Error('EIO'))
  for (const key of ['**', 'a/*']) new Unshared(store, [key]).start(failed)
  await turnEnd()
  expect(failed.mock.calls).toEqual([[new Error('EIO')]])
})

const traffic = (peer: string) => ({
  ...{ peer, days: [1, 1_500_000] },
  keys: [1, 4, 2, 3].map((n) => ({ key: `k${n}`, days: [n * 1000, 1000] })),
})
const link = { peer: 'a', open: true, metered: true, refused: { count: 0 } }
const old = { peer: 'old', linked: false, forgotten: true, durable: false, sinceMs: 1000, lag: [] }

test.each<[sync: object, more: object, lines: string[]]>([
  [
    {},
    {},
    [
      'node | n at u, Skerry 1',
      'state | ready, up 0 s, data in memory only, 1 change so far',
      'shares | a',
      NO_BACKUP,
    ],
  ],
  [{}, { belowZero: [{ path: 'p', member: 'm', value: -1 }] }, ['below 0 | p: "m" is -1']],
  [
    {},
    { overruled: Array(6).fill({ path: 'p', writtenMs: 0 }) },
    [NO_BACKUP, ...Array<string>(5).fill('overruled | p, written 1970-01-01T00:00:00.000Z')],
  ],
  [
    { clones: [{ peer: 'a', holders: [{ address: 'h', linked: true }, {}] }] },
    {},
    ['runs twice | a: linked at h, refused at an unknown address'],
  ],
  [
    {
      waiting: [
        { url: 'x', leads: true, failures: 1, lastError: "no link to 'x': why" },
        { url: 'y', failures: 0 },
      ],
    },
    {},
    ['leader | x | no link, 1 attempt failed, why', 'peer | y | no link, 0 attempts failed'],
  ],
  [{ peers: [old] }, {}, ['known | old | forgotten on 1970-01-01T00:00:01.000Z, in memory only']],
  [
    { links: [link, { ...link, peer: 'b', metered: false }], traffic: ['a', 'b'].map(traffic) },
    {},
    ['metered | a | 1 kB today, 1,501 kB in 31 days: k4 5 kB, k3 4 kB, k2 3 kB'],
  ],
])('skerry status prints row %#', async (sync, more, expected) => {
  const { code, lines } = await ran('status', statusWith(sync, more))
  expect([code, lines.slice(-expected.length)]).toEqual([0, expected])
})

test('skerry status shows the time for events of today, and the date for earlier ones', async () => {
  const since = async (refusingSinceMs: number) => {
    const fleet = [{ id: 'n', madeMs: 0, peers: [], disk: { state: 'full', refusingSinceMs } }]
    return (await ran('status --check', statusWith({}, { fleet }))).lines[1]
  }
  vi.setSystemTime(new Date(2030, 11, 3, 15, 0))
  onTestFinished(() => void vi.useRealTimers())
  expect(await since(new Date(2030, 11, 3, 13, 52).getTime())).toMatch(/since 13:52\.$/)
  expect(await since(new Date(2030, 11, 2, 13, 52).getTime())).toMatch(/since 2 Dec\.$/)
})

test('a node logs that it could not count its unshared entries', async () => {
  const [{ logger, lines }, err] = [logbook(), new Error('EIO')]
  const node = await createServer({ memory: true, port: 0, keys: ['a/*'], logger })
  onTestFinished(() => node.close())
  const visit = node.store.visit.bind(node.store)
  vi.spyOn(node.store, 'visit').mockImplementation((pattern, ...rest) =>
    pattern === '**' ? Promise.reject(err) : visit(pattern, ...rest),
  )
  await node.listen()
  await turnEnd()
  expect(lines).toContainEqual(['warn', containing('outside of the shared patterns'), { err }])
})
