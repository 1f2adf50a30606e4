import { expect, test } from 'vitest'
import type { NodeReport, PeerReport } from '../../../src/core/fleet/report.ts'
import { overviewOf } from '../../../src/features/status/overview.ts'
import { type Finding, FINDING_KINDS } from '../../../src/core/fleet/findings.ts'
import { FLAPPING_LOSSES, SLOW_MS } from '../../../src/sync/findings.ts'
import {
  clockWords,
  AWAY_MS,
  CLOCK_OFF_MS,
  FIRST_REPORT_MS,
  LONG_AWAY_MS,
  verdictOf,
} from '../../../src/features/status/verdict.ts'
import { listed, spanOf } from '../../../src/features/status/format.ts'
import { diagnosed, type Sketch } from './diagnosed.ts'

const NOW = 1_767_225_600_000
const MINUTE = 60_000

const peer = (id: string, more: Partial<PeerReport> = {}): PeerReport => {
  return { id, linked: true, sinceMs: NOW - 24 * 60 * MINUTE, ...more }
}
const report = (id: string, peers: readonly PeerReport[], more: Partial<NodeReport> = {}) => {
  return { id, madeMs: NOW, version: '0.2.0', startedMs: NOW - 48 * 60 * MINUTE, peers, ...more }
}

const status = (fleet: readonly NodeReport[], more: Partial<Sketch> = {}): Sketch => ({
  id: 'office',
  version: '0.2.0',
  fleet,
  sync: { withheld: 0, links: [], waiting: [], peers: [] },
  pivot: { nodes: [], leaders: [] },
  ...more,
})

/** `office` with two nodes that are well, and one that is as told. */
const office = (oban: Partial<PeerReport>, more: Partial<NodeReport> = {}) =>
  status([
    report('office', [peer('ayr'), peer('wick'), peer('oban', oban)]),
    report('oban', [], more),
  ])

const judge = (given: Sketch) => verdictOf(diagnosed(given), (ms) => `-${spanOf(NOW - ms)}`)
const sentences = (given: Sketch) =>
  judge(given).items.map(({ kind, urgency, node = '', says, action }) => {
    return `${urgency} ${kind}: ${node} ${says} [${action}]`
  })

const away = (ms: number): Partial<PeerReport> => ({ linked: false, sinceMs: NOW - ms })
const withSync = (more: Partial<Sketch['sync']>, rest: Partial<Sketch> = {}) =>
  status([report('office', [])], { sync: { ...status([]).sync, ...more }, ...rest })
const line = (more: object) =>
  withSync({ peers: [{ peer: 'oban', linked: true, forgotten: false, sinceMs: 0, ...more }] })
const lost = (ids: readonly string[], ms: number) => ids.map((id) => peer(id, away(ms)))

const paper: Finding = { kind: 'other', urgency: 'now', says: 'Paper is out.', advice: 'Fill it.' }
const flaps = (node: string): Finding => ({ ...paper, kind: 'flapping', node, says: 'flaps.' })
const head = { peer: 'head', leads: true }

