import { expect, test } from 'vitest'
import type { PeerReport } from '../../../src/core/fleet/report.ts'
import { verdictOf } from '../../../src/features/status/verdict.ts'
import { containing } from '../../server/logbook.ts'
import { diagnosed } from './diagnosed.ts'

const [NOW, HOUR] = [1e12, 3_600_000]
const report = (id: string, peers: PeerReport[] = [], more: object = {}) => ({
  id,
  madeMs: NOW,
  version: '1',
  peers,
  ...more,
})
const linked = (id: string, more: object = {}) => ({ id, linked: true, ...more })
const away = (id: string, ms = HOUR, more: object = {}) => ({
  id,
  linked: false,
  sinceMs: NOW - ms,
  ...more,
})
const among = (...peers: PeerReport[]) => ({ fleet: [report('n', peers)] })

function judged(more: object, sync: object = {}, asItIs = false) {
  const empty = { withheld: 0, links: [], waiting: [], peers: [] }
  const status = { id: 'n', version: '1', ...more, sync: { ...empty, ...sync } }
  return verdictOf(asItIs ? (status as never) : diagnosed(status), (ms) => `${NOW - ms} ms ago`)
}

const failing = { url: 'u', failures: 1, lastError: 'refused' }
const index = { pattern: 'a/*', duplicateCount: 0, duplicates: [] }
const pivotLeader = (count: number) => ({
  leader: 'l',
  failures: 0,
  unshared: [],
  keys: [{ undeliverable: { count } }],
})

test.each<[more: object, sync: object, items: object[]]>([
  [
    among(away('a')),
    { waiting: [{ ...failing, peer: 'a' }] },
    [{ advice: containing('failed: refused'), command: 'skerry forget a' }],
  ],
  [
    { fleet: [report('n', [], { startedMs: 0 })] },
    { waiting: [failing] },
    [{ advice: containing('runs there. The last attempt failed: refused') }],
  ],
  [among(away('a', HOUR - 1)), {}, [{ urgency: 'later' }]],
  [
    { fleet: [report('n', [away('a')]), report('a', [], { disk: { state: 'ok' } })] },
    {},
    [{ kind: 'away' }],
  ],
  [among(away('a'), away('b')), {}, [{ node: 'a' }, { node: 'b' }]],
  [
    among(away('a'), away('b'), away('c', HOUR, { replacedBy: 'a' })),
    {},
    [{ kind: 'away' }, { kind: 'away' }, { command: 'skerry forget c' }],
  ],
  [among(away('a'), away('b')), { waiting: [failing] }, [{ node: 'a' }, { node: 'b' }]],
  [
    among(away('a'), away('b'), away('c', 300_000)),
    {},
    [{ says: containing('since 300000 ms ago') }],
  ],
  [among(linked('a', { clockOffsetMs: 60_000 })), {}, [{ kind: 'clock' }]],
  [
    {
      fleet: [
        report('n', [], {
          disk: {
            state: 'full',
            filledBy: [
              ['files', 3e10],
              ['events', 2e6],
            ],
          },
        }),
      ],
    },
    {},
    [{ advice: containing('It is filled by files (30.0 GB) and events (2 MB). Free') }],
  ],
  [
    { accessErrors: ['first', 'second'] },
    {},
    [{ says: containing('2 files'), advice: containing('first') }],
  ],
  [{ space: { freeBytes: 1e9 - 1, usedBytes: 1e12 } }, {}, [{ says: containing('999 MB') }]],
  [
    {
      indexes: [
        { ...index, state: 'failed' },
        { ...index, state: 'too-large' },
      ],
    },
    {},
    [{ advice: containing('again') }, { advice: containing('fewer') }],
  ],
  [
    {
      indexes: [{ ...index, duplicateCount: 2, duplicates: [{ member: 'm', paths: ['x', 'y'] }] }],
    },
    {},
    [{ says: 'a/* has 2 duplicate values: x and y have the same m.' }],
  ],
  [
    { unshared: [{ below: 'sale', count: 1, path: 'p', nearest: 'sales/*' }] },
    {},
    [
      {
        says: containing('1 entry below sale stays'),
        advice: containing('Was sales/* meant'),
        command: "skerry list 'sale/*'",
      },
    ],
  ],
  [
    { pivot: { nodes: [], leaders: [pivotLeader(1), pivotLeader(2)] } },
    { links: [{ refused: { count: 12 } }] },
    [{ says: containing('12 versions') }, { says: containing('3 versions') }],
  ],
  [{}, { links: [{ peer: 'a', unshared: ['b/*'] }] }, []],
  [
    {},
    { withheld: 3, peers: [{ peer: 'a', withheld: 2, forgotten: true }] },
    [{ node: 'a', says: containing('2 versions') }, { says: containing('There are 1 version') }],
  ],
  [
    {},
    { clones: [{ peer: 'a', holders: [{}, {}] }] },
    [{ says: 'runs 2 times: only one of them is linked.' }],
  ],
  [
    {},
    { clones: [{ peer: 'a', holders: [{}] }] },
    [{ says: containing('was refused, as another') }],
  ],
  ...['SKERRY_FORBIDDEN', 'SKERRY_NODE_ID_FOREIGN', 'SKERRY_LINK_UNTRUSTED'].map(
    (lastErrorCode): [object, object, object[]] => [
      {},
      { waiting: [{ url: 'u', peer: 'a', lastError: 'go away', lastErrorCode }] },
      [{ says: 'is not let in by a.', advice: containing('go away') }],
    ],
  ),
  [
    { deferred: 1, ready: false, accessErrors: ['e'] },
    {},
    [{ kind: 'not-ready' }, { kind: 'access-files' }, { kind: 'clock' }],
  ],
])('the problems of status %# come with their advice, in order', (more, sync, items) => {
  expect(judged(more, sync).items).toMatchObject(items)
})

