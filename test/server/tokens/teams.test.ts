import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Holder } from '../../../src/server/tokens/permissions.ts'
import { listTeamWarnings } from '../../../src/server/tokens/pitfalls.ts'
import { roleOf, type Roles, teamFault } from '../../../src/server/tokens/teams.ts'
import { checkTokenFile } from '../../../src/server/tokens/token-file.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'

const read = (path: string, more = {}) => ({ verbs: ['read'] as const, paths: [path], ...more })
const where = (conditions: object) => read('tasks/*', { where: conditions })
const editorOf = (team: string) => [
  read(`teams/${team}/{sub}/**`),
  where({ team, a: { eq: team }, b: { in: ['all', team] }, c: { ne: '{sub}' } }),
  where({ $or: [{ d: { has: team } }, { e: { hasAny: [team] } }] }),
  read('news/*'),
]
const roles: Roles = {
  editor: editorOf('{team}'),
  tenant: [read('{team}/**')],
  auditor: [read('**')],
  'shop:clerk': [read('sales/*')],
}
const token = '0123456789abcdef'
const holding = (...held: string[]) => ({ roles, tokens: [{ name: 'ada', token, roles: held }] })

test.each(['red', 'a:b', '$&', '","x":"', '\\u002a', '%2A', '＊', '__proto__', 'x'.repeat(128)])(
  'the team %s is substituted literally',
  (team) => expect(roleOf(roles, `editor:${team}`)).toEqual(editorOf(team)),
)

test('a team that is accepted gives valid permissions, which cover no other team', async () => {
  const unit = fc.constantFrom(...'aA*/{}.%:"\\ ＊／\u0301\n'.split(''), '{sub}', '{team}', '%2F')
  const name = fc.string({ unit, maxLength: 3 })
  const property = fc.property(name, name, (own, other) => {
    fc.pre(teamFault(roles['editor']!, own) === undefined)
    const holder = new Holder('ada', roleOf(roles, `editor:${own}`), { subject: 'ada' })
    for (const team of [own, other, 'ada', own.normalize('NFKC'), own.trim(), own.toLowerCase()])
      expect(holder.may('read', `teams/${team}/ada/1`)).toBe(team === own)
  })
  await fc.assert(property, { seed: firstSeed(), numRuns: runCount(300, { soak: 20_000 }) })
})

test.each([
  ...['', '*', '**', 're*', 'a/b', '..', '{sub}', '{team}', 'a\n', '\ud800', 'x'.repeat(129)].map(
    (team) => [`editor:${team}`, 'a team is one path segment'],
  ),
  ['editor', 'needs a team'],
  ['editor:red,editor:blue', 'each role separately'],
  ['editor:red, auditor', 'each role separately'],
  ['auditor:red', 'a team would not limit it'],
  ['tenant:_skerry', '_skerry/**'],
  ['constructor:red', 'use one of editor:TEAM, tenant:TEAM, auditor, shop:clerk'],
])('the role %j is refused', (role, why) => {
  expect(() => checkTokenFile(holding(role))).toThrow(why)
})

test('a team may have a comma in its name', () => {
  expect(() => checkTokenFile(holding('editor:Nets, Ltd'))).not.toThrow()
})

test.each([
  read('teams/t-{team}/**'),
  read('tasks/*', { verbs: ['write'], fields: ['notes.{team}'] }),
  where({ 'teams.{team}': true }),
  where({ team: 't-{team}' }),
  where({ team: { notIn: ['{team}'] } }),
  where({ $or: [{ eq: { ne: '{team}' } }] }),
  ...['ne', 'gte', 'startsWith', 'contains'].map((op) => where({ team: { [op]: '{team}' } })),
])('{team} is refused in %j', (permission) => {
  expect(() => checkTokenFile({ roles: { odd: [permission] } })).toThrow('whole path segment')
})

test.each<[string, object]>([
  ['works only in a role', { roles, anonymous: roles['editor'] }],
  ['works only in a role', { tokens: [{ name: 'ada', token, rights: roles['editor'] }] }],
  ['reach beyond a team', { roles: { lead: [read('a/{team}'), { verbs: ['admin'] }] } }],
  ['reach beyond a team', { roles: { lead: [read('a/{team}'), { verbs: ['monitor'] }] } }],
  ['no colon', { roles: { 'a:b': roles['editor'] } }],
  ["also means the role 'editor'", { roles: { ...roles, 'editor:red': [] } }],
  [
    'more than 1000',
    { roles: Object.fromEntries(Array.from({ length: 1001 }, (_, n) => [n, []])) },
  ],
])('a file is refused with "%s"', (why, file) => {
  expect(() => checkTokenFile(file)).toThrow(why)
})

test('a plain role may have a colon in its name', () => {
  const tokens = new Tokens(checkTokenFile(holding('shop:clerk')))
  expect(tokens.principalOf(token)!.paths!('read')).toEqual(['sales/*'])
})

test('a token is withdrawn if only the name of its role changes', () => {
  const file = (role: string) => ({ ...holding(role), roles: { a: [], b: [] } })
  const first = new Tokens(file('a'))
  const second = new Tokens(file('a'), first)
  expect(first.principalOf(token)!.isWithdrawn!()).toBe(false)
  expect(new Tokens(file('b'), second).principalOf(token)!.roles).toEqual(['b'])
  expect(first.principalOf(token)!.isWithdrawn!()).toBe(true)
})

test('a team role whose paths begin with the team causes a warning', () => {
  expect(listTeamWarnings({ roles })).toEqual([
    expect.stringContaining("'tenant' opens any top-level path"),
  ])
})