/** Each kind with the figures at which it begins and ends to be said. */
const table: readonly [what: string, given: Sketch, says: readonly string[]][] = [
  ['nothing', office({}), []],
  [
    'no store',
    withSync({}, { ready: false }),
    ['now not-ready: office runs, but is not ready for requests. [What to check]'],
  ],
  [
    'lost writes',
    withSync({}, { lostWrites: 'the database was emptied' }),
    [
      'now lost-writes: office has lost acknowledged writes: the database was emptied. [What to do]',
    ],
  ],
  ['a gigabyte left', withSync({}, { space: { freeBytes: 1e9, usedBytes: 1e12 } }), []],
  ['a tenth left', withSync({}, { space: { freeBytes: 1e7, usedBytes: 9e7 } }), []],
  [
    'less left',
    withSync({}, { space: { freeBytes: 9e6, usedBytes: 9e7 } }),
    ['later space-low: office has only 9 MB left for its data. [What to do]'],
  ],
  [
    'a broken file',
    withSync({}, { accessErrors: ['tokens.json is no JSON'] }),
    ['now access-files: office can’t read 1 file of tokens, keys or certificates. [What to check]'],
  ],
  [
    'a line that is nearly poor',
    line({ recentLosses: FLAPPING_LOSSES - 1, lateMs: SLOW_MS - 1 }),
    [],
  ],
  [
    'a flapping line',
    line({ recentLosses: FLAPPING_LOSSES }),
    ['later flapping: oban has lost its link 5 times in 15 min. [What to check]'],
  ],
  [
    'a slow line',
    line({ lateMs: SLOW_MS }),
    ['later slow: oban is linked, but has not caught up for 5 min. [What to check]'],
  ],
  [
    'a key without any right',
    withSync({ links: [{ peer: 'head', bounded: true, keys: ['a/1'], unshared: ['a/*', 'b/*'] }] }),
    ['now no-rights: office may not send b/* to head: these entries stay here. [What to check]'],
  ],
  [
    'a full disk',
    office({}, { disk: { state: 'full', refusingSinceMs: NOW - 20 * MINUTE, used: 1 } }),
    [
      'now disk-full: oban has no space left on its disk: it refuses writes since -20 min. [See what fills it]',
    ],
  ],
  [
    'a failing disk',
    office({}, { disk: { state: 'failed' } }),
    ['now disk-failed: oban has a disk that fails: it refuses writes. [What to check]'],
  ],
  [
    'a locked database',
    office({}, { disk: { state: 'failed', locked: true } }),
    [
      'now disk-locked: oban has a database that another program has locked: it refuses writes. [What to do]',
    ],
  ],
  [
    'a full disk, and no link because of that',
    office(away(LONG_AWAY_MS), { disk: { state: 'full' } }),
    ['now disk-full: oban has no space left on its disk: it refuses writes. [See what fills it]'],
  ],
  ['a disk that is nearly full', office({}, { disk: { state: 'ok', used: 0.99 } }), []],
  [
    'damaged records',
    office({}, { disk: { state: 'ok', damaged: 2 } }),
    ['later damaged: oban has 2 damaged records on its disk. [What to do]'],
  ],
  ['away for a moment', office(away(AWAY_MS - 1)), []],
  [
    'away',
    office({ ...away(AWAY_MS), missing: 1204 }),
    ['later away: oban has been away for 5 min and is missing 1,204 changes. [What to check]'],
  ],
  [
    'away for long',
    office({ ...away(LONG_AWAY_MS), missing: 1, more: true }),
    ['now away: oban has been away for 1 h and is missing at least 1 change. [What to check]'],
  ],
  [
    'away since before this node started',
    office({ linked: false, sinceMs: undefined }),
    ['now away: oban has been away for at least 2 d. [What to check]'],
  ],
  [
    'away with others behind it',
    status([
      report('office', [peer('ayr'), peer('wick'), peer('south', away(41 * MINUTE))]),
      report('south', [peer('office', { leads: true }), peer('bute'), peer('mull')]),
      report('mull', [peer('south', { leads: true }), peer('iona')]),
    ]),
    [
      'now away: south has been away for 41 min, and 3 nodes behind it are out of sight. [What to check]',
    ],
  ],
  [
    'never reached',
    withSync({ waiting: [{ url: 'far:8800', failures: 3, lastError: 'refused' }] }),
    ['now away: far:8800 was never reached. [What to check]'],
  ],
  [
    'all away at once',
    status([report('office', lost(['ayr', 'oban', 'wick'], 2 * LONG_AWAY_MS))]),
    ['now cut-off: office is linked with none of 3 nodes since -2 h. [What to check]'],
  ],
  ['a clock that is nearly right', office({ clockOffsetMs: 1 - CLOCK_OFF_MS }), []],
  [
    'a clock that is wrong',
    office({ clockOffsetMs: 3_600_400 }),
    ['later clock: oban has a clock that is 1 h ahead. [How to set it]'],
  ],
  ['the clock of one that is away', office({ ...away(1000), clockOffsetMs: -3_600_000 }), []],
  [
    'the clock of this node',
    status([
      report(
        'office',
        ['ayr', 'oban', 'wick'].map((id) => peer(id, { clockOffsetMs: -7_200_000 })),
      ),
    ]),
    ['later clock: office has a clock that is 2 h ahead. [How to set it]'],
  ],
  [
    'the clock of this node beside its leader',
    status([report('office', [peer('head', { leads: true, clockOffsetMs: 90_000 })])]),
    ['later clock: office has a clock that is 1 min behind. [How to set it]'],
  ],
  [
    'replaced',
    office({ ...away(14 * 24 * 60 * MINUTE), replacedBy: 'office' }),
    ['later replaced: oban was replaced by office, and deletes still wait for it. [Forget it…]'],
  ],
  ['replaced, and there again', office({ replacedBy: 'office' }), []],
  [
    'withheld versions',
    withSync({ withheld: 14 }),
    [
      'later withheld:  There are 14 versions that may undo deletes or replace evicted entries: they are withheld. [Decide…]',
    ],
  ],
  [
    'a withheld version of one node',
    withSync({
      withheld: 1,
      peers: [{ peer: 'ayr', linked: true, forgotten: false, sinceMs: 1, withheld: 1 }],
    }),
    [
      'later withheld: ayr brought 1 version that may undo deletes or replace evicted entries: it is withheld. [Decide…]',
    ],
  ],
  [
    'versions of this node that another one withholds',
    withSync({ links: [{ peer: 'ayr', unaccepted: { count: 2 } }] }),
    [
      'later withheld: ayr withholds 2 versions of this node, as they may undo deletes or replace evicted entries. [What to do]',
    ],
  ],
  [
    'a node that runs twice',
    withSync({ clones: [{ peer: 'ayr', holders: [{ address: 'a:1' }, { address: 'b:2' }] }] }),
    ['now cloned: ayr runs 2 times, at a:1 and b:2: only one of them is linked. [What to do]'],
  ],
  [
    'this node, if another one with its id was let in',
    withSync({
      waiting: [{ url: 'a:1', peer: 'head', failures: 3, lastErrorCode: 'SKERRY_NODE_CLONED' }],
    }),
    [
      'now cloned: office is not let in by head, as another process with this id is linked there. [What to do]',
    ],
  ],
  [
    'nodes that know where this one moves, and others',
    withSync({
      relocation: {
        url: 'https://new',
        nodes: [
          { node: 'ayr', state: 'knows' },
          { node: 'bute', state: 'unaware' },
          { node: 'oban', state: 'refuses' },
          { node: 'wick', state: 'refuses' },
        ],
      },
    }),
    [
      'later relocation:  bute can’t know yet that this node moves to https://new. [See which]',
      'later relocation:  oban and wick won’t follow this node to https://new. [See which]',
    ],
  ],
  [
    'invalid versions of a peer',
    withSync({ links: [{ peer: 'ayr', refused: { count: 3 } }] }),
    ['later undeliverable:  3 versions can’t be delivered. [See which]'],
  ],
  [
    'a refused peer, which is not also reported as away',
    {
      ...office({ linked: false }),
      sync: { waiting: [], outdated: [{ peer: 'oban' }] },
    },
    [
      'now outdated: oban runs Skerry 0.8.0 or older, so office refuses to link with it. [What to do]',
    ],
  ],
  [
    'refused writes that clients keep',
    status([report('office', [])], {
      refusedWrites: {
        count: 152,
        named: [
          { client: 'till-1', count: 151, path: 'sales/1', code: 'SKERRY_FORBIDDEN' },
          { client: '', count: 1, path: 'sales/2', code: 'SKERRY_FORBIDDEN' },
        ],
      },
    }),
    [
      'now refused-writes:  152 writes of till-1 and a client without a name are refused by this node: SKERRY_FORBIDDEN at sales/1. [See which]',
    ],
  ],
  [
    'entries that no shared pattern covers',
    status([report('office', [])], {
      unshared: [
        { below: 'sale', count: 2, path: 'sale/1', nearest: 'sales/*' },
        { below: 'cache', count: 9, path: 'cache/a' },
      ],
    }),
    [
      'now unshared:  2 entries below sale stay on this node: no shared pattern covers sale/1. [See which]',
    ],
  ],
  [
    'an index that is too large',
    status([report('office', [])], {
      indexes: [{ pattern: 'a/*', state: 'too-large', duplicateCount: 0, duplicates: [] }],
    }),
    ['later index:  The index of a/* is unavailable: it does not fit into memory. [See why]'],
  ],
  [
    'a damaged registry, and events that wait for members',
    status([report('office', [])], {
      damagedCount: 1,
      events: { underReplicated: 0, awaitsMembers: true },
    }),
    [
      'now events: office refuses to read events until it knows the other members of its cluster. [What to do]',
      'later damaged: office has 1 damaged record on its disk. [What to do]',
    ],
  ],
  [
    'counts and doubted entries under a Go leader',
    status([report('office', [])], {
      pivot: {
        nodes: [],
        leaders: [],
        withheld: 5,
        cannotMerge: [{ key: 'stock/*', code: 'SKERRY_PIVOT_CANNOT_MERGE' }],
      },
    }),
    [
      'now cannot-merge: office can’t pass counters and patches of stock/* through its pivot peers: SKERRY_PIVOT_CANNOT_MERGE. [What to do]',
      'later withheld: office withholds 5 entries that its Go leader has deleted or lost. [What to do]',
    ],
  ],
  [
    'entries that a token does not cover, beside some that it does',
    withSync({ links: [{ ...head, bounded: true, stranded: { count: 2, path: 'a/2' } }] }),
    ['now no-rights: office has 2 entries that head does not take, such as a/2. [What to check]'],
  ],
  [
    'a pulled key that the leader does not share',
    withSync({ links: [{ ...head, untaken: ['a/*'] }] }),
    ['now not-shared: office gets nothing of a/* from head. [What to check]'],
  ],
  [
    'pulled entries that the leader lacks',
    withSync({ links: [{ ...head, surplus: { count: 1, path: 'a/1' } }] }),
    [
      'now leader-lacks: office keeps 1 change to pulled entries that head lacks, such as a/1. [What to do]',
    ],
  ],
  [
    'a start without the data',
    withSync({ beganEmpty: { peer: 'oban', noticedMs: NOW } }),
    [
      'now began-empty: office started on an empty data directory, but oban has synced with it before. [What to do]',
    ],
  ],
  [
    'a count in doubt',
    withSync({}, { inDoubt: [{ path: 'stock/nails', member: 'left' }] }),
    ['later in-doubt:  1 counter is uncertain, as in stock/nails. [What to do]'],
  ],
  [
    'a cluster that can not be joined',
    withSync({}, { cluster: { name: 'c', state: 'joining', lastError: 'refused' } }),
    ["now cluster: office has not joined the cluster 'c', and gets no work. [What to do]"],
  ],
  ...(
    [
      [{ status: 'dead' }, 'now', 'dead'],
      [{ status: 'suspect' }, 'later', 'suspect'],
      [{ status: 'alive', stopped: true }, 'later', 'stopped'],
    ] as const
  ).map(([health, urgency, word]): [string, ReturnType<typeof withSync>, string[]] => {
    const members = [
      { id: 'office', status: 'alive' },
      { id: 'west', ...health },
    ]
    return [
      `a member of the cluster that is ${word}`,
      withSync({}, { cluster: { name: 'c', state: 'joined', members } }),
      [`${urgency} cluster:  The cluster 'c' lacks 1 of 2 members: west (${word}). [What to do]`],
    ]
  }),
  [
    'a broken app',
    withSync({}, { appProblem: 'no index.html' }),
    ['later app: office can’t update its app: no index.html [What to do]'],
  ],
  [
    'what another node reports',
    office({}, { findings: [paper, { ...paper, node: 'oban', says: 'has no ink.' }] }),
    [
      'now other: oban reports: Paper is out. [What to do]',
      'now other: oban has no ink. [What to do]',
    ],
  ],
  ['what a node reported before it left', office(away(1), { findings: [paper] }), []],
  [
    'what two nodes report of the same data or link',
    status([
      report('office', [peer('oban')], { findings: [paper, flaps('oban')] }),
      report('oban', [], { findings: [paper, flaps('office')] }),
    ]),
    ['now flapping: oban flaps. [What to do]', 'now other:  Paper is out. [What to do]'],
  ],
  [
    'a node that is too old to report findings',
    office({}, { findings: undefined }),
    ['later not-known:  It is not known how oban is. [What to do]'],
  ],
  [
    'events that lack copies',
    status([report('office', [])], { events: { underReplicated: 1 } }),
    ['later events:  1 event has fewer copies than it should. [Copy them now]'],
  ],
  [
    'members that come and go, and a stuck consumer',
    status([report('office', [])], {
      events: {
        ...{ underReplicated: 0, refillingPeers: ['west'], leavingPeers: ['east'] },
        consumers: [{ name: 'billing', lagMs: 9, stuck: { key: 'K', failures: 3, forMs: 9 } }],
      },
    }),
    [
      "now consumer:  The consumer 'billing' on office is stuck at the event K. [What to do]",
      'later refilling:  Events are being copied to the new or restored disk of west. [What to do]',
      'later leaving:  The member east takes no events, since its decommission has begun. [What to do]',
    ],
  ],
]

