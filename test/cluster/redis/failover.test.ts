import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { RedisRegistry } from '../../../src/cluster/redis/registry.ts'
import { slotOf } from '../../../src/cluster/ring/slots.ts'
import type { Job } from '../../../src/cluster/work/jobs.ts'
import { LONG_LEASE_MS } from '../leases.ts'
import { until, whyNoRedis } from '../../support/redis-server.ts'
import { runningNode } from '../../server/running.ts'
import { RedisKind } from './kinds.ts'

beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})

async function master() {
  const kind = new RedisKind()
  onTestFinished(() => kind.stop())
  const server = await kind.start()
  const { url, port } = server
  const admin = kind.admin(port)
  const addReplica = async () => {
    await kind.start('--replicaof', '127.0.0.1', `${port}`)
    await until(async () => (await admin.info('replication')).includes('state=online'))
  }
  // A registry tells both a restart and a failover by the new run id.
  const restart = () => server.kill().then(() => server.start())
  return { url, admin, addReplica, restart }
}

const countWarnings = (calls: unknown[][]) =>
  calls.filter((call) => /Redis of the registry .*min-replicas-to-write/.test(call.join())).length

test('a node and a cluster warn at their start, also without a logger', async () => {
  const { url, addReplica } = await master()
  await addReplica()
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const options = { registry: url, slots: 8, leaseMs: LONG_LEASE_MS }
  await (await runningNode({ cluster: options })).joined()
  const cluster = createCluster(options)
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  expect(countWarnings(warn.mock.calls)).toBe(2)
  for (const [, kind] of warn.mock.calls) expect(kind).toEqual({ code: 'SKERRY_WARNING' })
})

test('a running node logs the warning once Redis gets a replica', async () => {
  const { url, addReplica } = await master()
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const cluster = { registry: url, slots: 8 }
  await (await runningNode({ cluster, logger })).joined()
  const warnings = () => countWarnings(logger.warn.mock.calls)
  expect(warnings()).toBe(0)
  await addReplica()
  await until(() => warnings() > 0)
  expect(warnings()).toBe(1)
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

test('a registry needs neither CONFIG nor INFO replication', async () => {
  const { url, admin } = await master()
  await admin.call('ACL', 'SETUSER', 'default', '-config', '-info', '+info|server')
  // The driver says on the console that it skips its own INFO.
  const noise = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => noise.mockRestore())
  const registry = new RedisRegistry({ url }, 'skerry', 'test')
  onTestFinished(() => registry.close())
  await registry.open(8)
  expect(await registry.head()).toMatchObject({ version: 0 })
})

test('a registry warns once when another Redis process answers', async () => {
  const { url, restart } = await master()
  const warn = vi.fn()
  const registry = new RedisRegistry({ url }, 'skerry', 'test', warn)
  onTestFinished(() => registry.close())
  await registry.open(8)
  await registry.head()
  expect(warn).not.toHaveBeenCalled()
  await restart()
  await until(() => registry.head().then(Boolean, () => false))
  await registry.head()
  expect(warn.mock.calls).toEqual([[expect.stringContaining('has failed over or restarted')]])
})

test('a checkpoint waits until its worker has registered its slot again', async () => {
  const { url, admin, restart } = await master()
  const registry = new RedisRegistry({ url }, 'skerry', 'test', vi.fn())
  const slots = 600
  const cluster = createCluster({ registry, slots, leaseMs: LONG_LEASE_MS, monitor: false })
  onTestFinished(() => cluster.destroy())
  await cluster.on('error', vi.fn()).start()
  // Skips the wait of a new cluster.
  await admin.hset('skerry:test:head', 'recovering', '')
  await cluster.join({ id: 'a', address: '127.0.0.1', port: 1 })
  const keys = Array.from({ length: 12 }, (_, at) => `feed-${at}`)
  await cluster.distribute(keys)
  const [worker, jobs] = [cluster.worker('a'), new Map<string, Job>()]
  await worker.on('error', vi.fn()).run((key, job) => {
    jobs.set(key, job)
    return new Promise<void>((end) => job.signal.addEventListener('abort', () => end()))
  })
  await until(() => jobs.size === keys.length)

  let saving: Promise<unknown> | undefined
  const reassert = registry.reassert.bind(registry)
  vi.spyOn(registry, 'reassert').mockImplementation(async (session, claims) => {
    const kept = await reassert(session, claims)
    const pending = keys.find((key) => claims.every(({ slot }) => slot !== slotOf(key, slots)))!
    const { checkpoint } = jobs.get(pending)!
    saving ??= checkpoint.set(7).then(() => checkpoint.get(), String)
    return kept
  })
  await restart()
  await until(() => (worker.look(), saving !== undefined))
  expect(await saving).toBe(7)
})
