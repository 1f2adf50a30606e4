import { describe, expect, test } from 'vitest'
import { type ConsumedEvent, generateKey } from '../../src/events.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { withPostgres } from '../features/postgres/scene.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { testCopiesTo } from './copy-registry.ts'
import { reportedLosses } from './former-keepers.ts'
import { PacedEnv } from './leases.ts'

const postgres = withPostgres()

describe('a copy to PostgreSQL', () => testCopiesTo(postgres))

test('a shared consumer continues after the move of its registry, and a member that is down still counts', async () => {
  const time = new PacedEnv()
  const directories = { a: scratchDir(), b: scratchDir(), c: scratchDir() }
  const handled: ConsumedEvent[] = []
  const start = async (id: keyof typeof directories, registry?: string) => {
    const cluster = { slots: 8, leaseMs: 2000, prefix: 'shop', ...(registry && { registry }) }
    const options = { id, memory: false, data: directories[id], events: PATIENT_EVENTS, cluster }
    const node = await runningNode(options, time)
    await node.joined()
    return node
  }
  const consume = async ({ id, cluster, events }: Awaited<ReturnType<typeof start>>) => {
    const worker = cluster.worker(id)
    await worker.start()
    events.consume('totals', (event) => handled.push(event), { worker, pollMs: 20 })
  }
  const host = await start('a')
  const others = [await start('b', host.url), await start('c', host.url)]
  await expect.poll(() => host.events.status().peers).toBe(2)
  await host.cluster.distribute(['job'])
  await consume(others[0]!)
  await host.events.put(generateKey(), 1)
  await expect.poll(() => handled.length).toBe(1)
  for (const node of [...others, host]) await node.close()

  const flags = ['--data', directories.a, '--name', 'my-cluster', '--prefix', 'shop', '--json']
  const { stdout } = await run(['cluster', 'copy-registry', postgres.url, ...flags])
  expect(JSON.parse(stdout)).toEqual({
    name: 'my-cluster',
    members: 3,
    keys: 1,
    checkpoints: 0,
    isWhole: true,
  })
  const [a] = await Promise.all([start('a', postgres.url), start('b', postgres.url)])
  expect(a.cluster.members().find(({ id }) => id === 'c')).toMatchObject({ stopped: true })
  await consume(a)
  await a.events.put(generateKey(), 2)
  await expect.poll(() => handled.map(({ event }) => event)).toEqual([1, 2])
  expect(handled[1]!.epoch).toBeGreaterThan(handled[0]!.epoch!)
  expect(await reportedLosses(a)).toEqual([])
})
