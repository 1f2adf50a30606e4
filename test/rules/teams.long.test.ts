import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { urlPath } from '../../src/core/path.ts'
import type { Permission } from '../../src/server/tokens/permissions.ts'
import { connected } from '../client/connected.ts'
import { officeWith, tokenOf } from '../features/users/fleet.ts'
import { firstSeed, runCount } from '../support/tiers.ts'
import { Caller } from './caller.ts'
import { waysThatTell } from './reading.ts'
import { DATA, PATH, WAYS } from './writing.ts'

// Whatever teams and roles a caller has, no way to the data reaches another team.

/** The ways ask for `wages/ada` and `stock/tea`. So these two are always other teams, and the rest resemble them. */
const TARGETS = ['ada', 'tea']
const LOOK_ALIKES = [
  'Ada',
  'ａda',
  'аda',
  'ada ',
  'ad',
  'ada:tea',
  'ada,tea',
  '%61da',
  '\\u0061da',
  'x","ada',
  'TEA',
  '%2A',
  '＊',
  '$&',
  '__proto__',
  'null',
]

const CONDITIONS: Record<string, Permission['where']> = {
  plain: { team: '{team}' },
  eq: { team: { eq: '{team}' } },
  in: { team: { in: ['nobody', '{team}'] } },
  has: { teams: { has: '{team}' } },
  hasAny: { teams: { hasAny: ['{team}'] } },
  or: { $or: [{ team: '{team}' }, { level: 9 }] },
}

// Wages are read-only, since the ways to read also try each message that writes.
const roleWith = (segment: string, where?: Permission['where']): Permission[] => [
  { verbs: ['read'], paths: [`wages/${segment}`, `teams/${segment}/**`], where },
  { verbs: ['write', 'delete'], paths: [`stock/${segment}`], where },
]
const roles = {
  path: roleWith('{team}'),
  ...Object.fromEntries(
    Object.entries(CONDITIONS).map(([name, where]) => [name, roleWith('*', where)]),
  ),
}

const membership = fc.record({
  role: fc.oneof(fc.constant('path'), fc.constantFrom(...Object.keys(CONDITIONS))),
  team: fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom(...LOOK_ALIKES) },
    { weight: 1, arbitrary: fc.stringMatching(/^t[^/*{}e]{0,5}$/) },
  ),
})
const examples = await fc.sample(
  fc.record({
    held: fc.array(membership, { minLength: 1, maxLength: 5 }),
    isIndexed: fc.boolean(),
  }),
  { seed: firstSeed(), numRuns: runCount(3, { soak: 100 }) },
)

/** Tries each way as a holder of these roles. `own` are the teams whose data is not marked as classified. */
async function reached(held: string[], own: string[], isIndexed: boolean) {
  const { office: node } = await officeWith(
    { roles, tokens: [{ name: 'eve', token: tokenOf('eve'), roles: held }] },
    {
      keys: ['wages/*'],
      history: { '**': 5 },
      ...(isIndexed && {
        index: { 'wages/*': ['level', 'team', 'teams'] },
        textIndex: { 'wages/*': ['note'] },
      }),
    },
  )
  const write = (path: string, data: object | null) =>
    node.store.write([{ path, decide: () => data && JSON.stringify(data) }])
  const targets = ['/wages/*', '/teams/*/*'].flatMap((glob) =>
    ['', '&count', '&count&groupBy=note', '&search=pay&searchFields=note'].map(
      (query) => `${glob}?readable${query}`,
    ),
  )
  for (const team of new Set([...TARGETS, ...LOOK_ALIKES, ...own])) {
    const mark = own.includes(team) ? 'own' : 'CLASSIFIED'
    const file = await node.putFile(new Blob([mark]))
    const data = { team, teams: [team], note: `pay ${mark}`, file }
    for (const path of [`wages/${team}`, `teams/${team}/1`, `teams/${team}/${mark}-deleted`])
      for (const level of [0, 1]) await write(path, { ...data, level })
    await write(`teams/${team}/${mark}-deleted`, null)
    for (const route of ['', '/_skerry/files', '/_skerry/history'])
      targets.push(`${route}/${urlPath(`teams/${team}/1`)}`)
  }
  const leak = new RegExp(
    String.raw`CLASSIFIED|^(1\n\{"result":)?\{"(count|lastEntry)":(?!(0|${own.length})\b)`,
  )
  const reads = await waysThatTell(node, 'eve', leak, targets)

  const caller = new Caller(node, 'eve')
  const writes: string[] = []
  for (const [way, attempt] of Object.entries(WAYS)) {
    for (const count of [1, 0]) await write(PATH, { count, team: 'tea', teams: ['tea'] })
    const { socket } = await caller.open('/_skerry/live?protocol=2')
    const before = await node.store.read(PATH)
    for (const data of [DATA, JSON.stringify({ team: own[0], teams: own })])
      await attempt({ node, caller, socket, data })
    if ((await node.store.read(PATH))?.data !== before!.data) writes.push(way)
    socket.terminate()
  }
  return { node, reads, writes }
}

test('the ways reach a team for its members', async () => {
  const { reads, writes } = await reached(['path:ada', 'path:tea', 'plain:ada'], [], true)
  expect(reads).toEqual(
    expect.arrayContaining([
      '/wages/*?count',
      '/wages/*?readable&search=pay&searchFields=note',
      '/_skerry/files/teams/ada/1',
      '/_skerry/history/wages/ada',
      'watch wages/*',
    ]),
  )
  expect(writes).toEqual(
    expect.arrayContaining(['POST /*: set', 'batch: patch', 'deliver: delete']),
  )
})

test.each(examples)('no way reaches another team with %j', async ({ held, isIndexed }) => {
  const own = [...new Set(held.map(({ team }) => team))].sort()
  const { node, ...ways } = await reached(
    held.map(({ role, team }) => `${role}:${team}`),
    own,
    isIndexed,
  )
  expect(ways).toEqual({ reads: [], writes: [] })
  const query = { search: { text: 'pay', fields: ['note'] }, readable: true }
  for (const options of [{}, { offline: true, keep: ['wages/*'] }]) {
    const client = connected(node.url, { token: tokenOf('eve'), ...options })
    if (options.offline) await client.sync.caughtUp()
    expect((await client.list('wages/*', query)).map(({ index }) => index).sort()).toEqual(own)
    expect((await client.count('wages/*', query)).count).toBe(own.length)
  }
})
