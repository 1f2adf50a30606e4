import { writeFile } from 'node:fs/promises'
import { Counter, Gauge } from '@prometheus-io/client'
import { expect, test, vi } from 'vitest'
import { skerryError } from '../../../../src/core/errors.ts'
import { machineEnv } from '../../../../src/server/machine/env.ts'
import { read } from '../../../repo/sources.ts'
import { ManualEnv } from '../../../state/manual-env.ts'
import { Client } from '../../../server/client.ts'
import { directory } from '../../../server/directory.ts'
import { PATIENT_EVENTS, runningNode } from '../../../server/running.ts'
import { LONG_LEASE_MS } from '../../../cluster/leases.ts'
import { startApp } from '../../accounts/scene.ts'
import { receiver } from '../../webhooks/receiver.ts'

const PATIENCE = { timeout: 60_000 }

async function metrics(url: string): Promise<Map<string, number>> {
  const response = await fetch(`${url}/metrics`)
  expect(response.headers.get('content-type')).toMatch(/^text\/plain; version=/)
  const lines = (await response.text()).split('\n').filter((line) => /^[a-z]/.test(line))
  return new Map(
    lines.map((line) => {
      const space = line.lastIndexOf(' ')
      return [line.slice(0, space), Number(line.slice(space + 1))]
    }),
  )
}

test('metrics count requests by route and never by path', async () => {
  const { url } = await runningNode()
  for (let n = 0; n < 5; n++) await fetch(`${url}/box/${n}`, { method: 'POST', body: '1' })
  await fetch(`${url}/none`)
  await fetch(`${url}/none`, { method: 'PUT' })
  const told = await metrics(url)
  const count = (labels: string) => told.get(`skerry_http_requests_total{${labels}}`)
  expect(count('method="POST",route="/*",status="200"')).toBe(5)
  expect(count('method="GET",route="/*",status="404"')).toBe(1)
  expect(count('method="PUT",route="none",status="405"')).toBe(1)
  const observed = 'skerry_http_request_duration_seconds_count{method="POST",route="/*"}'
  expect(told.get(observed)).toBe(5)
  expect(told.get('skerry_store_seq')).toBe(5)
  expect(told.get('skerry_changes_total')).toBe(5)
  expect(told.get('skerry_ready')).toBe(1)
  expect([...told.keys()].join()).not.toMatch(/box|none"?[^,}"]*\/|127\.0/)
})

test('a request that is refused before its route is counted with it all the same', async () => {
  const file = `${await directory()}/tokens.json`
  await writeFile(file, '{"tokens": []}')
  const { url, metrics } = await runningNode({ tokenFile: file })
  await fetch(`${url}/box/1`)
  await fetch(`${url}/_skerry/status`)
  const told = await metrics.metrics()
  const refused = (route: string) =>
    `skerry_http_requests_total{method="GET",route="${route}",status="401"} 1`
  expect(told).toContain(refused('/*'))
  expect(told).toContain(refused('/_skerry/status'))
})

test('reset by the registry, durations begin anew', async () => {
  const { url, metrics } = await runningNode()
  const count = 'skerry_http_request_duration_seconds_count{method="GET",route="/*"}'
  await fetch(`${url}/none`)
  expect(await metrics.metrics()).toContain(`${count} 1`)
  metrics.resetMetrics()
  expect(await metrics.metrics()).toContain(`${count} 0`)
  await fetch(`${url}/none`)
  expect(await metrics.metrics()).toContain(`${count} 1`)
})

test('a scrape makes the status once, and the next one makes it anew', async () => {
  const node = await runningNode()
  const status = vi.spyOn(node, 'status')
  for (let scrapes = 1; scrapes <= 3; scrapes++) {
    expect(await node.metrics.metrics()).toContain('skerry_ready 1')
    expect(status).toHaveBeenCalledTimes(scrapes)
  }
})

