import { expect, onTestFinished, test } from 'vitest'
import { redisStore } from '../../../src/redis.ts'
import { loggedAt, REPORT, withPendingConflict } from '../../client/offline/conflict-scene.ts'
import { LONG_LEASE_MS } from '../../cluster/leases.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { started } from '../postgres/nodes.ts'

test("a device's conflict at the second server of a Redis store reaches the dashboard of the first", async (context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
  const redis = await RedisServer.start()
  onTestFinished(() => redis.stop())
  const start = () => started({ store: redisStore(redis.url, { leaseMs: LONG_LEASE_MS }) })
  const [first, second] = [await start(), await start()]
  const device = await withPendingConflict(second)
  expect((await device.visit(second)).sync.state.conflicts).toEqual([REPORT])
  await expect.poll(() => loggedAt(first)).toEqual(['{"note":"By Ada"}'])
})