test.each(table)('the verdict reports: %s', (_what, given, says) => {
  expect(sentences(given)).toEqual(says)
  for (const { kind, advice } of judge(given).items) {
    expect(advice).toMatch(/^[A-Z].*\S$/)
    // What was written on a copied disk is nowhere else.
    if (kind === 'cloned') expect(advice).toContain('keep its data')
  }
})

test('the table covers each kind of finding, except those tested on real nodes', () => {
  const said = new Set(table.flatMap(([, given]) => judge(given).items.map(({ kind }) => kind)))
  // Real nodes show these, in findings.test.ts and in the tests of their features.
  expect(FINDING_KINDS.filter((kind) => !said.has(kind))).toEqual([
    'backup',
    'lacks-evicted',
    'devices-ahead',
    'jobs',
    'jobs-waiting',
    'actions',
    'tasks',
    'keep',
    'watches',
    'quota',
    'folder-full',
    'files',
    'evict',
    'long-reader',
    'people',
    'lost-files',
    'unattached-files',
    'migration',
    'dead-letters',
    'webhook',
    'standby',
  ])
})

test('the most urgent finding comes first, and the first line counts the findings', () => {
  const nodes = [peer('ayr', { clockOffsetMs: 3_600_000 }), peer('oban', away(LONG_AWAY_MS))]
  const given = status([report('office', [...nodes, peer('wick'), peer('skye')])])
  expect(judge(given).items.map(({ node }) => node)).toEqual(['oban', 'ayr'])
  expect(judge(given)).toMatchObject({
    headline: '1 thing needs you now, 1 can wait',
    tally: '4 of 5 nodes are in step, 1 away.',
    isWell: false,
  })
})

