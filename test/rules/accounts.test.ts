import { expect, test } from 'vitest'
import { operations } from '../../src/features/accounts/server/operator-routes.ts'
import { OPERATOR, ROLES, signUp, startApp, tokenFileWith } from '../features/accounts/scene.ts'

// Each route of `skerry account` needs all four permissions, has a limit, and refuses what it would ignore.

const USER = { user: 'ada@example.com' }
const BOB = { email: 'bob@example.com' }

/** For each route, a valid body and its own invalid ones. */
const ROUTES: Record<string, [valid: object, ...invalid: unknown[]]> = {
  list: [
    {},
    ...[
      [],
      null,
      { search: 1 },
      { search: 'x'.repeat(321) },
      { suspended: 'yes' },
      { heaviest: 1 },
    ],
    ...[{ page: 0 }, { page: 1.5 }, { page: '2' }, { limit: 0 }, { limit: 1001 }],
  ],
  show: [USER, {}],
  suspend: [USER, { reason: 'spam' }, { ...USER, reason: 1 }, { ...USER, reason: 'x'.repeat(501) }],
  resume: [USER, {}, { ...USER, reason: 'spam' }],
  delete: [USER, {}],
  'restore-team': [{ team: 'lost', owner: USER.user }, {}],
  import: [
    { users: [BOB] },
    {},
    { users: [null] },
    { users: [{ id: 'bob' }] },
    { users: [{ ...BOB, emailVerified: 'yes' }] },
    { users: [{ ...BOB, role: 'admin' }] },
    { users: [{ ...BOB, teams: ['north'] }] },
    { users: [{ ...BOB, teams: Array(1001).fill({ id: 'north' }) }] },
    { users: Array(101).fill(BOB) },
    { users: [BOB], dryRun: 'yes' },
  ],
}

test('each route is in the table', () => {
  expect(Object.keys(operations)).toEqual(
    Object.keys(ROUTES).map((name) => `POST /_skerry/accounts/${name}`),
  )
})

test.each(Object.entries(ROUTES))('%s', async (route, [body, ...invalid]) => {
  const verbs = ['admin', 'read', 'write', 'delete']
  const lacking = verbs.map((verb) => ({
    name: `without-${verb}`,
    token: `a-long-token-that-does-not-have-${verb}`,
    roles: [`without-${verb}`],
  }))
  const roles: Record<string, object> = { ...ROLES }
  for (const verb of verbs)
    roles[`without-${verb}`] = [{ verbs: verbs.filter((each) => each !== verb), paths: ['**'] }]
  const tokens = [...lacking, { name: 'operator', token: OPERATOR, roles: ['admin'] }]
  const app = await startApp({}, { tokenFile: tokenFileWith({ roles, tokens }) })
  const ada = await signUp(app, 'ada')
  const statusOf = async (token: string, sent: unknown, query = '') => {
    const init = { headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(sent) }
    const url = `${app.url}/_skerry/accounts/${route}${query}`
    return (await fetch(url, { method: 'POST', ...init })).status
  }
  expect(await statusOf('unknown', body)).toBe(401)
  for (const { token } of [ada, ...lacking]) expect(await statusOf(token, body)).toBe(403)
  for (const bad of [{ ...body, force: true }, { user: 1 }, { team: 'lost' }, ...invalid])
    expect(await statusOf(OPERATOR, bad), JSON.stringify(bad)).toBe(400)
  expect(await statusOf(OPERATOR, body, '?dryRun')).toBe(400)
  const limit = route === 'import' ? 1024 * 1024 : 8192
  expect(await statusOf(OPERATOR, { user: 'x'.repeat(limit) })).toBe(413)
  expect(await ada.write()).toBe(200)
  expect(await statusOf(OPERATOR, body)).toBe(200)
})
