import { Registry } from '@prometheus-io/client'
import { expect, test } from 'vitest'
import type { FollowedKey } from '../../../src/features/pivot/following/follower.ts'
import type { PivotStatus } from '../../../src/features/pivot/pivot.ts'
import { pivotLags, pivotMetrics } from '../../../src/features/pivot/server/metrics.ts'
import { pivotStatus, standingOf, StatusBoard } from '../../../src/features/pivot/server/status.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { passTime } from '../../rules/time.ts'

const SECOND = { ns: 1_000_000_000n, text: '1970-01-01T00:00:01.000Z' }
const EMPTY = {
  withheld: 0,
  cannotMerge: [],
  nodes: [],
  ignoredNodes: 0,
  unsupportedPaths: [],
  leaders: [],
  peers: [],
}
const lagOf = (entries: number, more = false) => ({ key: 'a', entries, seconds: 0, more })

function node(address: string, more = {}): PivotStatus['nodes'][number] {
  const health = { healthy: true, compatible: true, protocol: '2.0', reason: '' }
  return { address, ...health, lastCheck: SECOND.ns, lag: [lagOf(1)], barredKeys: [], ...more }
}

function leader(name: string, active: boolean, more: Partial<FollowedKey> = {}) {
  const key = {
    ...{ key: 'a', lastEntry: undefined, rewound: false, rewinds: 0, refused: 0, lag: lagOf(0) },
    ...{ undeliverable: { count: 0, named: [] }, ...more },
  }
  const health = { healthy: true, lastCheck: 0n, failures: 0, lastError: undefined }
  return { leader: `http://${name}`, active, ...health, keys: [key], unshared: [] }
}

test('the status has times as text, lastEntry as digits, and null for what is unknown', () => {
  const named = [{ path: 'a', seq: 1, status: 403, reason: 'no', since: SECOND.ns }]
  const known = leader('a', true, { lastEntry: 2n ** 62n, undeliverable: { count: 3, named } })
  const peers = [{ name: 'pivot:a', keys: ['a'], since: SECOND.ns }]
  const leaders = [known, leader('b', true)]
  expect(pivotStatus({ ...EMPTY, ignoredNodes: 2, peers, leaders })).toMatchObject({
    ...{ ignoredNodes: 2, peers: [{ peer: 'pivot:a', keys: ['a'], since: SECOND.text }] },
    leaders: [
      {
        keys: [
          {
            lastEntry: '4611686018427387904',
            undeliverable: { count: 3, named: [{ status: 403, since: SECOND.text }] },
          },
        ],
      },
      { lastCheck: null, lastError: null, keys: [{ lastEntry: null }] },
    ],
  })
})

test('metrics show nodes and followed leaders, at most 100 with the unhealthy first', async () => {
  const status = { ...EMPTY, nodes: [node('a')], leaders: [leader('l', true), leader('n', false)] }
  const registry = new Registry()
  pivotMetrics(registry, () => pivotStatus(status))
  const lines = async () => (await registry.metrics()).split('\n').filter((line) => line[0] === 's')
  expect(await lines()).toEqual([
    'skerry_pivot_peer_healthy{peer="pivot:a"} 1',
    'skerry_pivot_peer_healthy{peer="pivot:l"} 1',
    'skerry_pivot_peer_checked_seconds{peer="pivot:a"} 1',
    'skerry_pivot_peer_checked_seconds{peer="pivot:l"} 0',
  ])
  status.nodes = Array.from({ length: 101 }, (_, n) => node(`${n}`, { compatible: n < 100 }))
  const many = await lines()
  expect([many.length, many[0]]).toEqual([200, 'skerry_pivot_peer_healthy{peer="pivot:100"} 0'])
})

test('lag is listed for nodes, and for leaders that are followed or still lack something', () => {
  const leaders = [leader('l', true), leader('n', false), leader('w', false, { lag: lagOf(2) })]
  expect(pivotLags(pivotStatus({ ...EMPTY, nodes: [node('a')], leaders }))).toEqual([
    { peer: 'pivot:a', lag: [lagOf(1)] },
    { peer: 'pivot:l', lag: [lagOf(0)] },
    { peer: 'pivot:w', lag: [lagOf(2)] },
  ])
})

test('pivot/status has up to 100 lagging keys of each linked peer, and changes only with them', async () => {
  const env = new VirtualEnv()
  const board = await StatusBoard.open(env, () => EMPTY, standingOf([], true))
  const lag = [lagOf(0), ...Array.from({ length: 101 }, () => lagOf(0, true))]
  const peers = [true, false].map((forgotten) => ({ peer: 'a', linked: true, forgotten, lag }))
  const shown = () => passTime(env, 100).then(() => board.state.get('pivot/status'))
  board.followLinks(() => ({ peers, addresses: { linked: [] } }) as never)
  const first = await shown()
  expect(JSON.parse(first!.data!)).toEqual({
    ...{ ...EMPTY, role: 'pivot', pivotHealthy: true },
    linkedPeers: [{ peer: 'a', linked: true, lag: lag.slice(1, 101) }],
  })
  board.changed()
  expect(await shown()).toEqual(first)
  board.changed()
  await board.close()
  board.changed()
  expect(env.timers).toBe(0)
})