test.each([
  [office({}), 'All is well', 'All 4 nodes are linked and in step.'],
  [status([report('office', [])]), 'All is well', 'This node is linked with no other.'],
  [office(away(9000)), 'oban has just gone out of reach', '3 of 4 nodes are in step, 1 away.'],
  [
    office({ missing: 9, behindSinceMs: NOW - MINUTE }),
    'All is well',
    '3 of 4 nodes are in step, 1 catching up.',
  ],
  [office({ clockOffsetMs: 99_999 }), '1 thing to look into, none urgent', /^All 4/],
])('the first lines of fleet %#', (given, headline, tally) => {
  expect(judge(given).headline).toBe(headline)
  expect(judge(given).tally).toMatch(tally)
})

test.each([
  [FIRST_REPORT_MS - 1, 'ayr has not reported yet'],
  [FIRST_REPORT_MS, '1 thing to look into, none urgent'],
])('a node without a report %d ms after it linked is not healthy', (ms, headline) => {
  const fleet = [report('office', [peer('ayr', { sinceMs: NOW - ms })], { findings: [] })]
  const verdict = verdictOf(status(fleet) as never, String)
  expect(verdict).toMatchObject({ headline, isWell: false })
  expect(verdict.tally).toBe('1 of 2 nodes is in step, 1 not known.')
})