test('the status never advises forgetting an address that never answered', () => {
  const [item] = judged(
    { fleet: [report('n', [], { startedMs: 0 })] },
    { waiting: [failing] },
  ).items
  expect(item).not.toHaveProperty('command')
})

const lagging = (ms: number, more: object) =>
  among(linked('a', { behindSinceMs: NOW - ms, ...more }))

test.each<[object, string, string, boolean]>([
  [lagging(1999, { missing: 1 }), 'All is well', 'All 2 nodes are linked and in step.', true],
  [lagging(2000, { missing: 1 }), 'All is well', '1 of 2 nodes is in step, 1 catching up.', true],
  [
    { ...among(), deferred: 1, ready: false },
    '2 things need you now',
    'This node is linked with no other.',
    false,
  ],
  [
    { fleet: [report('n', [away('a', 1), away('b', 1)]), report('a', [linked('c')])] },
    'a and b have just gone out of reach',
    '1 of 4 nodes is in step, 2 away, 1 out of sight.',
    false,
  ],
])('fleet %# is summed up', (more, headline, tally, isWell) => {
  expect(judged(more)).toMatchObject({ headline, tally, isWell })
})

test('a node is shown with what it reports of itself, and what its neighbour reports of it', () => {
  const own = { app: 'v', disk: { state: 'ok' }, startedMs: 5, url: 'u' }
  const seen = {
    sinceMs: 7,
    endedMs: 6,
    missing: 2,
    more: true,
    behindSinceMs: NOW - 9,
    clockOffsetMs: 3,
  }
  const fleet = [
    report('n', [linked('a', seen), linked('b', { more: true })]),
    report('a', [], own),
    report('b', [], { version: '' }),
  ]
  const [, a, b] = judged({ fleet }).overview.nodes
  expect(a).toEqual({
    ...{ id: 'a', state: 'linked', via: 'n', version: '1', ...own, sinceMs: 7, endedMs: 6 },
    ...{ missing: 2, more: true, behindMs: 9, clockOffsetMs: 3 },
    ...{ atLeast: false, isLeader: false, isStranger: false, findings: [] },
  })
  expect(b).toMatchObject({ missing: undefined, clockOffsetMs: undefined, version: undefined })
})

test('clock offsets add up along the route, and are measured from the median of the linked nodes', () => {
  const fleet = [
    report('n', [linked('a', { clockOffsetMs: 1000 }), away('x', 1, { clockOffsetMs: 9000 })]),
    report('a', [
      linked('b', { clockOffsetMs: 5000 }),
      linked('c'),
      linked('d', { clockOffsetMs: 2000 }),
      linked('e', { clockOffsetMs: 7000 }),
      away('y'),
    ]),
  ]
  const offsets = judged({ fleet }).overview.nodes.map(({ id, clockOffsetMs }) => [
    id,
    clockOffsetMs,
  ])
  expect(Object.fromEntries(offsets)).toEqual({
    n: -1000,
    a: 0,
    b: 5000,
    c: 0,
    d: 2000,
    e: 7000,
    x: 8000,
  })
})

test('the latest report on an offline node counts, but any report may show its replacement or its disk state', () => {
  const fleet = [
    report('n', [linked('a'), away('x', 3 * HOUR, { replacedBy: 'a', durable: false })]),
    report('a', [away('x', 2 * HOUR)]),
  ]
  expect(judged({ fleet }).overview.nodes.at(-1)).toMatchObject({
    id: 'x',
    via: 'a',
    sinceMs: NOW - 2 * HOUR,
    replacedBy: 'a',
  })
  const inMemory = { durable: false, sinceMs: NOW - 2 * HOUR }
  const { nodes, links } = judged(
    among(linked('a', inMemory), away('b', 0, inMemory), away('c', HOUR, { durable: false })),
  ).overview
  expect([nodes.map(({ id }) => id), links.map(String)]).toEqual([
    ['n', 'a', 'c'],
    ['a,n,true', 'c,n,false'],
  ])
})

test('a node without a report leads those who say so, and is no route to those who have lost it', () => {
  const fleet = [
    report('n', [linked('old')]),
    report('a', [away('old', 1, { leads: true })]),
    report('b', [linked('old', { sinceMs: 4 })]),
  ]
  expect(judged({ fleet }, {}, true).overview.nodes).toMatchObject([
    { id: 'n' },
    { id: 'b', sinceMs: 4 },
    { id: 'old', isLeader: true },
  ])
})

test('peers of the pivot protocol are shown with their lag', () => {
  const lag = [
    { entries: 1, seconds: 5 },
    { entries: 2, seconds: 3, more: true },
  ]
  const pivot = {
    nodes: [
      { address: 'p1', healthy: true, lag },
      { address: 'p2', healthy: false },
    ],
    leaders: [0, 1, 2].map((failures) => ({
      leader: `q${failures}`,
      active: failures < 2,
      failures,
      keys: [],
    })),
  }
  const { nodes, links } = judged({ pivot }).overview
  const behind = { state: 'linked', missing: 3, more: true, behindMs: 5000 }
  expect(nodes).toMatchObject([
    ...[{ id: 'n' }, { id: 'p1', ...behind, isLeader: false }, { id: 'p2', state: 'away' }],
    ...[
      { id: 'q0', state: 'linked', isLeader: true },
      { id: 'q1', state: 'away' },
    ],
  ])
  expect(links.map(String)).toEqual(['n,p1,true', 'n,p2,false', 'n,q0,true', 'n,q1,false'])
})
