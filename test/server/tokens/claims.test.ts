import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, test } from 'vitest'
import { silent } from '../../../src/server/log.ts'
import {
  claimedGrant,
  type ClaimMapping,
  dormantConditions,
} from '../../../src/server/tokens/claims.ts'
import type { ClaimCondition, ClaimRule, TokenFile } from '../../../src/server/tokens/schema.ts'
import type { Roles } from '../../../src/server/tokens/teams.ts'
import { checkTokenFile } from '../../../src/server/tokens/token-file.ts'
import { officeWith, statusWith } from '../../features/users/fleet.ts'
import { Caller } from '../../rules/caller.ts'
import { directory } from '../directory.ts'

const roles: Roles = {
  editor: [{ verbs: ['read', 'write'], paths: ['teams/{team}/**'] }],
  auditor: [{ verbs: ['read'] }],
}
const rules: ClaimRule[] = [
  { role: 'auditor', when: { 'realm_access.roles': 'auditor' } },
  { role: 'auditor', when: { 'resource_access."board.app".roles': 'auditor' } },
  { role: 'editor', when: { groups: '/teams/{team}/editors' } },
  { role: 'editor', when: { organization: '{team}' } },
  { role: 'editor', when: { org_id: '{team}', 'https://board.example/roles': 'Editor' } },
  { role: 'editor:blue', when: { roles: 'Task.Write' } },
  { role: 'editor', when: { 'o.id': '{team}', 'o.rol': 'admin' } },
]
type Claims = Record<string, unknown>
const rolesOf = (claims: Claims, given = rules) =>
  claimedGrant(claims, () => ({ roles, rules: given })).roles

test.each<[Claims, string]>([
  [{ realm_access: { roles: ['offline_access', 'auditor'] } }, 'auditor'],
  [{ resource_access: { 'board.app': { roles: ['auditor'] } } }, 'auditor'],
  [{ groups: ['/teams/b/editors', '/teams/a/editors'], organization: ['a'] }, 'editor:a,editor:b'],
  [{ organization: { a: { id: '1' }, b: false, c: null } }, 'editor:a'],
  [{ org_id: 'org_1', 'https://board.example/roles': ['Editor'] }, 'editor:org_1'],
  [{ roles: ['Task.Write'] }, 'editor:blue'],
  [{ o: { id: 'org_1', rol: 'admin' } }, 'editor:org_1'],
  [{ o: { id: 'org_1', rol: 'member' } }, ''],
  [{ o: { rol: 'admin' } }, ''],
  [{ 'realm_access.roles': [], realm_access: { roles: ['auditor'] } }, ''],
  [{ roles: ['auditor', 'editor:red', 'task.write', 'Task.Write.All'] }, ''],
  [
    {
      groups: ['/teams/editors', '/x/teams/a/editors', '/teams/a/editors/x', '/teams/a/b/editors'],
    },
    '',
  ],
  [{ groups: ['/teams/a/viewers', '/clubs/a/editors'] }, ''],
  [{ organization: ['*', '**', '{sub}', '', 7, ['a'], { ne: 'a' }, 'b'] }, 'editor:b'],
  [{ _claim_names: { address: 'src1' } }, ''],
])('the claims %j give the roles "%s"', (claims, expected) => {
  expect(rolesOf(claims)!.join()).toBe(expected)
})

test.each<[string, ClaimCondition, unknown, unknown[]]>([
  ['true', true, true, [false, 'true', 1, undefined]],
  ['false', false, false, [true, 0, null, undefined]],
  ['42', 42, [7, 42], ['42', 420]],
  ['a:read', { word: 'a:read' }, 'openid a:read', ['a:reader openid', ['not a:read']]],
  ['{team}', { number: '{team}' }, 42, ['42', 4.2, 2 ** 53, true]],
])('"%s" stays dormant and is explained, while %j matches', (quoted, form, claim, others) => {
  const role = quoted === '{team}' ? 'editor' : 'editor:42'
  const [dormant, explicit] = [[{ role, when: { a: quoted } }], [{ role, when: { a: form } }]]
  checkTokenFile({ roles, claims: explicit })
  expect(rolesOf({ a: claim }, dormant)).toEqual([])
  expect(dormantConditions({ a: claim }, { roles, rules: dormant }).join()).toContain(
    `write ${JSON.stringify(form)} in`,
  )
  expect(dormantConditions({ a: quoted }, { roles, rules: dormant })).toEqual([])
  expect(rolesOf({ a: claim }, explicit)).toEqual(['editor:42'])
  for (const a of others) expect(rolesOf({ a }, explicit)).toEqual([])
})

test('a rule without conditions matches each token, and needs no groups', () => {
  expect(rolesOf({ hasgroups: true }, [{ role: 'auditor', when: {} }])).toEqual(['auditor'])
})