test('a node is not in sync while it has the only copy of some data, or has not confirmed', () => {
  const given = [
    office({}, { onlyHere: [{ what: '1 file' }] }),
    { ...office({}), unconfirmed: ['ayr'] },
  ]
  for (const one of given) expect(judge(one).tally).toBe('3 of 4 nodes are in step, 1 catching up.')
})

test('advice to forget, drop, delete or restore names its condition', () => {
  const items = table.flatMap(([, given]) => judge(given).items)
  const risky = items.filter(({ advice, command }) =>
    /forget|drop|restore/i.test(`${advice} ${command}`),
  )
  expect(risky.map(({ kind }) => kind)).toEqual(
    expect.arrayContaining(['away', 'replaced', 'withheld']),
  )
  for (const { advice } of risky) expect(advice).toMatch(/\b(only (if|where)|if they were)\b/i)
})

test('nodes behind a peer without a report are still listed', () => {
  const fleet = [report('office', [peer('old')]), report('bute', [peer('old', { leads: true })])]
  const { nodes, links } = overviewOf(status(fleet) as never)
  expect(nodes.map(({ id, state, via }) => [id, state, via])).toEqual([
    ['office', 'linked', undefined],
    ['bute', 'linked', 'old'],
    ['old', 'linked', 'office'],
  ])
  expect(links).toEqual([
    ['office', 'old', true],
    ['bute', 'old', true],
  ])
})

