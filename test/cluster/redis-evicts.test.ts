import { expect, onTestFinished, test } from 'vitest'
import { createCluster } from '../../src/cluster.ts'
import { runningNode } from '../server/running.ts'
import { RedisServer, whyNoRedis } from '../support/redis-server.ts'

test('neither a node nor a cluster starts on a Redis that may evict the registry', async ({
  skip,
}) => {
  const why = whyNoRedis()
  if (why) skip(why)
  const redis = await RedisServer.start('--maxmemory-policy', 'allkeys-lru')
  onTestFinished(() => redis.stop())
  const refusal = { code: 'SKERRY_REGISTRY_EVICTS' }
  await expect(runningNode({ cluster: { registry: redis.url } })).rejects.toMatchObject(refusal)
  const cluster = createCluster({ registry: redis.url })
  onTestFinished(() => cluster.destroy())
  await expect(cluster.start()).rejects.toMatchObject(refusal)
})