test('a token is refused if some of its roles would be missing', () => {
  for (const claims of [
    { hasgroups: true },
    { _claim_names: { groups: 'src1' } },
    { _claim_names: { o: 'src1' } },
    { _claim_names: { 'realm_access.roles': 'src1' } },
  ])
    expect(() => rolesOf(claims)).toThrow('left out its claim')
  const organization = Array.from({ length: 257 }, (_, n) => `t${n}`)
  expect(() => rolesOf({ organization })).toThrow('257 roles')
  expect(rolesOf({ organization: organization.slice(1) })).toHaveLength(256)
})

test.each<[string, object | undefined, string]>([
  ['editor', {}, 'exactly one {team}'],
  ['editor', { a: '{team}', b: '{team}' }, 'exactly one {team}'],
  ['editor', { a: '{team}-{team}' }, 'exactly one {team}'],
  ['editor:red', { a: '{team}' }, 'would not limit'],
  ['auditor', { a: '{team}' }, 'would not limit'],
  ['auditor', { a: '{Team}' }, 'the only placeholder'],
  ['editor', { 'a.{team}': 'x' }, 'the only placeholder'],
  ['editor:*', {}, 'one path segment'],
  ['nobody', {}, 'there is no role'],
  ['auditor', { a: ['x'] }, 'must be a string'],
  ['auditor', { a: {} }, 'is empty'],
  ['auditor', { a: { word: 'x y' } }, 'one word'],
  ['auditor', { a: 2 ** 53 }, 'must be whole'],
  ['auditor', { a: { number: '{team}' } }, 'would not limit'],
  ['auditor', undefined, "lacks 'when'"],
])('a rule for %s with %j is refused', (role, when, why) => {
  expect(() => checkTokenFile({ roles, claims: [{ role, when }] })).toThrow(why)
})

test.each<[string, boolean, ClaimMapping | undefined]>([
  ['drops another rule', false, { roles, rules: rules.slice(1) }],
  ['drops all rules', true, undefined],
  ['adds a role', true, { roles, rules: [...rules, { role: 'auditor', when: {} }] }],
  [
    'needs an omitted claim',
    true,
    { roles, rules: [...rules, { role: 'auditor', when: { a: 'x' } }] },
  ],
  [
    'changes the role',
    true,
    { roles: { ...roles, editor: [{ verbs: ['read'], paths: ['a/{team}'] }] }, rules },
  ],
])('after a reload that %s, isWithdrawn is %s', (_, expected, next) => {
  let mapping: ClaimMapping | undefined = { roles, rules }
  const { isWithdrawn } = claimedGrant(
    { organization: 'a', _claim_names: { a: 'src1' } },
    () => mapping,
  )
  mapping = next
  expect([isWithdrawn(), isWithdrawn()]).toEqual([expected, expected])
})

test.each<[string, Partial<TokenFile>]>([
  ['their removal', { claims: [] }],
  ['a narrower role', { roles: { ...roles, editor: [{ verbs: ['read'], paths: ['a/{team}'] }] } }],
])('rules add to the claim skerry, and %s ends open sockets and cached tokens', async (_, edit) => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const jwt = { jwks: `${await directory()}/jwks.json`, issuer: 'issuer', audience: 'board' }
  await writeFile(jwt.jwks, JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const sign = (claims: Claims) =>
    new SignJWT({ sub: 'ada', iss: jwt.issuer, aud: jwt.audience, ...claims })
      .setProtectedHeader({ alg: 'ES256' })
      .setExpirationTime('1h')
      .sign(privateKey)
  const warnings: string[] = []
  const logger = { ...silent, warn: (_: object, message: string) => void warnings.push(message) }
  const { office, change } = await officeWith(
    { roles, claims: rules, anonymous: [] },
    { jwt, logger },
  )
  const token = await sign({
    organization: ['red'],
    skerry: [{ verbs: ['read'], paths: ['news/*'] }],
  })
  const statuses = () =>
    Promise.all(
      ['news/*', 'teams/red/*', 'teams/blue/*'].map((path) => statusWith(office, token, path)),
    )
  expect(await statuses()).toEqual([200, 200, 403])
  expect(await statusWith(office, await sign({ hasgroups: true }))).toBe(401)
  const groups = Array.from({ length: 256 }, (_, n) => `/teams/${`${n}`.padStart(36, '0')}/editors`)
  expect(await statusWith(office, await sign({ groups }), `teams/${'0'.repeat(36)}/*`)).toBe(200)
  expect(warnings.join()).not.toContain('no rule')
  expect(await statusWith(office, await sign({ organization: 7 }))).toBe(403)
  expect(warnings.join()).toMatch(/no rule in 'claims'.*\/claims\/3/)
  const { socket, first } = await new Caller(office, 'ada', token).open('/_skerry/live?protocol=2')
  expect(first).toContain('"roles":["editor:red"]')
  await Promise.all([once(socket, 'close'), change(edit)])
  expect(await statuses()).toEqual([200, 403, 403])
})