test('each labelled gauge is the same in two scrapes, and a series ends with its cause', async () => {
  const disk = { memory: false, data: await directory() }
  const shared = { keys: ['settings'], nodesKey: 'devices/*' }
  const env = { ...machineEnv }
  const parts = { cluster: {}, events: {}, webhooks: { books: (await receiver()).hook } }
  const node = await runningNode({ id: 'a', ...disk, ...shared, ...parts }, env)
  const alone = node.status()
  await runningNode({ id: 'b', leader: node.url, keys: shared.keys })
  const { ScriptedPeer } = await import('../../pivot/scripted-peer.ts')
  const [ip, port] = (await ScriptedPeer.start({})).address.split(':')
  await node.state.set('devices/d', { ip, port: Number(port) })
  await node.state.set('settings', 1)
  await node.applied('settings')
  node.events.consume('billing', () => undefined)
  // The lag of the event loop is measured anew for each scrape.
  const gauges = node.metrics
    .getMetricsAsArray()
    .filter(({ name }) => name !== 'skerry_event_loop_lag_seconds')
    .map(({ name }) => node.metrics.getSingleMetric(name))
    .filter((metric) => metric instanceof Gauge)
    .filter((gauge) => (gauge as Gauge & { labelNames: string[] }).labelNames.length > 0)
  const scrape = async () => {
    await metrics(node.url)
    return structuredClone(await Promise.all(gauges.map((gauge) => gauge.get())))
  }
  const real = node.status.bind(node)
  const clones = [{ peer: 'b', holders: [{ address: '127.0.0.1:1', linked: true }] }]
  const findings = [{ kind: 'cloned', urgency: 'now', node: 'b', says: '', advice: '' } as const]
  const fleet = () => real().fleet.map((report) => ({ ...report, findings }))
  const cloned = () => ({ ...real(), fleet: fleet(), sync: { ...real().sync, clones } })
  const status = vi.spyOn(node, 'status').mockImplementation(cloned)
  const consumers = [{ name: 'books', lagMs: 0 }] as never
  vi.spyOn(node.events, 'status').mockReturnValue({ ...node.events.status(), consumers })
  const unused = async () => (await scrape()).filter(({ values }) => values.length === 0)
  await expect.poll(unused).toEqual([])

  // Ages would differ between scrapes, so the status and the clock stand still.
  status.mockReturnValue(cloned())
  const clock = vi.spyOn(env, 'monotonicMs').mockReturnValue(env.monotonicMs())
  await vi.waitFor(async () => expect(await scrape()).toEqual(await scrape()), {
    timeout: 30_000,
  })
  clock.mockRestore()

  status.mockReturnValue(alone)
  for (const path of ['devices/d', 'settings']) await node.state.delete(path)
  // The node's own series have the peer `a`, or an empty one.
  const named = async () =>
    [...(await metrics(node.url)).keys()].filter((series) => /\b(peer|path)="(?!a?")/.test(series))
  await expect.poll(named).toEqual([])
})

test('metrics list the worst hundred peers, each with its worst pattern of 64', async () => {
  const node = await runningNode()
  const status = node.status()
  const peers = Array.from({ length: 300 }, (_, n) => ({
    ...{ peer: `p${n}`, linked: true, durable: true, forgotten: false, sinceMs: 0, endedMs: 0 },
    ...{ keys: [], withheld: 0, recentLosses: 0, lateMs: 0 },
    lag: Array.from({ length: 64 }, (_, k) => ({
      key: `k${k}`,
      entries: 1,
      seconds: n * 64 + k,
      more: false,
    })),
  }))
  vi.spyOn(node, 'status').mockReturnValue({ ...status, sync: { ...status.sync, peers } })
  const named = [...(await metrics(node.url)).keys()].filter((name) =>
    name.startsWith('skerry_link_lag_seconds'),
  )
  expect(named).toHaveLength(1000)
  for (const { peer } of peers.slice(200))
    expect(named).toContain(`skerry_link_lag_seconds{peer="${peer}",key="k63"}`)
})

test.each([skerryError('STORE_FULL', 'no space'), skerryError('WRITE_FAILED', 'no space')])(
  'refusals by $code are counted, and logged once a minute',
  async (refusal) => {
    const log = vi.fn()
    const node = await runningNode({ logger: { info() {}, warn: log, error: log } })
    vi.spyOn(node.store, 'write').mockRejectedValue(refusal)
    for (let n = 0; n < 20; n++) await fetch(`${node.url}/a`, { method: 'POST', body: '1' })
    expect((await metrics(node.url)).get(`skerry_refusals_total{code="${refusal.code}"}`)).toBe(20)
    expect(log).toHaveBeenCalledTimes(1)
  },
)

