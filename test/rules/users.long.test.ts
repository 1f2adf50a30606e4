import { expect, test } from 'vitest'
import { OPERATIONS } from '../../src/core/protocol/requests.ts'
import type { Server } from '../../src/index.ts'
import {
  bearer,
  linkToken,
  officeWith,
  account,
  shopOf,
  signedIn,
  tokenOf,
} from '../features/users/fleet.ts'
import { Caller } from './caller.ts'

// On each route, socket and message, the token of a user counts like a token of the file with the same permissions at
// its own node, and like an unknown one anywhere else. test/server/tokens/matrix.test.ts says what those may do.

const SOCKETS = ['/', '/sales/*', '/wages/*', '/_skerry/live?protocol=2', '/pivot/status']
const PATHS = ['sales/1', 'wages/1']
const FEATURES = { cluster: {}, events: {}, keys: ['sales/*'], history: { '**': 1 } }

/** An office, and a shop at which `ada` and the token `twin` have one role. */
async function fleetWith(role: string) {
  const ada = await account('ada', 'north/*', role)
  const twin = { name: 'twin', token: tokenOf('twin'), at: ['north/*'], roles: [role] }
  const { office, change } = await officeWith({
    people: [ada],
    tokens: [linkToken('depot', 'north/depot'), twin],
  })
  const { shop } = await shopOf(office, 'depot', FEATURES)
  return { office, shop, change, ada, token: await signedIn(shop, 'ada') }
}

/** For each way in, the status with which the token is refused, or `in`. */
async function verdicts(node: Server, token: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for (const route of node.routes.keys) {
    const [method = '', url = ''] = route.split(' ')
    for (const target of new Set(
      PATHS.map((path) => url.replace('*', path).replace(/:\w+/, 'a')),
    )) {
      const end = new AbortController()
      const { status } = await fetch(node.url + target, {
        ...{ method, signal: end.signal, headers: bearer(token) },
        ...(method !== 'GET' && { body: '[]' }),
      })
      // Some answers have no end of their own.
      end.abort()
      found[`${method} ${target}`] = status === 401 || status === 403 ? `${status}` : 'in'
    }
  }
  const caller = new Caller(node, 'ada', token)
  const refusalIn = (text: string) => /(?:response: |"status":)(40[13])/.exec(text)?.[1] ?? 'in'
  for (const target of SOCKETS)
    found[`socket ${target}`] = refusalIn((await caller.open(target)).first)
  if (found['socket /_skerry/live?protocol=2'] !== 'in') return found
  // Nothing answers an unwatch.
  for (const op of OPERATIONS.filter((each) => each !== 'unwatch'))
    for (const path of PATHS) found[`${op} ${path}`] = refusalIn(await caller.tell(op, path, '{}'))
  return found
}

test.each([
  ['cashier', { 'POST /sales/1': 'in', 'get wages/1': '403', 'GET /_skerry/status': '403' }],
  ['operator', { 'POST /wages/1': 'in', 'GET /_skerry/backup': 'in' }],
])('a user with the role %s is let in wherever a token with that role is', async (role, some) => {
  const { shop, token } = await fleetWith(role)
  const found = await verdicts(shop, token)
  expect(found).toMatchObject(some)
  expect(found).toEqual(await verdicts(shop, tokenOf('twin')))
})

test("a user's token opens nothing at another node, and nothing after the removal", async () => {
  const { office, shop, change, token } = await fleetWith('operator')
  expect(await verdicts(office, token)).toEqual(await verdicts(office, tokenOf('unknown')))
  expect(await verdicts(shop, token)).toMatchObject({
    'GET /sales/1': 'in',
    'POST /_skerry/refresh': 'in',
  })
  await change({ people: [] })
  await expect.poll(() => shop.status().people?.count).toBe(0)
  const found = await verdicts(shop, token)
  expect(found).toMatchObject({
    'GET /sales/1': '401',
    'POST /_skerry/refresh': '401',
    'socket /_skerry/live?protocol=2': '401',
  })
  expect(found).toEqual(await verdicts(shop, tokenOf('unknown')))
})

test('no route shows the hash of a password, not even to an operator', async () => {
  const { shop, ada, token } = await fleetWith('operator')
  const caller = new Caller(shop, 'ada', token)
  const pages = /is one of ([\w, -]+)/.exec(await caller.ask('GET', '/?api'))![1]!.split(', ')
  const routes = [...shop.routes.keys]
    .filter((route) => route.startsWith('GET ') && !/\/(cluster|events)/.test(route))
    .map((route) => route.slice('GET '.length).replace('*', '*/*'))
  for (const target of [...routes, ...pages.map((page) => `/?api=${page}`)])
    expect.soft(await caller.ask('GET', target), target).not.toContain(ada.password.slice(-43))
})
