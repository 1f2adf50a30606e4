import { readFile, writeFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { failureOf } from '../../src/cli/failure.ts'
import { directory } from '../server/directory.ts'
import { type Answer, ran } from './scripted.ts'

test.each([
  ['count a', 'use a glob'],
  ['list a --where n:1', 'names one entry'],
  ...['--where n:1', '--order-by n', '--order asc', '--limit 1', '--from 1', '--to 1'].map(
    (flag) => [`watch a ${flag}`, 'need a glob'],
  ),
  ['leader a --stays', 'or --moves-to'],
  ['leader a --moves-to b', 'or --moves-to'],
  ['leader --node a', 'goes with --moves-to'],
  ['withheld --release a --drop a', 'both released and dropped'],
  ['withheld --drop', 'add --all'],
  ['history', 'name one'],
  ['history --by ada --limit 0', 'whole number'],
  ['history a --clear --limit 1', 'not go with --limit'],
  ['history a --restore 1 --before 1', 'not go with --before'],
  ['history a --before 1 --since 1h', 'not go with --since'],
  ['rollout a --try 1', 'goes with --on'],
  ['rollout a --on shop', 'goes with --on'],
  ['rollout a --try 1 --on shop --cancel', 'without --cancel'],
  ['rollout --cancel', 'name the setting'],
  ['import a --into a/* --key a', "can't be used with --into"],
  ['cluster owner a --count 0', 'whole number'],
  ['new till test', 'not empty'],
])('skerry %s is refused before anything is asked', async (command, why) => {
  expect(await ran(command)).toMatchObject({
    stderr: expect.stringContaining(why) as string,
    asked: [],
  })
})

const withheld = (...paths: string[]) => ({
  withheld: paths.map((path) => ({ path, peer: path[0], data: 1, created: 1e9, updated: 2e9 })),
  horizons: [
    { key: 'a/*', stamp: 4e9 },
    { key: 'a/1', stamp: 3e9 },
  ],
})
const at = (seconds: number) => `1970-01-01T00:00:0${seconds}.000Z`
const version = { version: '1', kind: 'set', created: 1e9, updated: 0, data: 1 }
const member = { id: 'a', address: 'h', port: 1, status: 'up', slots: 1, weight: 2, failures: 0 }
const report = { events: 1, copied: 2, missing: 0, unconfirmed: 3, conflicts: 0, unreachable: [] }

test.each<[command: string, answer: Answer, asked: string | undefined, lines: readonly string[]]>([
  [
    'count a/* --json --from 5 --to 6',
    { count: 1 },
    'GET /a/*?from=5&to=6&count=true',
    ['{"count":1}'],
  ],
  ['count a/* --group-by n', { groups: [{ count: 1 }] }, undefined, ['(none) | 1']],
  [
    'leader a b',
    { leader: { addresses: ['a', 'b'] } },
    'POST /_skerry/leader {"addresses":["a","b"]}',
    ['follows | a, then b'],
  ],
  [
    'leader --stays --json',
    { leader: {} },
    'POST /_skerry/leader {"movesTo":null}',
    ['{"leader":{}}'],
  ],
  [
    'leader --moves-to u --node n',
    { relocation: { url: 'u', nodes: [] } },
    'POST /_skerry/leader {"movesTo":"u","node":"n"}',
    ['follows | nobody', 'moves to | u, but no node follows this one'],
  ],
  [
    'leader',
    {
      sync: {
        leader: { addresses: ['a'], told: 'b' },
        links: [
          { url: 'b', open: false },
          { url: 'a', open: true },
        ],
        relocation: {
          url: 'u',
          nodes: [
            { node: 'x', state: 'knows' },
            { node: 'y', state: 'refuses', refusal: 'no' },
          ],
        },
      },
    },
    'GET /_skerry/status',
    [
      'follows | a',
      'leader | moves to b',
      'moves to | u, as 1 of 2 nodes knows',
      'x | knows it',
      'y | no',
    ],
  ],
  [
    'withheld',
    withheld('a/1', 'b/1'),
    undefined,
    [`a/1 | a | 1 | ${at(2)} | ${at(4)}`, `b/1 | b | 1 | ${at(2)}`],
  ],
  [
    'withheld --drop a --json',
    { released: 0, dropped: 1 },
    'POST /_skerry/withheld {"drop":["a"]}',
    ['{"released":0,"dropped":1}'],
  ],
  ['history a --restore 1 --json', {}, 'POST /_skerry/history/a {"restore":"1"}', ['{}']],
  ['history a --clear --json', { cleared: 2 }, 'DELETE /_skerry/history/a', ['{"cleared":2}']],
  ['history a/* --clear', { cleared: 2 }, undefined, ['2 histories cleared.']],
  [
    'history a',
    { versions: [{ ...version, origin: 'tab', via: 'shop' }, version], next: 7 },
    undefined,
    [
      'version | kind | written | by | data',
      `1 | set | ${at(1)} | tab at shop | 1`,
      `1 | set | ${at(1)} | - | 1`,
      'There is more: --before 7',
    ],
  ],
  ['rollout', [], 'GET /_skerry/rollout', ['no node has reported on a setting yet']],
  [
    'rollout a --cancel',
    { path: 'a', nodes: [] },
    'DELETE /_skerry/rollout/a',
    ['a: this node has no version to compare with'],
  ],
  [
    'rollout a --try 1 --on x',
    {
      ...{ path: 'a', version: 'v', trial: { nodes: ['x'], state: 'taken back', reason: 'no' } },
      nodes: [
        { node: 'x', state: 'waiting' },
        { node: 'y', state: 'in use', version: 'v', sinceMs: 1000 },
      ],
    },
    'POST /_skerry/rollout/a?on=x 1',
    [
      'a, version v: applied by 1 of 2 nodes; missing x (away)',
      'trial on x: taken back, since no',
      'node | has applied | since | present version',
      'x | - | - | away',
      'y | v | 1970-01-01T00:00:01Z | in use, away',
    ],
  ],
  [
    'cluster members',
    [
      { ...member, failures: 2, draining: true, zone: 'z', region: 'r', awaySinceMs: 1000 },
      { ...member, failures: 2, stopped: true },
      { ...member, ready: true },
    ],
    undefined,
    [
      `a | h:1 | up, not ready, draining, 2 misses, since ${at(1)} | 1 slot | weight 2 | zone z, region r`,
      'a | h:1 | stopped | 1 slot | weight 2',
      'a | h:1 | up | 1 slot | weight 2',
    ],
  ],
  [
    'cluster owner k --count 2',
    { nodes: ['a', 'b'] },
    'GET /_skerry/cluster/owner?key=k&n=2',
    ['a', 'b'],
  ],
  [
    'cluster keys a --json',
    { keys: ['k'] },
    'GET /_skerry/cluster/keys?id=a',
    ['{"id":"a","keys":["k"]}'],
  ],
  [
    'cluster drain a --json',
    { id: 'a' },
    'POST /_skerry/cluster/drain {"id":"a"}',
    ['{"drained":"a"}'],
  ],
  [
    'events put 1 --level ALL --key k --json',
    { key: 'k' },
    'POST /_skerry/events?level=ALL&key=k 1',
    ['{"key":"k"}'],
  ],
  ['events intervals --json', [], undefined, ['[]']],
  [
    'events scan --subject s --max-unreachable 1',
    '{}',
    'GET /_skerry/events?maxUnreachable=1&subject=s',
    ['{}'],
  ],
  [
    'events repair --from a --to b',
    { report },
    'POST /_skerry/events/repair?from=a&to=b&progress=1',
    [
      'events seen | 1',
      'copies made | 2',
      'events that lack replicas | 0',
      'events unconfirmed | 3',
      'events that differ | 0',
      'nodes out of reach | none',
    ],
  ],
])('skerry %s asks for it and words the answer', async (command, answer, asked, lines) => {
  expect(await ran(command, answer)).toMatchObject({
    code: 0,
    lines,
    ...(asked && { asked: [asked] }),
  })
})

const applied = { path: 'a', version: 'v', nodes: [{ node: 'x', state: 'applied' }] }

test.each<[command: string, answer: Answer, code: number, stderr: string]>([
  [
    'get a',
    [502, '<html><title>Bad</title>'],
    1,
    "a proxy answered 502, as if nothing ran behind it with the page 'Bad'",
  ],
  ['get a', [500, 'oops'], 1, 'SKERRY_NODE_UNREACHABLE'],
  ['get a', [524, '<html>'], 1, 'SKERRY_NODE_UNREACHABLE'],
  ['get a', [413, ''], 1, 'SKERRY_BODY_TOO_LARGE: the proxy'],
  ['get a', [403, '<!doctype html>'], 1, 'with a web page; maybe this network'],
  ['get a', [403, '{"code":"OTHER"}'], 1, 'SKERRY_NODE_FOREIGN'],
  ['get a', [200, '{"a":', { 'content-type': 'application/json' }], 1, 'was cut off'],
  ['rollout --check', [applied], 0, ''],
  ['rollout --check', [], 1, ''],
  ['rollout --check', [applied, { ...applied, nodes: [] }], 1, ''],
  ['rollout a --check', { ...applied, trial: { nodes: [], state: 'running' } }, 1, ''],
  ['events repair', { report: { ...report, missing: 1 } }, 1, 'SKERRY_EVENTS_MISSING'],
  ['events repair', { report: { ...report, conflicts: 1 } }, 1, 'SKERRY_EVENTS_MISSING'],
  ['events repair', { report: { ...report, unreachable: ['b'] } }, 1, "don't answer: b"],
  ['events repair', { seen: 1, key: 'k' }, 1, 'broke off'],
  ['events repair', { code: 'SKERRY_CLOSED', message: 'it closes' }, 1, 'it closes'],
  ['history --by ada --origin shop', { changes: [] }, 0, 'written by ada at shop.'],
  ['withheld', {}, 0, 'Nothing is withheld.'],
  ['withheld', { pivot: { withheld: 2 } }, 0, 'a Go leader has deleted or lost are withheld: 2'],
  ['export -', [200, '{}\n', { 'x-skerry-total': 2 }], 1, '1 of 2 entries came'],
  [
    'export -',
    [200, '{}\n', { 'x-skerry-total': 1, 'x-skerry-damaged': 2 }],
    1,
    '2 entries are damaged',
  ],
])('skerry %s, answered %j, ends with %i', async (command, answer, code, stderr) => {
  expect(await ran(command, answer)).toMatchObject({
    code,
    stderr: expect.stringContaining(stderr) as string,
  })
})

test('a closed pipe is not a failure, and an unexpected failure is reported as such', () => {
  expect([failureOf({ code: 'EPIPE' }, ''), failureOf(new Error('a\n b'), '')]).toEqual([
    { exitCode: 0 },
    { exitCode: 1, line: expect.stringMatching(/^SKERRY_INTERNAL: a b; /) as string },
  ])
})

test('withheld decides on what one node brought, a thousand paths at a time', async () => {
  const paths = Array.from({ length: 1001 }, (_, n) => `a/${n}`)
  const answers = [withheld('b/1', ...paths), { released: 2, dropped: 0 }]
  const { asked, lines } = await ran('withheld --release --from a', ...answers)
  expect([asked.length, asked[2], lines]).toEqual([
    3,
    'POST /_skerry/withheld {"release":["a/1000"]}',
    ['4 released, 0 dropped.'],
  ])
})

test('an export that is cut off leaves the file of before', async () => {
  const file = `${await directory()}/all.ndjson`
  await writeFile(file, 'before')
  await ran(`export ${file}`, [200, '{}\n', { 'x-skerry-total': 2 }])
  expect(await readFile(file, 'utf8')).toBe('before')
  await expect(readFile(`${file}.part`)).rejects.toThrow(/ENOENT/)
})

describe('import --into', () => {
  async function imported(name: string, contents: string, flags: string) {
    const file = `${await directory()}/${name}`
    await writeFile(file, contents)
    return ran(`import ${file} --dry-run --into ${flags}`)
  }
  const entry = '{"path":"x/7","created":1,"updated":0,"data":{"n":1}}'

  test('takes repeated headings that --columns leaves out', async () => {
    const { lines } = await imported('a.csv', 'id,n,n,x\n1,2,3,y', 'a/* --columns id,x')
    expect(lines.join()).toContain('"x":"y"')
  })

  test.each([
    ['a.csv', ' \n', 'a/*', 'the file is empty'],
    ['a.csv', 'id,n\nabc,\0', 'a/*', 'it has a NUL byte'],
    ['a.csv', 'id,n,n\n1,2,3', 'a/*', "columns 2 and 3 share the heading 'n'"],
    ['a.csv', 'id,n,n\n1,2,3', 'a/* --columns id,n', "columns 2 and 3 share the heading 'n'"],
    ['a.csv', 'id,n,N\n1,2,3', 'a/* --number x', 'the header has'],
    ['a.json', '7', 'a/*', 'an array or object'],
    ['a.json', '[{"id":true}]', 'a/*', 'neither text nor a number'],
    ['a.json', '[{"n":null}]', 'a/* --id n', "no 'n' to use as its id"],
    ['a.json', '[{"n":" "}]', 'a/* --id n', "no 'n' to use as its id"],
    ['a.json', '{"_skerry":{}}', '*', 'that name is reserved'],
  ])('refuses %s with %j', async (name, contents, flags, why) => {
    expect(await imported(name, contents, flags)).toMatchObject({
      stderr: expect.stringContaining(why) as string,
      lines: [],
    })
  })

  test.each([
    ['a.json', entry, 'a/*', /^a\/7 \| {"n":1}$/],
    ['a.json', entry, '*', /^7 \| {"n":1}$/],
    ['a.json', '{"id":1}\n{"id":2}', '*', /^1 .*\n2 /],
    ['a.json', '[{"id":null},7]', 'a/*', /^a\/\* .*\na\/\* \| 7$/],
    ['a.json', `[${entry.replace('{', '{"id":1,')}]`, 'a/*', /^a\/1 \| {"id":1,"path"/],
    ['a.csv', 'id;n\n1;1.000.000\n2;1.234', 'a/* --number n', /"n":1000000}\n.*"n":1234}/],
  ])('reads %s with %j', async (name, contents, flags, expected) => {
    expect((await imported(name, contents, flags)).lines.join('\n')).toMatch(expected)
  })
})
