import { writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import type { ServerOptions } from '../../src/index.ts'
import { silent } from '../../src/server/log.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { directory } from '../server/directory.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'

const TOKEN = 'node-0123456789abcdef'
const PATIENCE = { timeout: 60_000, interval: 20 }
/** Longer than a test: what joins is not found dead. */
const CLUSTER = { slots: 16, leaseMs: LONG_LEASE_MS, heartbeatIntervalMs: 60_000 }

/** A member that takes every replica, and remembers what it was asked. */
async function member() {
  const asked: IncomingMessage[] = []
  const server = createServer((request, response) => {
    asked.push(request)
    request.resume().on('end', () => response.end('[null]'))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  return { asked, port: (server.address() as AddressInfo).port }
}

async function node(options: ServerOptions) {
  const peerTokenFile = `${await directory()}/token`
  await writeFile(peerTokenFile, TOKEN)
  const events = { ...PATIENT_EVENTS, replicationFactor: 2, sweepIntervalMs: 0 }
  const server = await runningNode({
    ...{ id: 'a', cluster: CLUSTER, events, peerTokenFile },
    ...options,
  })
  await expect.poll(() => server.status().cluster?.state, PATIENCE).toBe('joined')
  return server
}

// 0.0.0.0 leads to this machine, and is no address of loopback: so it stands for one elsewhere.
test.each<[string, string, ServerOptions, string]>([
  ['to one on this machine', '127.0.0.1', {}, `Bearer ${TOKEN}`],
  ['to all by a switch', '0.0.0.0', { allowPlainPeerToken: true }, `Bearer ${TOKEN}`],
])('the peer token is shown to members: %s', async (_to, address, options, shown) => {
  const server = await node(options)
  const { asked, port } = await member()
  await server.cluster.join({ id: 'b', address, port })
  await expect.poll(() => server.events.status().peers, PATIENCE).toBe(1)
  const { replicas } = await server.events.put(generateKey(), 1, 'ALL')
  expect(replicas).toEqual(['a', 'b'])
  const carried = asked.filter(({ url }) => url?.startsWith('/_skerry/events'))
  expect(new Set(carried.map(({ headers }) => headers.authorization))).toEqual(new Set([shown]))
})

test('a member that would get the peer token over plain HTTP is sent no event', async () => {
  const causes: string[] = []
  const logger = { ...silent, warn: (_: object, message: string) => void causes.push(message) }
  const server = await node({ logger })
  const { asked, port } = await member()
  await server.cluster.join({ id: 'b', address: '0.0.0.0', port })
  await expect.poll(() => server.events.status().peers, PATIENCE).toBe(1)
  await expect(server.events.put(generateKey(), 1, 'ALL')).rejects.toMatchObject({
    cause: { code: 'SKERRY_PEER_TOKEN_PLAIN' },
  })
  await expect.poll(() => causes.join()).toContain('--allow-plain-peer-token')
  expect(asked.filter(({ headers }) => headers.authorization)).toEqual([])
})

test('members outside of allowedPeerNetworks are not called', async () => {
  const server = await node({ allowedPeerNetworks: ['10.0.0.0/8'] })
  const { asked, port } = await member()
  for (const address of ['127.0.0.1', 'localhost']) {
    await server.cluster.join({ id: address, address, port })
    const { outcome, reason } = await server.cluster.pingNode(address)
    expect([outcome, reason]).toEqual(['missed', expect.stringContaining('allowedPeerNetworks')])
  }
  await expect.poll(() => server.events.status().peers, PATIENCE).toBe(2)
  await expect(server.events.put(generateKey(), 1, 'ALL')).rejects.toThrow()
  expect(asked).toEqual([])
  expect((await server.cluster.pingNode('a')).outcome).toBe('alive')
})
