import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fastify } from 'fastify'
import { afterEach, describe, expect, test } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { RemoteRegistry } from '../../src/cluster/registry/remote.ts'
import { perform, readResult } from '../../src/cluster/registry/verbs.ts'
import type { Env } from '../../src/core/env.ts'
import { skerryError } from '../../src/core/errors.ts'
import { authenticate, openAccess } from '../../src/server/access/access.ts'
import { registryRoutes } from '../../src/cluster/server/registry.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { Streams } from '../../src/cluster/server/streams.ts'
import { until } from '../support/redis-server.ts'
import { surviving } from '../support/surviving.ts'
import { registrySuite } from '../../src/testing.ts'
import { PacedEnv } from './leases.ts'

const endings: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const end of endings.splice(0).reverse()) await end()
})

/** A registry that is served over HTTP, and its address. */
async function servedRegistry(
  name = 'suite',
  env: Env = machineEnv,
): Promise<{ url: string; restart: () => void; cut: () => void }> {
  let registry = new EmbeddedRegistry(env, { shared: true })
  const streams = new Streams(machineEnv)
  const app = fastify({ forceCloseConnections: true })
  const registryFor = (asked: string) => {
    if (asked === name) return registry
    throw skerryError('CLUSTER_MISMATCH', 'the name', name, asked)
  }
  authenticate(app, openAccess)
  registryRoutes(app, { registryFor }, streams)
  endings.push(async () => {
    streams.close()
    await app.close()
  })
  const restart = (): void => {
    registry = new EmbeddedRegistry(env, { shared: true })
  }
  const cut = (): void => app.server.closeAllConnections()
  return { url: await app.listen({ host: '127.0.0.1', port: 0 }), restart, cut }
}

function remote(url: string, name = 'suite'): RemoteRegistry {
  const registry = new RemoteRegistry({ url, name })
  endings.push(() => registry.close())
  return registry
}

describe('registry: with another server', () => {
  registrySuite({
    test,
    create: async () => {
      const { url } = await servedRegistry()
      return { registry: remote(url), other: remote(url) }
    },
  })
})

test('a registry of another name is refused, with both names', async () => {
  const { url } = await servedRegistry()
  await expect(remote(url, 'other').open(16)).rejects.toMatchObject({
    code: 'SKERRY_CLUSTER_MISMATCH',
    message: expect.stringContaining('suite') as string,
  })
})

test.each([
  ['no array', '{}'],
  ['no verb', '["drop"]'],
  ['a verb of objects', '["constructor"]'],
  ['a wrong argument', '["keysIn","1"]'],
  [
    'a table that is none',
    '["commit",{"base":0,"members":[],"left":[],"moves":[],"owners":"{","slots":4}]',
  ],
  [
    'a member that is none',
    '["commit",{"base":0,"members":[{"id":""}],"left":[],"moves":[],"owners":"[]","slots":4}]',
  ],
  [
    'a table of a billion slots',
    '["commit",{"base":0,"members":[],"left":[],"moves":[],"owners":"[]","slots":1e9}]',
  ],
])('an invalid registry request is refused: %s', async (_what, body) => {
  const { url } = await servedRegistry()
  const headers = { 'content-type': 'application/json' }
  const path = '/_skerry/cluster/registry?name=suite'
  const response = await fetch(new URL(path, url), { method: 'POST', headers, body })
  expect(response.status).toBeGreaterThanOrEqual(400)
  expect(await remote(url).head()).toMatchObject({ version: 0 })
})

test('without its server every verb fails, and says where the server should be', async () => {
  const registry = remote('http://127.0.0.1:1')
  await expect(registry.head()).rejects.toMatchObject({
    code: 'SKERRY_REGISTRY_UNAVAILABLE',
    message: expect.stringContaining('http://127.0.0.1:1') as string,
  })
})

