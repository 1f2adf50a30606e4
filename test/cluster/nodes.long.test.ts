import { expect, onTestFinished, test } from 'vitest'
import type { Cluster } from '../../src/cluster.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { freePort } from '../support/free-port.ts'
import { until } from '../support/redis-server.ts'
import { runningNode } from '../server/running.ts'
import { LONG_LEASE_MS, PacedEnv } from './leases.ts'

/** The lease is longer than a restart takes, so that workers could keep their slots. */
const TIMING = { slots: 64, leaseMs: 12_000, heartbeatIntervalMs: 500 }

/** A recovery takes 15 s of paced time, which passes several times slower on a busy machine. */
const RECOVERY_LIMIT_MS = 180_000

/** A node that keeps the registry on its disk, and can be started again at its address. */
async function registryNode(time: PacedEnv) {
  const options: ServerOptions = {
    ...{ id: 'host', port: await freePort(), data: scratchDir() },
    cluster: { ...TIMING, weight: 0 },
  }
  const start = async (): Promise<Server> => {
    const node = await createServer(options, time)
    onTestFinished(() => node.close())
    await node.listen()
    return node
  }
  return { start, registry: `http://127.0.0.1:${options.port}` }
}

const member = (id: string, registry: string): ServerOptions => ({
  ...{ id, port: 0, memory: true },
  cluster: { ...TIMING, registry },
})

test('a worker made before its node has joined works once the registry is there', async () => {
  const time = new PacedEnv()
  const { start, registry } = await registryNode(time)
  const node = await createServer(member('early', registry), time)
  onTestFinished(() => node.close())
  const worker = node.cluster.worker('early')
  const jobs: string[] = []
  const running = worker.run((key) => jobs.push(key))
  expect(() => node.cluster.getKeyNode('a')).toThrow(/has not joined its cluster yet/)
  const joined = node.joined()
  // It gives up waiting after 5 s, and goes on trying.
  await node.listen()
  expect(node.status().cluster).toMatchObject({ state: 'joining' })
  await start()
  const cluster: Cluster = await joined
  await running
  await cluster.distribute(['a'])
  await until(() => jobs.join() === 'a', 'the job', RECOVERY_LIMIT_MS)
  expect(node.cluster).toBe(cluster)
})

test('a node without a cluster says so, and one that is closed no longer waits', async () => {
  const alone = await runningNode()
  await expect(alone.joined()).rejects.toMatchObject({ code: 'SKERRY_OPTION_INVALID' })
  const node = await createServer(member('late', `http://127.0.0.1:${await freePort()}`))
  const joined = expect(node.joined()).rejects.toMatchObject({ code: 'SKERRY_CLUSTER_CLOSED' })
  await node.close()
  await joined
})

test.each(['sesame', 'open:sesame', 'open@sesame'])(
  'the status shows no part of the password %s of a registry',
  async (password) => {
    const host = `127.0.0.1:${await freePort()}`
    const node = await createServer(member('north', `redis://skerry:${password}@${host}`))
    onTestFinished(() => node.close())
    expect(node.status().cluster?.registry).toBe(`redis://skerry:…@${host}`)
  },
)

test('a registry node that restarts within a lease takes no slot from anybody, and takes newcomers at once', async () => {
  const time = new PacedEnv()
  const { start, registry } = await registryNode(time)
  const first = await start()
  const node = await runningNode(member('busy', registry), time)
  const cluster = await node.joined()
  await cluster.distribute(['a', 'b'])
  const lost: string[] = []
  const worker = cluster.worker('busy')
  worker.on('revoked', ({ reason }) => lost.push(reason))
  await worker.start()
  await until(() => worker.rights().length === TIMING.slots, 'all rights', RECOVERY_LIMIT_MS)
  const before = worker.rights()

  await first.close()
  const second = await start()
  await second.joined()
  expect(second.cluster.status().recovering).toBe(true)
  const newcomer = await runningNode(
    { ...member('newcomer', registry), cluster: { ...TIMING, registry, weight: 0 } },
    time,
  )
  await newcomer.joined()
  expect(newcomer.cluster.members()).toHaveLength(3)
  expect(newcomer.cluster.status().recovering).toBe(true)
  await until(
    () => !second.cluster.status().recovering,
    'the end of the recovery',
    RECOVERY_LIMIT_MS,
  )
  expect(worker.rights()).toEqual(before)
  expect(lost).toEqual([])
})

test('a planned stop causes no event of death, and the health says since when the node is away', async () => {
  const options = {
    ...TIMING,
    leaseMs: LONG_LEASE_MS,
    heartbeatIntervalMs: 100,
    heartbeatTimeoutMs: 1_000,
  }
  const seat = await runningNode({ id: 'seat', cluster: options })
  const cluster = await seat.joined()
  const heard: string[] = []
  for (const type of ['joined', 'stopped', 'suspect', 'died', 'revived'] as const) {
    cluster.on(type, ({ nodeId }) => heard.push(`${type} ${nodeId}`))
  }
  const start = () => runningNode({ id: 'other', cluster: { ...options, registry: seat.url } })
  const other = await start()
  await until(() => cluster.members().length === 2, 'the newcomer')
  const before = Date.now()
  await other.close()
  // The health checks find it gone, and nobody is told.
  await until(() => cluster.getNodeHealth('other').status === 'dead', 'the failures')
  const { stopped, awaySinceMs = 0 } = cluster.getNodeHealth('other')
  expect(stopped).toBe(true)
  expect(awaySinceMs).toBeGreaterThanOrEqual(before)
  expect(awaySinceMs).toBeLessThanOrEqual(Date.now())
  await start()
  await until(() => cluster.getNodeHealth('other').status === 'alive', 'the return')
  expect(heard).toEqual(['joined other', 'stopped other', 'joined other'])
  expect(cluster.members().every((member) => member.awaySinceMs === undefined)).toBe(true)
})
