import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster } from '../../src/cluster.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { directory } from '../server/directory.ts'
import { PATIENT_EVENTS } from '../server/running.ts'
import { databaseIn, distinctText, edit, flipBits, sortLog } from '../faults/files.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'

const PATIENCE = { timeout: 60_000, interval: 20 }

async function node(options: ServerOptions): Promise<Server> {
  const server = await createServer({
    ...{ port: 0, events: { ...PATIENT_EVENTS, replicationFactor: 2, sweepIntervalMs: 0 } },
    ...options,
  })
  onTestFinished(() => server.close())
  await server.listen()
  return server
}

test('events that a disk has damaged or lost are reported, and come back from other nodes', async () => {
  const cluster = { heartbeatIntervalMs: 250, leaseMs: LONG_LEASE_MS }
  const first = await node({ id: 'a', memory: true, cluster })
  const options = {
    ...{ id: 'b', data: await directory(), memory: false },
    cluster: { ...cluster, registry: first.url },
  }
  const second = await node(options)
  await expect.poll(() => first.events.status().peers, PATIENCE).toBe(1)
  const keys: string[] = []
  for (let at = 0; at < 8; at++) {
    const body = JSON.stringify(distinctText(at))
    const put = await fetch(`${first.url}/_skerry/events?level=ALL`, { method: 'POST', body })
    const { key, replicas } = (await put.json()) as { key: string; replicas: string[] }
    expect(replicas.sort()).toEqual(['a', 'b'])
    keys.push(key)
  }
  await second.close()
  const events = join(options.data, 'events')
  await sortLog(events)
  expect(await flipBits(events, distinctText(3))).toBe(1)

  const again = await node(options)
  await expect
    .poll(() => again.status().damaged, PATIENCE)
    .toEqual([expect.stringContaining(keys[3]!)])
  const held = async () => {
    const found = keys.map((key) => fetch(`${again.url}/_skerry/events/replicas/${key}`))
    return (await Promise.all(found)).filter(({ ok }) => ok).length
  }
  await expect.poll(held, PATIENCE).toBe(8)
  await expect.poll(() => again.status().damagedCount, PATIENCE).toBe(0)
  await again.close()

  await sortLog(events)
  await edit(databaseIn(events), (bytes) => bytes.subarray(0, -2048))
  const last = await node(options)
  expect(last.status().lostWrites).toMatch(/^events: /)
})

test('a registry whose table is damaged opens all the same', async () => {
  const dir = await directory()
  const options = { registry: { directory: dir }, slots: 8, leaseMs: LONG_LEASE_MS }
  const first = createCluster(options)
  await first.start()
  await first.join({ id: 'a', address: 'localhost', port: 1 })
  await first.destroy()
  await sortLog(dir)
  expect(await flipBits(dir, '{"version"')).toBeGreaterThan(0)
  const again = createCluster(options)
  await again.start()
  await again.join({ id: 'a', address: 'localhost', port: 1 })
  expect(again.members()).toHaveLength(1)
  await again.destroy()
})