test('metrics report sockets, subscribers, bytes and slow subscribers', async () => {
  const server = await runningNode({}, new ManualEnv())
  const slow = await Client.open(server.url, 'big')
  await Client.open(server.url, 'other')
  await slow.watcher.frames(1)
  const before = await metrics(server.url)
  expect(before.get('skerry_sockets')).toBe(2)
  expect(before.get('skerry_subscribers')).toBe(2)
  expect(before.get('skerry_subscriber_collapses_total')).toBe(0)
  slow.socket.pause()
  for (let n = 0; n < 40; n++) {
    await server.state.text.set('big', `"${n}${'x'.repeat(1024 * 1024)}"`)
  }
  const after = await metrics(server.url)
  expect(after.get('skerry_subscriber_collapses_total')).toBe(1)
  const sent = async () => (await metrics(server.url)).get('skerry_sent_bytes_total')
  await expect.poll(sent).toBeGreaterThan(1024 * 1024)
})

test('metrics report links, and how far a peer is behind', async () => {
  const leader = await runningNode({ id: 'leader' })
  const node = await runningNode({ id: 'node', leader: leader.url })
  await leader.state.text.set('a', '1')
  await expect.poll(async () => (await node.state.text.get('a'))?.data).toBe('1')
  const lag = async (figure: string) =>
    (await metrics(leader.url)).get(`skerry_link_lag_${figure}{peer="node",key="**"}`)
  await expect.poll(() => lag('changes'), PATIENCE).toBe(0)
  expect(await lag('seconds')).toBe(0)
  expect((await metrics(leader.url)).get('skerry_links')).toBe(1)
})

test('metrics report the lag of offline peers, both native and pivot', async () => {
  const keys = ['users/*', 'settings']
  const leader = await runningNode({ id: 'leader', keys, nodesKey: 'devices/*' })
  const data = await directory()
  const node = await runningNode({ id: 'node', leader: leader.url, keys, memory: false, data })
  const links = () => leader.status().sync.links.map(({ open, unrepaired }) => open && unrepaired)
  await expect.poll(links, PATIENCE).toEqual([[]])
  await node.close()
  await leader.state.text.set('devices/d', '{"ip":"127.0.0.1","port":9}')
  for (const path of ['users/1', 'users/2', 'users/2']) await leader.state.text.set(path, '1')
  const told = async () => {
    const all = await metrics(leader.url)
    return (peer: string, key: string) =>
      all.get(`skerry_link_lag_changes{peer="${peer}",key="${key}"}`)
  }
  await expect.poll(async () => (await told())('node', 'users/*'), PATIENCE).toBe(2)
  expect((await told())('node', 'settings')).toBe(0)
  expect((await told())('pivot:127.0.0.1:9', 'users/*')).toBe(3)
  const all = await metrics(leader.url)
  expect(all.get('skerry_pivot_peer_healthy{peer="pivot:127.0.0.1:9"}')).toBe(0)
  const checked = all.get('skerry_pivot_peer_checked_seconds{peer="pivot:127.0.0.1:9"}')
  expect(checked).toBeGreaterThan(1_700_000_000)
  expect(all.get('skerry_link_lag_seconds{peer="node",key="users/*"}')).toBeGreaterThan(0)
  await fetch(`${leader.url}/_skerry/forget`, { method: 'POST', body: '{"node":"node"}' })
  await expect.poll(async () => (await told())('node', 'users/*'), PATIENCE).toBeUndefined()
})

