import { expect, onTestFinished, test } from 'vitest'
import { redisStore } from '../../../src/redis.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { LONG_LEASE_MS } from '../../cluster/leases.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { started } from '../postgres/nodes.ts'

test('a server of a Redis store shows the devices and last writes of another', async (context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  const start = () => started({ store: redisStore(redis.url, { leaseMs: LONG_LEASE_MS }) })
  const [first, second] = [await start(), await start()]
  const get = async (url: string) => (await fetch(url)).json()
  const client = await tablet({ appVersion: '2.1' }).visit(second)
  for (const [n, path] of ['a', 'b', 'b', 'b'].entries()) await client.set(path, n)
  await expect
    .poll(() => get(`${first.url}/?api=overview`))
    .toMatchObject({ writes: [{ path: 'b', text: '3' }, { path: 'a' }] })
  await second.close()
  expect(await get(`${first.url}/_skerry/devices`)).toMatchObject({
    devices: [{ appVersion: '2.1', connected: false }],
  })
})