test('a registry that forgets everything is refilled by its clients, and a worker keeps its slots', async () => {
  const time = new PacedEnv()
  const { url, restart } = await servedRegistry('my-cluster', time)
  const options = { registry: url, slots: 64, leaseMs: 1_000, heartbeatIntervalMs: 3_600_000 }
  const clusters = [time.cluster(options), time.cluster(options)] as const
  for (const cluster of clusters) endings.push(() => cluster.destroy())
  const [one, two] = clusters
  await Promise.all([one.start(), two.start()])
  await one.join({ id: 'a', address: '127.0.0.1', port: 1 })
  await two.join({ id: 'b', address: '127.0.0.1', port: 2 })
  await until(() => one.members().length === 2 && two.members().length === 2, 'one view')
  const owners = ['x', 'y', 'z'].map((key) => one.getKeyNode(key))
  expect(['x', 'y', 'z'].map((key) => two.getKeyNode(key))).toEqual(owners)
  const worker = one.worker('a')
  await worker.start()
  await until(() => worker.rights().length === 64, 'its rights')

  const before = one.status().version
  restart()
  await until(() => one.status().recovering, 'a recovery')
  expect(worker.rights()).toHaveLength(64)
  await two.join({ id: 'c', address: '127.0.0.1', port: 3 })
  await until(() => one.members().length === 3, 'the newcomer')
  expect(one.status().version).toBeGreaterThan(before)
  await two.worker('c').start()
  await until(() => worker.rights().length === 32, 'the handover')
})

test('credentials that can not be read end no process: notices are asked for again', async () => {
  const { url, cut } = await servedRegistry()
  let asked = 0
  let isReadable = true
  const headers = (): Record<string, string> => {
    asked++
    if (isReadable) return {}
    throw new Error('ENOENT: no such file')
  }
  const registry = new RemoteRegistry({ url, name: 'suite', headers })
  endings.push(() => registry.close())
  await registry.open(16)
  await surviving(async () => {
    isReadable = false
    const before = asked
    cut()
    await until(() => asked >= before + 2, 'two attempts')
    isReadable = true
    const notices: string[] = []
    registry.subscribe(({ type }) => notices.push(type))
    while (notices.length === 0) await registry.publish({ type: 'changed' })
  })
})

test('a notice may arrive in pieces, an endless line is dropped, and closing ends the stream', async () => {
  const streams: ServerResponse[] = []
  const server = createServer(({ method }, response) => {
    if (method === 'POST') return void response.end('[]')
    streams.push(response)
    response.write('\n{"type":"changed"}\n{"type":')
  })
  endings.push(async () => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const registry = remote(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const heard: string[] = []
  registry.subscribe(({ type }) => heard.push(type))
  await registry.open(1)
  await until(() => heard.length === 1, 'the first notice')
  streams[0]!.write(`"vouch","id":"a","incarnation":1}\n${'x'.repeat(65_537)}`)
  await until(() => heard.length === 3, 'a new stream')
  expect(heard).toEqual(['changed', 'vouch', 'changed'])
  await Promise.all([once(streams[1]!, 'close'), registry.close()])
})

test('the errors about damaged records reach another process', async () => {
  const registry = new EmbeddedRegistry(machineEnv)
  const snapshot = { ...(await registry.read()), faults: [new Error('damaged')] }
  registry.read = async () => snapshot
  const answer = JSON.stringify(await perform(registry, ['read']))
  expect(readResult('read', JSON.parse(answer) as unknown[])).toEqual(snapshot)
})

test.each([
  ['{"message":"busy"}', 'busy'],
  ['null', 'HTTP 502'],
  ['[]', 'HTTP 502'],
])('the refusal %s of a proxy makes the registry unavailable', async (body, why) => {
  const server = createServer((_, response) => response.writeHead(502).end(body))
  endings.push(async () => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await expect(remote(url).head()).rejects.toMatchObject({
    code: 'SKERRY_REGISTRY_UNAVAILABLE',
    message: expect.stringContaining(`${url}: ${why}`) as string,
  })
})
