import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { RedisRegistry } from '../../../src/cluster/redis/registry.ts'
import { LONG_LEASE_MS } from '../../cluster/leases.ts'
import { until, whyNoRedis } from '../../redis-server.ts'
import { runningNode } from '../../server/running.ts'
import { RedisKind } from './kinds.ts'

beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})

async function master() {
  const kind = new RedisKind()
  onTestFinished(() => kind.stop())
  const { url, port } = await kind.start()
  const admin = kind.admin(port)
  const addReplica = async () => {
    await kind.start('--replicaof', '127.0.0.1', `${port}`)
    await until(async () => (await admin.info('replication')).includes('state=online'))
  }
  return { url, admin, addReplica }
}

/** Returns `store` or `registry` for each warning of a failover. */
const usesIn = (calls: unknown[][]) =>
  calls.flatMap((call) => /Redis of the (\w+) .*min-replicas-to-write/.exec(call.join())?.[1] ?? [])

test('store and registry warn at their start, also without a logger', async () => {
  const { url, addReplica } = await master()
  await addReplica()
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const options = { registry: url, slots: 8, leaseMs: LONG_LEASE_MS }
  await (await runningNode({ memory: false, redis: url, cluster: options })).joined()
  const cluster = createCluster(options)
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  expect(usesIn(warn.mock.calls)).toEqual(['store', 'registry', 'registry'])
})

test('a running node logs the warning once Redis gets a replica', async () => {
  const { url, addReplica } = await master()
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const cluster = { registry: url, slots: 8 }
  await (await runningNode({ memory: false, redis: url, cluster, logger })).joined()
  const uses = () => usesIn(logger.warn.mock.calls).sort()
  expect(uses()).toEqual([])
  await addReplica()
  await until(() => uses().length > 1)
  expect(uses()).toEqual(['registry', 'store'])
})

test('Redis is safe only with both settings, and each lapse warns once', async () => {
  const { url, admin, addReplica } = await master()
  await addReplica()
  const warn = vi.fn()
  const registry = new RedisRegistry({ url }, 'skerry', 'test', warn)
  onTestFinished(() => registry.close())
  await registry.open(8)
  const warningsWith = async (replicas: number, lag: number) => {
    await admin.config('SET', 'min-replicas-to-write', replicas, 'min-replicas-max-lag', lag)
    await registry.head()
    return warn.mock.calls.length
  }
  expect(await warningsWith(1, 600)).toBe(0)
  expect(await warningsWith(1, 0)).toBe(1)
  expect(await warningsWith(0, 0)).toBe(1)
  expect(await warningsWith(1, 600)).toBe(1)
  expect(await warningsWith(0, 600)).toBe(2)
})
