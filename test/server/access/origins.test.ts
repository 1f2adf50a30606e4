import { fastify } from 'fastify'
import { expect, test } from 'vitest'
import { isLocalHost } from '../../../src/server/access/host.ts'
import { OriginPolicy } from '../../../src/server/access/origin.ts'

const [ALLOWED, FOREIGN] = ['https://app.example', 'https://other.example']
const ASKING = { 'access-control-request-method': 'PUT' }

test.each([
  ['GET', FOREIGN, {}, 200],
  ['HEAD', FOREIGN, {}, 200],
  ['POST', FOREIGN, {}, 403],
  ['DELETE', FOREIGN, {}, 403],
  ['OPTIONS', FOREIGN, ASKING, 403],
  ['POST', ALLOWED, {}, 200],
  ['OPTIONS', ALLOWED, {}, 200],
  ['OPTIONS', ALLOWED, ASKING, 204],
  ['OPTIONS', ALLOWED, { ...ASKING, 'access-control-request-headers': 'if-match' }, 204],
] as const)('%s from %s with %j gets %i', async (...[method, origin, more, status]) => {
  const policy = new OriginPolicy([ALLOWED])
  const app = fastify().all('/', async (request, reply) =>
    policy.guard(request, reply) ? reply : '',
  )
  const sent: Record<string, string> = { origin, ...more }
  const { statusCode, headers } = await app.inject({ method, url: '/', headers: sent })
  expect(statusCode).toBe(status)
  expect(headers['access-control-allow-origin']).toBe(origin === ALLOWED ? origin : undefined)
  expect(headers['access-control-allow-headers']).toBe(sent['access-control-request-headers'])
})

test('only loopback names and addresses count as this machine', () => {
  const local = ['localhost:80', 'app.localhost', '127.0.0.1:80', '::1', '[::1]:80']
  const remote = ['localhost.example', '127.0.0.1.example', '192.0.2.1', '[2001:db8::1]']
  expect([...local, ...remote].filter(isLocalHost)).toEqual(local)
})