test("metrics report the cluster's members by state, its slots and its leader", async () => {
  const quick = { slots: 64, leaseMs: LONG_LEASE_MS, heartbeatIntervalMs: 100 }
  const seat = await runningNode({ id: 'a', cluster: quick })
  const other = await runningNode({ id: 'b', cluster: { ...quick, registry: seat.url } })
  await seat.cluster.join({ id: 'gone', address: '127.0.0.1', port: 1 })
  const told = (server: typeof seat) => metrics(server.url)
  const members = (condition: string) => `skerry_cluster_members{condition="${condition}"}`
  await expect.poll(async () => (await told(other)).get(members('dead'))).toBe(1)
  const both = [await told(seat), await told(other)]
  for (const one of both) {
    expect(one.get(members('alive'))).toBe(2)
    expect(one.get('skerry_cluster_joined')).toBe(1)
    expect(one.get('skerry_cluster_slots')).toBe(32)
    expect(one.get('skerry_cluster_events_total{type="died"}')).toBe(1)
  }
  expect(both.map((one) => one.get('skerry_cluster_leads')).sort()).toEqual([0, 1])
  await other.cluster.drain('b')
  await expect.poll(async () => (await told(seat)).get(members('draining'))).toBe(1)
  expect((await told(await runningNode())).has('skerry_cluster_joined')).toBe(false)
})

test('metrics report events: puts by verdict, hints, missing replicas, repair', async () => {
  const quick = { slots: 64, leaseMs: LONG_LEASE_MS, heartbeatIntervalMs: 100 }
  const events = { ...PATIENT_EVENTS, replicationFactor: 2 }
  const node = await runningNode({ id: 'a', cluster: quick, events })
  const told = () => metrics(node.url)
  const puts = (level: string, verdict: string) =>
    `skerry_events_puts_total{level="${level}",verdict="${verdict}"}`
  const { generateKey } = await import('../../../../src/events.ts')
  const { keyTimeMs } = await import('../../../../src/events/log/key.ts')
  const key = generateKey()
  await expect(node.events.put(key, 1, 'ALL')).rejects.toThrow(/UNAVAILABLE|nodes/)
  await node.events.put(key, 1, 'ONE')
  await expect.poll(async () => (await told()).get('skerry_events_under_replicated')).toBe(1)
  const alone = await told()
  expect(alone.get(puts('ALL', 'unavailable'))).toBe(1)
  expect(alone.get(puts('ONE', 'acknowledged'))).toBe(1)
  expect(alone.get(puts('QUORUM', 'timeout'))).toBe(0)
  expect(alone.get('skerry_events_repaired_total')).toBe(0)
  expect(alone.get('skerry_events_oldest_timestamp_seconds')).toBe(keyTimeMs(key)! / 1_000)
  await runningNode({ id: 'b', cluster: { ...quick, registry: node.url }, events })
  // Sweeps that overlap each count the copy.
  await expect
    .poll(async () => (await told()).get('skerry_events_repaired_total'))
    .toBeGreaterThan(0)
  await expect.poll(async () => (await told()).get('skerry_events_under_replicated')).toBe(0)
  expect((await told()).get('skerry_events_sweeps_total')).toBeGreaterThan(0)
  await expect(node.events.put(key, 2)).rejects.toMatchObject({ code: 'SKERRY_EVENTS_CONFLICT' })
  expect((await metrics((await runningNode()).url)).has('skerry_events_hints')).toBe(false)
})

test('each server has its own registry, and an application adds to it', async () => {
  const [first, second] = [await runningNode(), await runningNode()]
  new Counter({ name: 'orders_total', help: 'Orders.', registers: [first.metrics] }).inc(3)
  await first.state.text.set('a', '1')
  expect((await metrics(first.url)).get('orders_total')).toBe(3)
  const told = await metrics(second.url)
  expect([told.has('orders_total'), told.get('skerry_store_seq')]).toEqual([false, 0])
})

test('docs/reference/metrics.md lists every metric with its type', async () => {
  const { metrics: registry } = (await startApp({}, { cluster: {}, events: {} })).node
  const rows = read('docs/reference/metrics.md').matchAll(/^\| `(skerry_\w+)` +\| (\w+) /gm)
  const documented = Array.from(rows, ([, name, type]) => `${name} ${type}`)
  const told = (await registry.metrics()).matchAll(/^# TYPE (\w+) (\w+)$/gm)
  expect(documented.sort()).toEqual(Array.from(told, ([, name, type]) => `${name} ${type}`).sort())
})
