import { describe, expect, onTestFinished, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { redisStore } from '../../../src/redis.ts'
import { RedisServer, whyNoRedis } from '../../redis-server.ts'
import { Client } from '../../server/client.ts'
import { runningNode } from '../../server/running.ts'
import { leaseMs, newName, timeoutMs, withPostgres } from '../postgres/scene.ts'
import {
  admitted,
  bearer,
  followerOf,
  linkToken,
  officeWith,
  person,
  signedIn,
  statusWith,
  tokenFileWith,
} from './fleet.ts'

/** Two servers of one shop: both let people in and out, whichever has the link. */
async function expectServersToAgree(
  store: () => NonNullable<ServerOptions['store']>,
): Promise<void> {
  const [ada, bob] = [await person('ada', 'north/*'), await person('bob', 'north/*')]
  const { office, change } = await officeWith({
    people: [ada, bob],
    tokens: [linkToken('depot', 'north/depot')],
  })
  const { options } = await followerOf(office, 'depot')
  const start = (more: ServerOptions = {}) =>
    runningNode({ ...options, memory: false, store: store(), ...more })
  const first = await start()
  await expect.poll(() => first.status().leads).toBe(true)
  const own = await tokenFileWith({ people: [await person('local')] })
  const second = await start({ tokenFile: own.path })
  await expect.poll(() => second.status().people).toMatchObject({ count: 3, fileDiffers: true })
  await expect.poll(() => first.status().people?.count).toBe(2)
  const [token, bobs] = [await signedIn(first, 'ada'), await signedIn(second, 'bob')]
  expect([await statusWith(second, token), await statusWith(first, bobs)]).toEqual([200, 200])
  const watching = await Client.open(second.url, 'sales/*', bearer(token))
  await change({ people: [bob] })
  expect(await watching.closed).toBe(1008)
  await first.close()
  await change({ people: [ada] })
  await expect.poll(() => statusWith(second, bobs)).toBe(401)
  expect(await admitted(second, ['ada', 'bob'])).toEqual(['ada'])
}

describe('on PostgreSQL', () => {
  const database = withPostgres()
  test('the servers of a store share people and sign-ins, also after a takeover', async () => {
    const name = newName()
    await expectServersToAgree(() => postgresStore(database.url, { name, leaseMs, timeoutMs }))
  })
})

test('on Redis, the servers of a store share people and sign-ins, also after a takeover', async (context) => {
  const why = whyNoRedis()
  if (why !== undefined) context.skip(why)
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  await expectServersToAgree(() => redisStore(redis.url, { leaseMs: 10_000 }))
})