test('an in-memory node is omitted an hour after it went offline', () => {
  const gone = { durable: false, ...away(LONG_AWAY_MS + 1) }
  expect(judge(office(gone)).overview.nodes.map(({ id }) => id)).toEqual(['office', 'ayr', 'wick'])
  expect(sentences(office({ ...gone, ...away(AWAY_MS) }))).toHaveLength(1)
})

test.each([
  [undefined, 'not known'],
  [-999, 'on time'],
  [12_000, '12 s ahead'],
  [-3_599_100, '1 h behind'],
  [93_784_000, '1 d ahead'],
])('a clock that is off by %s ms is %s', (offsetMs, words) => {
  expect(clockWords(offsetMs)).toBe(words)
})

test('durations and lists are formatted as readable text', () => {
  expect([0, 59_999, 3_600_000, 93_784_000, 86_405_000].map((ms) => spanOf(ms))).toEqual([
    ...['0 s', '59 s', '1 h', '1 d 2 h', '1 d'],
  ])
  expect([['a'], ['a', 'b'], [...'abcd'], [...'abcde']].map((names) => listed(names))).toEqual([
    ...['a', 'a and b', 'a, b, c and d', 'a, b, c and 2 more'],
  ])
})

test('of only two clocks that differ, the advice names both', () => {
  const two = status([report('office', [peer('oban', { clockOffsetMs: 3_600_000 })])])
  expect(judge(two).items[0]!.advice).toContain('there, and at office,')
  expect(judge(office({ clockOffsetMs: 3_600_000 })).items[0]!.advice).toContain('there. As')
})
