import { fastify } from 'fastify'
import { expect, test } from 'vitest'
import { skerryError } from '../../../src/core/errors.ts'
import {
  assertMay,
  authenticate,
  EVERYONE,
  mayConditionally,
  staticAccess,
  VERBS,
} from '../../../src/server/access/access.ts'
import { redactedCommitment, writerIn } from '../../../src/server/access/policy.ts'
import { allowedRange } from '../../../src/server/access/readable.ts'
import {
  redactedBatchError,
  redactedError,
  redactedStatus,
} from '../../../src/server/access/redaction.ts'
import { isSamePermission } from '../../../src/server/tokens/conditional.ts'
import { Holder, type Permission } from '../../../src/server/tokens/permissions.ts'
import { outcomeOf } from '../../state/scene.ts'

const ada = (...permissions: Permission[]) => new Holder('ada', permissions, { subject: 'ada' })
const anonymous = (...permissions: Permission[]) => new Holder('', permissions, { anonymous: true })
const NOTES: Permission = { verbs: ['read'], paths: ['notes/*'] }
const OWN: Permission = {
  verbs: ['read', 'delete'],
  paths: ['visits/*'],
  where: { carer: '{sub}' },
}

test('a visitor of a static node can neither administer nor monitor it', async () => {
  const visitor = await staticAccess.principalOf({ headers: {} })
  expect(VERBS.filter((verb) => !visitor.may(verb, '**')).sort()).toEqual([
    'admin',
    'history',
    'monitor',
  ])
})

test('a missing permission is a 401 without a token, and a 403 with one', async () => {
  expect(await outcomeOf(() => assertMay(anonymous(), 'read', 'a'))).toBe('UNAUTHENTICATED')
  expect(await outcomeOf(() => assertMay(ada(), 'read', 'a'))).toBe('FORBIDDEN')
})

test.each([
  ['read', 'visits/*', true],
  ['delete', 'visits/1', true],
  ['delete', 'visits/*', false],
  ['write', 'visits/1', false],
  ['read', '*/1', false],
] as const)('a row-level permission covers %s on %s: %s', (verb, pattern, isCovered) => {
  expect(mayConditionally(ada(OWN), verb, pattern)).toBe(isCovered)
})

test('row-level permissions differ by their paths, conditions and fields', () => {
  const built = (change: Partial<Permission>) =>
    ada({ ...OWN, verbs: ['write'], ...change }).conditions('write', '**')[0]!
  const changes = [{}, { paths: ['visits/1'] }, { where: { carer: 'bob' } }, { fields: ['a'] }]
  expect(changes.map((change) => isSamePermission(built({}), built(change)))).toEqual([
    true,
    false,
    false,
    false,
  ])
})

test("a user's name can't cancel another condition of a permission", () => {
  const where = { 'team.{sub}': true, '"team"."ada"': false }
  expect(() => ada({ ...OWN, where })).toThrow('two conditions')
})

test('only the option readable narrows a list instead of refusing it', async () => {
  const readable = { readable: true }
  for (const reader of [ada(NOTES), anonymous(NOTES)])
    expect(allowedRange(reader, '*/*', readable)).toEqual({ ...readable, within: ['notes/*'] })
  expect(allowedRange(ada(), '*/*', readable)).toEqual({ ...readable, within: [] })
  expect(await outcomeOf(() => allowedRange(ada(NOTES), '*/*', {}))).toBe('FORBIDDEN')
  expect(await outcomeOf(() => allowedRange(anonymous(), '*/*', readable))).toBe('UNAUTHENTICATED')
})

test('only open routes skip authentication, and their caller has no permissions', async () => {
  const app = fastify()
  const principalOf = () =>
    Promise.reject(Object.assign(new Error('no token'), { statusCode: 401 }))
  authenticate(app, { principalOf })
  const routes = {
    '/a': { open: true },
    '/b/:id': { open: true },
    '/c': { access: 'nothing' },
    '/a/closed': {},
  } as const
  for (const [url, config] of Object.entries(routes))
    app.get(url, { config }, async ({ principal }) => principal.may('read', 'a'))
  for (const url of ['/a?x', '/b/1', '/c']) expect((await app.inject(url)).body, url).toBe('false')
  for (const url of ['/a/closed', '/%61']) expect((await app.inject(url)).statusCode, url).toBe(401)
})

test('the nodes that have committed a write are listed only for monitors', () => {
  const commitment = { committed: ['office'], missing: ['shop'] }
  expect(redactedCommitment(ada({ verbs: ['monitor'] }), commitment)).toEqual(commitment)
  expect(redactedCommitment(ada(NOTES), commitment)).toEqual({
    committed: ['a node'],
    missing: ['a node'],
  })
})

test('a write has no author on a node without authentication', () => {
  expect(writerIn({ principal: EVERYONE })).toBeUndefined()
})

test('the status hides unreadable paths, also in the text of findings, and keeps the rest', () => {
  const finding = (path: string) => ({ kind: 'withheld', text: `about ${path}`, paths: [path] })
  const status = {
    report: { id: 'shop', madeMs: 1, findings: [finding('notes/1'), finding('wages/bob')] },
    refused: { path: 'wages/bob', count: 2, why: undefined },
    link: { reason: 'closed' },
  }
  const shown = redactedStatus(status, ada(NOTES))
  expect(JSON.stringify(shown)).not.toContain('wages')
  expect([shown.report.id, shown.report.findings[0]]).toEqual(['shop', finding('notes/1')])
  expect([shown.refused, shown.link]).toEqual([{ path: '(hidden)', count: 2 }, status.link])
})

test('an error that reveals nothing of a hidden entry is passed on', () => {
  const error = skerryError('NOT_FOUND', 'a')
  expect(redactedError(ada(), { op: 'set', path: 'a' }, error)).toBe(error)
  expect(redactedBatchError(ada(), [], error)).toBe(error)
})
