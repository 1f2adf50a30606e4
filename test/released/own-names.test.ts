import { readFileSync } from 'node:fs'
import { Gauge } from 'prom-client'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import type { PendingWrite } from '../../src/client.ts'
import { createCluster } from '../../src/cluster.ts'
import { Site } from '../events/site.ts'
import { runningNode } from '../server/running.ts'

// Programs of 0.6.0 may use names that were free then.

test("a program's metric replaces a newer one of the node", async () => {
  const { metrics } = await runningNode()
  const gauge = (name: string) => new Gauge({ name, help: 'Mine.', registers: [metrics] })
  gauge('skerry_backup_age_seconds').set(7)
  expect(await metrics.metrics()).toContain('\nskerry_backup_age_seconds 7\n')
  expect(() => gauge('skerry_info')).toThrow('already been registered')
})

test('a program can have its own metric under each name that 0.7.0 has left free', async () => {
  const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
  const released = read('c3c8d1a7/surface.json')
  const { metrics } = await runningNode({ cluster: {}, events: { replicationFactor: 1 } })
  const added = metrics.getMetricsAsArray().filter(({ name }) => !released.includes(`"${name}"`))
  expect(added).not.toEqual([])
  for (const { name } of added) new Gauge({ name, help: 'Mine.', registers: [metrics] }).set(7)
  for (const { name } of added) expect(await metrics.metrics()).toContain(`\n${name} 7\n`)
})

test('the status of a node that was not restored has no key for unseen devices', async () => {
  expect(Object.keys((await runningNode()).status())).not.toContain('unseenDevices')
})

test('a program can keep its own fields on a worker', async () => {
  const cluster = createCluster()
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  const own = { assignments: ['a'], share: 'half' }
  expect(Object.assign(cluster.worker('a'), own)).toMatchObject(own)
})

test('a program can keep its own signal on a consumer', async () => {
  const consumer = (await Site.of({}, 'a1')).at('a1').consume('totals', vi.fn())
  const { signal } = new AbortController()
  expect(Object.assign(consumer, { signal }).signal).toBe(signal)
  await consumer.close()
})

test("a program's type can add `isDeleted` to a pending write", () => {
  expectTypeOf<Omit<PendingWrite, 'isDeleted'> & { isDeleted: boolean }>().toExtend<PendingWrite>()
})
