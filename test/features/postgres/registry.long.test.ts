import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { generateKey } from '../../../src/events.ts'
import { PostgresRegistry } from '../../../src/cluster/postgres/registry.ts'
import { UPGRADE } from '../../../src/cluster/postgres/schema.ts'
import { createServer } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { registrySuite } from '../../../src/testing.ts'
import { newName, timeoutMs, withPostgres } from './scene.ts'
import { sql } from './server.ts'
import { LONG_LEASE_MS } from '../../cluster/leases.ts'

const postgres = withPostgres()

function registryOf(name: string, url = postgres.url, warn = vi.fn()): PostgresRegistry {
  const registry = new PostgresRegistry(machineEnv, url, name, { timeoutMs, warn })
  onTestFinished(() => registry.close())
  return registry
}

/** Opens a registry in which the session `s` holds slot 1. */
async function working(name = newName(), url = postgres.url) {
  const warn = vi.fn()
  const registry = registryOf(name, url, warn)
  await registry.open(4)
  const head = await registry.head()
  await registry.endRecovery((await registry.campaign('m', head.leadership))!, head.run)
  await registry.openSession('s', 'w')
  const claimed = await registry.claim('s', 0, [1])
  if (typeof claimed === 'string') throw new Error(claimed)
  return { registry, head, warn, right: claimed.granted[0]! }
}

test('processes that start together on an empty database agree on one registry', async () => {
  const all = Array.from({ length: 4 }, () => registryOf('first'))
  await Promise.all(all.map((each) => each.open(4)))
  const heads = await Promise.all(all.map((each) => each.head()))
  expect(new Set(heads.map(({ run }) => run)).size).toBe(1)
})

describe('the suite', () => {
  const create = async (name = newName()) => ({
    registry: registryOf(name),
    other: registryOf(name),
  })
  registrySuite({ test, create })
})

test('keys and checkpoints may be long, and have any character', async () => {
  const { registry, right } = await working()
  const keys = ["'; --\\", '\0', '😀', Array.from({ length: 2000 }, newName).join()]
  expect(await registry.addKeys(new Map([[1, keys]]))).toBe(4)
  expect((await registry.keysIn([1])).get(1)!.sort()).toEqual(keys.toSorted())
  await Promise.all(keys.map((key) => registry.saveCheckpoint('s', right, { key, text: key })))
  expect(await Promise.all(keys.map((key) => registry.checkpoint(key)))).toEqual(keys)
})

test('calls that wait share a transaction, so a slow connection does not limit their number', async () => {
  const { registry, right } = await working('many')
  await registry.addKeys(new Map([[1, Array.from({ length: 500 }, (_, n) => `${n}`)]]))
  const save = (_: unknown, n: number) =>
    registry.saveCheckpoint('s', right, { key: `${n}`, text: '1' })
  expect(new Set(await Promise.all(Array.from({ length: 500 }, save)))).toEqual(new Set(['done']))
  const transactions =
    "SELECT DISTINCT xmin::text FROM skerry.cluster_checkpoints WHERE cluster = 'many'"
  expect((await sql(postgres.url, transactions)).length).toBeLessThanOrEqual(2)
})

test('outdated functions are replaced by their owner, and other users are warned', async () => {
  const { registry, right } = await working()
  const save = () => registry.saveCheckpoint('s', right, { key: 'released', text: '1' })
  const user = `user_${newName().replace(/\W/g, '')}`.toLowerCase()
  await sql(
    postgres.url,
    `${UPGRADE.replace(/-- revision.*|PERFORM FROM skerry.cluster_keys.*/g, '')}
    CREATE ROLE ${user} LOGIN; GRANT USAGE ON SCHEMA skerry TO ${user};
    GRANT ALL ON ALL TABLES IN SCHEMA skerry TO ${user}`,
  )
  const { warn } = await working(newName(), postgres.url.replace(/\w+@/, `${user}@`))
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('may not update'))
  expect(await save()).toBe('done')
  await Promise.all([working(), working(), working()])
  expect(await save()).toBe('moved')
})

test('an emptied registry gets a new life id', async () => {
  const { registry, head } = await working('emptied')
  await sql(postgres.url, "DELETE FROM skerry.clusters WHERE cluster = 'emptied'")
  const now = await registry.head()
  expect([now.life === head.life, now.run === head.run, now.recovering]).toEqual([
    false,
    false,
    true,
  ])
})

test('a registry that was restored to an earlier time gets a new life id', async () => {
  const { server } = postgres
  const { registry, head } = await working()
  await server.run('pg_dump', '--format=custom', '--file=dump', server.url)
  await registry.addKeys(new Map([[1, ['lost']]]))
  await registry.head()
  await server.run(
    'pg_restore',
    '--clean',
    '--single-transaction',
    `--dbname=${server.url}`,
    'dump',
  )
  await expect.poll(async () => (await registry.head()).recovering).toBe(true)
  expect((await registry.head()).life).not.toBe(head.life)
})

test('nodes find each other and replicate events by it, and show no password', async () => {
  const registry = `${postgres.url.replace('@', ':hush@')}?password=hush`
  const cluster = { registry, name: newName(), slots: 16, leaseMs: LONG_LEASE_MS }
  const start = async (id: string) => {
    const node = await createServer({ id, memory: true, port: 0, cluster, events: {} })
    onTestFinished(() => node.close())
    await node.listen()
    await node.joined()
    return node
  }
  const [a, b] = await Promise.all([start('a'), start('b')])
  const key = generateKey()
  await a.events.put(key, { n: 1 })
  await expect.poll(async () => (await fetch(`${b.url}/_skerry/events`)).text()).toContain(key)
  const shown = await (await fetch(`${a.url}/_skerry/cluster`)).text()
  expect(shown).toContain('postgres://')
  expect(shown).not.toContain('hush')
  const watching = createCluster({ ...cluster, monitor: false })
  onTestFinished(() => watching.destroy())
  await watching.start()
  expect(
    watching
      .status()
      .members.map(({ id }) => id)
      .sort(),
  ).toEqual(['a', 'b'])
})

test('store and registry warn of their address once each, also without a logger', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const url = `${postgres.url}?keepalives_count=3`
  const cluster = { registry: url, name: newName(), slots: 8, leaseMs: LONG_LEASE_MS }
  const store = postgresStore(url, { timeoutMs })
  await (await createServer({ store, port: 0, cluster })).close()
  await createCluster(cluster).destroy()
  const warning = [expect.stringContaining('keepalives_count'), { code: 'SKERRY_WARNING' }]
  expect(warn.mock.calls).toEqual([warning, warning, warning])
})

test('after a restart of the database, slots are registered again before any is granted', async () => {
  const { registry, head, right, warn } = await working(newName(), postgres.server.url)
  await postgres.server.kill()
  await expect(registry.head()).rejects.toMatchObject({ code: 'SKERRY_REGISTRY_UNAVAILABLE' })
  await postgres.server.start()
  await expect.poll(() => registry.beatSession('s')).toBe('recovering')
  const { run, life, leadership } = await registry.head()
  expect([run === head.run, life]).toEqual([false, head.life])
  const older = { slot: 1, epoch: right.epoch - 1 }
  expect(await registry.reassert({ session: 's', worker: 'w' }, [right])).toEqual([1])
  expect(await registry.reassert({ session: 't', worker: 'v' }, [older])).toEqual([])
  expect(await registry.claim('t', 0, [1])).toBe('recovering')
  await registry.endRecovery(leadership.term, run)
  expect(await registry.claim('t', 0, [1])).toEqual({ granted: [] })
  expect(warn).not.toHaveBeenCalled()
})
