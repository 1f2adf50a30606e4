import { expect, onTestFinished, test, vi } from 'vitest'
import { registryControl } from '../../src/cli/cluster/registry.ts'
import { RemoteRegistry } from '../../src/cluster/registry/remote.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { freePort } from '../support/free-port.ts'
import { directory } from '../server/directory.ts'
import { failure, runningNode } from '../server/running.ts'
import { LONG_LEASE_MS, PacedEnv } from './leases.ts'

/** No health check comes by itself within a test. */
const CALM = { slots: 4, leaseMs: LONG_LEASE_MS, heartbeatIntervalMs: 86_400_000 }
/** For tests that wait for a lease, or for the polls that follow its length. They run in a `PacedEnv`. */
const SOON = { ...CALM, leaseMs: 300 }
const far = (id: string) => ({ id, address: '127.0.0.1', port: 1 })

function ask({ url }: Server, path: string, body?: string): Promise<Response> {
  return fetch(`${url}/_skerry/cluster${path}`, body === undefined ? {} : { method: 'POST', body })
}

function recorder() {
  return { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
}

async function metricsOf(node: Server): Promise<Record<string, number>> {
  const lines = (await node.metrics.metrics()).matchAll(/^skerry_cluster_(\S+) (\d+)$/gm)
  return Object.fromEntries(Array.from(lines, ([, name, value]) => [name!, Number(value)]))
}

test('a node logs and counts what happens to the members, and counts them by condition', async () => {
  const logger = recorder()
  const fetch = async (url: string) => ({ status: Number(/\/(\d+)$/.exec(url)?.[1] ?? 200) })
  const checks = { heartbeatIntervalMs: 50, heartbeatMaxFailures: 1000, probe: { fetch } }
  const options = { ...SOON, ...checks, meta: { rack: 1 }, restartGraceMs: 86_400_000 }
  const node = await runningNode({ id: 'a', logger, cluster: options }, new PacedEnv())
  const { cluster } = node
  await cluster.join({ ...far('failing'), path: '/500', weight: 0 })
  await cluster.join({ ...far('unready'), path: '/503', weight: 0 })
  for (const id of ['stopped', 'drained', 'left']) await cluster.join({ ...far(id), weight: 0 })
  await cluster.stepAside('stopped')
  await cluster.drain('drained')
  await cluster.leave('left')
  const each = (label: string, counts: object) =>
    Object.entries(counts).map(([name, n]) => [`${label}="${name}"}`, n as number] as const)
  const expected = Object.fromEntries([
    ...each('members{condition', { alive: 1, suspect: 1, unready: 1, stopped: 1, draining: 1 }),
    ...each('members{condition', { dead: 0 }),
    ...each('events_total{type', { joined: 5, suspect: 1, stopped: 1, draining: 1, left: 1 }),
    ...each('events_total{type', { died: 0, revived: 0, rebalanced: 0, error: 0 }),
    ...each('jobs{state', { running: 0, failing: 0, overdue: 0 }),
    ...each('job_errors_total{reason', { failed: 0, overdue: 0 }),
    ...Object.entries({ joined: 1, leads: 1, recovering: 0, slots: 4 }),
  ])
  await expect.poll(() => metricsOf(node)).toEqual(expected)
  expect(await metricsOf(node)).toEqual(expected)
  expect(node.status().cluster).toMatchObject({ registry: 'own', state: 'joined' })
  expect(cluster.members()[0]!.meta).toEqual({ rack: 1 })
  expect(logger.info).toHaveBeenCalledWith({ cluster: 'my-cluster', id: 'a' }, expect.any(String))
  expect(logger.info).toHaveBeenCalledWith({ type: 'left', nodeId: 'left' }, expect.any(String))

  expect(await (await ask(node, '/leave', '')).json()).toEqual({ id: 'a' })
  expect(await metricsOf(node)).toMatchObject({ joined: 0, slots: 0 })
  expect(await (await ask(node, '/owner?key=k')).json()).toEqual({
    key: 'k',
    node: null,
    nodes: [],
  })
})

test('the status and the log say why the registry is out of reach, until it is back', async () => {
  const port = await freePort()
  const logger = recorder()
  const registry = `http://127.0.0.1:${port}`
  const time = new PacedEnv()
  const node = await runningNode({ id: 'b', logger, cluster: { ...SOON, registry } }, time)
  const lastError = expect.stringContaining(registry) as string
  expect(node.status().cluster).toEqual({
    name: 'my-cluster',
    registry,
    state: 'joining',
    lastError,
  })
  expect(await metricsOf(node)).toMatchObject({ joined: 0, leads: 0 })
  expect(logger.warn.mock.calls.filter(([, text]) => text === 'cluster')).toHaveLength(1)
  const { cluster } = node
  for (const call of [
    () => cluster.members(),
    () => cluster.getKeyNodes('k', 1),
    () => cluster.getNodeHealth('b'),
  ])
    expect(call).toThrow(registry)
  await expect(cluster.distribute([])).rejects.toMatchObject({ code: 'SKERRY_CLUSTER_JOINING' })

  const options = { id: 'a', port, memory: false, data: await directory(), cluster: SOON }
  const seat = await runningNode(options, time)
  await node.joined()
  expect(node.status().cluster).not.toHaveProperty('lastError')
  await seat.close()
  await expect.poll(() => node.status().cluster).toMatchObject({ state: 'joined', lastError })
  const findings = () => node.status().fleet[0]!.findings!.filter((one) => one.node === 'b')
  await expect
    .poll(findings)
    .toMatchObject([{ kind: 'cluster', urgency: 'now', advice: lastError }])
  await runningNode(options, time)
  await expect.poll(() => node.status().cluster).not.toHaveProperty('lastError')
  await expect.poll(findings).toEqual([])
})

test('the status names a Redis Cluster by its hosts, and sentinels by their master', async () => {
  const hosts = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const shown = []
  for (const registry of [{ cluster: hosts }, { sentinel: { name: 'main', nodes: hosts } }]) {
    const node = await createServer({ memory: true, cluster: { registry } })
    onTestFinished(() => node.close())
    shown.push(node.status().cluster?.registry)
  }
  expect(shown).toEqual([hosts.join(), 'main'])
})

test('the routes name what is wrong with a request', async () => {
  const node = await runningNode({ id: 'a', cluster: CALM })
  expect(await metricsOf(node)).toMatchObject({ recovering: 1 })
  for (const [path, body, code] of [
    ['/owner', undefined, 'REQUEST_INVALID'],
    ['/owner?key=', undefined, 'REQUEST_INVALID'],
    ['/owner?key=k&n=0', undefined, 'REQUEST_INVALID'],
    ['/owner?key=k&n=1.5', undefined, 'REQUEST_INVALID'],
    ['/owner?key=k&n=1001', undefined, 'REQUEST_INVALID'],
    ['/join', '{', 'JSON_INVALID'],
    ['/ping', 'null', 'REQUEST_INVALID'],
    ['/reset', '{"id":"nobody"}', 'MEMBER_UNKNOWN'],
    ['/registry', '["head"]', 'REQUEST_INVALID'],
    ['/registry?name=other', '["head"]', 'CLUSTER_MISMATCH'],
    ['/registry?name=my-cluster', '["unknown"]', 'REQUEST_INVALID'],
  ] as const)
    expect((await failure(await ask(node, path, body))).code, path).toBe(`SKERRY_${code}`)
  await node.cluster.join(far('b'))
  const owners = async (query: string) =>
    ((await (await ask(node, `/owner?key=k${query}`)).json()) as { nodes: string[] }).nodes.length
  expect([await owners(''), await owners('&n=1000')]).toEqual([1, 2])
  const keys = JSON.stringify({ keys: ['x'.repeat(2_000_000)] })
  expect(await (await ask(node, '/distribute', keys)).json()).toEqual({ added: 1 })
  expect(await (await ask(node, '/release', keys)).json()).toEqual({ removed: 1 })
})

test('the stream of events carries the message of an error', async () => {
  const node = await runningNode({ id: 'a', cluster: CALM })
  const response = await ask(node, '/events')
  await node.cluster.once('joined', () => Promise.reject(new Error('broken'))).join(far('b'))
  await node.close()
  expect(await response.text()).toContain('{"type":"error","nodeId":"a","error":"broken"}\n')
})

test('the registry of another node takes keys in batches, and passes on a lasting refusal', async () => {
  const seat = await runningNode({ id: 'a', cluster: SOON }, new PacedEnv())
  const remote = (url: string) => {
    const registry = new RemoteRegistry({ url, name: 'my-cluster' })
    onTestFinished(() => registry.close())
    return registry
  }
  const registry = remote(seat.url)
  const slots = Array.from({ length: 1025 }, (_, slot) => slot)
  const keys = new Map(slots.map((slot) => [slot, [`k${slot}`]]))
  keys.set(
    1,
    Array.from({ length: 40_001 }, (_, n) => `${n}`),
  )
  expect(await registry.addKeys(keys)).toBe(41_025)
  expect(JSON.stringify([...(await registry.keysIn(slots))])).toBe(JSON.stringify([...keys]))
  expect(await registry.removeKeys(keys)).toBe(41_025)

  await expect.poll(async () => (await registry.head()).recovering).toBe(false)
  await registry.addKeys(new Map([[0, ['k']]]))
  let sessions = 0
  // Use a new session for each try: one that never beats is soon fenced.
  const saved = async () => {
    const session = `s${++sessions}`
    await registry.openSession(session, 'a')
    const { granted } = (await registry.claim(session, 99, [0])) as { granted: [never] }
    return registry.saveCheckpoint(session, granted[0], { key: 'k', text: '7' })
  }
  await expect.poll(saved).toBe('done')
  expect([await registry.checkpoint('k'), await registry.checkpoint('l')]).toEqual(['7', undefined])

  const other = await runningNode({ id: 'b', cluster: { ...CALM, registry: seat.url } })
  await expect(remote(other.url).head()).rejects.toMatchObject({
    code: 'SKERRY_REGISTRY_ELSEWHERE',
  })
  for (const url of ['nowhere', 'ftp://host']) expect(() => remote(url)).toThrow(/'registry'/)
})

test('the commands work on the registry alone, and need an id there', async () => {
  const node = await runningNode({ id: 'a', cluster: CALM })
  await node.cluster.distribute(['k'])
  const cluster = (words: string) =>
    run(['cluster', ...words.split(' '), `--registry=${node.url}`, '--slots=4'])
  const control = await registryControl(node.url, { slots: 4 })
  onTestFinished(() => control.close())
  const stop = new AbortController()
  const events = control.events(stop.signal)[Symbol.asyncIterator]()
  const first = events.next()
  for (const [words, stdout] of [
    ['join b 127.0.0.1:1 --path=/p --zone=z --region=r --weight=2', 'b joined\n'],
    ['drain a', 'a drained\n'],
    ['keys b', 'k\n'],
    ['owner k --count=2 --json', '{"key":"k","node":"b","nodes":["b"]}\n'],
    ['join b --zone=y', 'b joined\n'],
  ] as const)
    expect(await cluster(words)).toMatchObject({ code: 0, stdout })
  await expect
    .poll(() => node.cluster.members()[1])
    .toMatchObject({ port: 1, path: '/p', zone: 'y', region: 'r', weight: 2 })
  for (const verb of ['join', 'leave', 'drain'])
    expect((await cluster(verb)).stderr).toMatch(/no node is asked/)
  expect((await first).value).toMatch(/^{"type":"joined","nodeId":"b"/)
  stop.abort()
  while (!(await events.next()).done);
})

test('the backup of a running node has the registry that it hosts', async () => {
  const options: ServerOptions = { memory: false, data: await directory(), cluster: CALM }
  const { url } = await runningNode(options)
  const { stdout } = await run(['backup', `${await directory()}/backup`, '--url', url])
  expect(JSON.parse(stdout)).toHaveProperty('parts.cluster')
})

test('a node logs for how long the first jobs wait, and when they can start', async () => {
  const logger = recorder()
  await runningNode({ id: 'a', logger, cluster: SOON }, new PacedEnv())
  const lines = () => logger.info.mock.calls.filter(([, text]) => /jobs/.test(text as string))
  await expect.poll(lines, { timeout: 30_000 }).toEqual([
    [{ cluster: 'my-cluster', waitMs: 375 }, expect.stringContaining('new jobs wait about 1 s')],
    [{ cluster: 'my-cluster' }, expect.stringContaining('jobs can start')],
  ])
})
