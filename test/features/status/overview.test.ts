import { expect, test } from 'vitest'
import { type NodeReport, type PeerReport, readReport } from '../../../src/core/fleet/report.ts'
import { AWAY_MS, verdictOf } from '../../../src/features/status/verdict.ts'
import { diagnosed, type Sketch } from './diagnosed.ts'

const NOW = 1e12
const report = (id: string, peers: PeerReport[] = [], more: Partial<NodeReport> = {}) => ({
  id,
  madeMs: NOW,
  version: '1',
  peers,
  ...more,
})
const linked = (id: string, more: Partial<PeerReport> = {}) => ({ id, linked: true, ...more })
const away = (id: string, ms = AWAY_MS) => ({ id, linked: false, sinceMs: NOW - ms })

function judged(more: Partial<Sketch>, sync: Partial<Sketch['sync']> = {}) {
  const status = {
    id: 'n',
    version: '1',
    ...more,
    sync: { withheld: 0, links: [], waiting: [], peers: [], ...sync },
  }
  return verdictOf(diagnosed(status), String)
}

const index = (state: string) => ({
  pattern: 'a/*',
  state,
  error: 'e',
  duplicateCount: 0,
  duplicates: [],
})
const bounded = { peer: 'a', bounded: true as const, keys: ['a/1'] }

test.each<[Partial<Sketch>, Partial<Sketch['sync']>, string[]]>([
  [{ ready: false, disk: 'full', space: { freeBytes: 0, usedBytes: 9 } }, {}, []],
  [{}, { peers: [{ peer: 'a', linked: false, forgotten: true, sinceMs: 0, recentLosses: 9 }] }, []],
  [
    {},
    {
      waiting: [
        { url: 'u', failures: 0, lastError: 'server response: 401', lastErrorCode: 'HTTP_401' },
      ],
    },
    ['no-rights: is not let in by u.'],
  ],
  [{}, { links: [{ ...bounded, unshared: ['a/*'] }, { unaccepted: { count: 1 } }] }, []],
  [
    {},
    { links: [{ peer: 'a', unaccepted: { count: 1 } }] },
    ['withheld: withholds 1 version of this node, as it may'],
  ],
  [
    { indexes: [index('failed'), index('ready')] },
    {},
    ['index: The index of a/* is unavailable: e.'],
  ],
  [{ deferred: 2 }, {}, ['clock: hides 2 versions until their time']],
  [{ events: { underReplicated: 2 } }, {}, ['events: 2 events have fewer copies than they']],
  [
    { fleet: [report('n', [away('a')]), report('a', [linked('b')])] },
    {},
    ['away: has been away for 5 min, and 1 node behind it is'],
  ],
  [
    {
      fleet: [
        report(
          'n',
          ['a', 'b', 'c'].map((id) => away(id, AWAY_MS - 1)),
        ),
      ],
    },
    {},
    [],
  ],
])('with %j and %j the findings are: %j', (more, sync, expected) => {
  const said = judged(more, sync).items.map(({ kind, says }) => `${kind}: ${says}`)
  expect(said).toEqual(expected.map((start) => expect.stringContaining(start) as string))
})

test('a link is up if either end says so and both are in reach; only a linked leader leads', () => {
  const { nodes, links } = judged({
    fleet: [
      report('n', [linked('b'), linked('a'), { ...away('c'), leads: true }]),
      report('a', [linked('b', { leads: true })]),
      report('b', [away('a')]),
      report('c', [linked('a'), linked('d', { missing: 5, clockOffsetMs: 5 })]),
    ],
  }).overview
  expect(nodes.map(({ id, state, isLeader, missing }) => [id, state, isLeader, missing])).toEqual([
    ['n', 'linked', false, 0],
    ['a', 'linked', false, 0],
    ['b', 'linked', true, 0],
    ['c', 'away', false, 0],
    ['d', 'far', false, undefined],
  ])
  expect(links.map(String).sort()).toEqual([
    'a,b,true',
    'a,c,false',
    'a,n,true',
    'b,n,true',
    'c,d,false',
    'c,n,false',
  ])
})

test.each<object>([
  { id: 'two words' },
  { id: 7 },
  { madeMs: '1' },
  { peers: {} },
  { url: 'x'.repeat(256 * 1024) },
])('an invalid report is rejected: %#', (change) => {
  expect(readReport(JSON.stringify({ ...report('n'), ...change }))).toBeUndefined()
})

test('only the fields of a report that have the right type are used', () => {
  const peers = [null, { id: 'two words' }, { id: 'a', replacedBy: 'two words', missing: 'MANY' }]
  const given = {
    ...report('n'),
    app: '<b>',
    url: 'javascript:1',
    version: 'v'.repeat(65),
    peers,
    disk: { state: 'failed', medium: 'postgres' },
  }
  expect(readReport(JSON.stringify(given).replace('"MANY"', '1e999'))).toEqual({
    ...{ id: 'n', madeMs: NOW, version: 'v'.repeat(64), disk: given.disk },
    peers: [{ id: 'a', linked: false, leads: false, durable: true, more: false }],
  })
})

test('a finding of a peer can neither control a terminal nor suggest a foreign command', () => {
  const finding = { kind: 'files', urgency: 'now', says: 'a\u001b[2Jb', advice: 'x'.repeat(2000) }
  const commands = ["skerry list 'sale/*'", 'skerry status; rm -r /', 'skerry get $(id)', 'curl x']
  const findings = [...commands.map((command) => ({ ...finding, command })), { kind: 'new' }, null]
  const read = readReport(JSON.stringify({ ...report('n'), findings }))!.findings!
  expect(read[0]).toEqual({
    ...finding,
    says: 'a [2Jb',
    advice: 'x'.repeat(1024),
    command: commands[0],
  })
  expect(
    read
      .slice(1)
      .map(({ kind, command }) => command ?? kind)
      .join(),
  ).toBe('files,files,files,other,other')
})
