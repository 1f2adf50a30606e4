import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster } from '../../src/cluster.ts'
import { followMembers, HttpTransport } from '../../src/events.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { plain } from './trio.ts'

const WRONG_NODE = { code: 'SKERRY_EVENTS_WRONG_NODE' }
const REPLICA = { key: 'k', text: '1' }

/** A server that stores every replica and has no event. Its answers name the node `id`, if given. */
async function answering(id?: string) {
  const server = createServer(({ method, url }, response) => {
    if (id !== undefined) response.setHeader('x-skerry-node', id)
    if (url!.includes('/replicas/')) response.statusCode = 404
    response.end(method === 'POST' ? '[null]' : '{"rows":[],"more":false}')
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return { port, url: `http://127.0.0.1:${port}` }
}

function transportOf(strictIds: boolean): HttpTransport {
  const transport = new HttpTransport({ strictIds, timeoutMs: 60_000 })
  onTestFinished(() => transport.close())
  return transport
}

test('the answer to a put, read or page request is rejected if it comes from an unexpected node', async () => {
  const [transport, { url }] = [transportOf(true), await answering('new')]
  const peer = { id: 'old', url }
  const [refused, stored] = [peer, { id: 'new', url }].map((to) => transport.put(to, REPLICA))
  await Promise.all([expect(refused).rejects.toMatchObject(WRONG_NODE), stored])
  await expect(transport.putMany(peer, [REPLICA])).rejects.toMatchObject(WRONG_NODE)
  await expect(transport.get(peer, 'k')).rejects.toMatchObject(WRONG_NODE)
  await expect(transport.peek(peer, 'k', 1)).rejects.toMatchObject(WRONG_NODE)
  await expect(transport.range(peer, { from: '', limit: 1 })).rejects.toMatchObject(WRONG_NODE)
})

test('a peer that names no id is believed', async () => {
  const { url } = await answering()
  expect(await transportOf(true).putMany({ id: 'old', url }, [REPLICA])).toEqual([undefined])
})

test('a program may name a peer as it likes, but not count another peer twice', async () => {
  const [transport, { url }] = [transportOf(false), await answering('n1')]
  await transport.put({ id: 'mine', url }, REPLICA)
  await transport.put({ id: 'n1', url }, REPLICA)
  await expect(transport.put({ id: 'mine', url }, REPLICA)).rejects.toMatchObject(WRONG_NODE)
})

test.each([{ url: 'http://b:1' }, { hostname: 'b', port: 1 }])(
  'two peers at %o count once, until one moves',
  async (address) => {
    const { coordinator, sent } = await plain({ replicationFactor: 3 })
    for (const id of ['old', 'new']) coordinator.addPeer({ id, ...address })
    await expect(coordinator.put('k1', 1, 'ALL')).rejects.toThrow(/2 live nodes are too few/)
    expect(await coordinator.put('k2', 1)).toMatchObject({ replicas: ['a', 'new'] })
    expect(sent).not.toContain('old')
    coordinator.addPeer({ id: 'old', url: 'http://c:1' })
    expect((await coordinator.put('k3', 1, 'ALL')).replicas).toHaveLength(3)
  },
)

test('a put in flight takes no substitute at an address that it has tried', async () => {
  const { coordinator, sent, failing, silent, answers } = await plain({ replicationFactor: 3 }, 'c')
  coordinator.addPeer({ id: 'old', url: 'http://b:1' })
  failing.add('c')
  silent.add('a').add('old')
  const put = coordinator.put('k', 1)
  coordinator.addPeer({ id: 'new', url: 'http://b:1' })
  expect(sent).toEqual(['a', 'c', 'old'])
  for (const answer of answers) answer()
  await put
})

test('of the members at one address, this node or else the latest to join gets replicas', async () => {
  const { coordinator, sent } = await plain({ replicationFactor: 4 })
  const member = (id: string, address: string, incarnation: number) =>
    ({
      id,
      address,
      incarnation,
      port: 1,
      zone: '',
      region: '',
      weight: 1,
      status: 'alive',
    }) as const
  const members = [
    member('a', 'x', 1),
    member('b', 'x', 2),
    member('c', 'y', 4),
    member('d', 'y', 3),
  ]
  followMembers(coordinator, 'a')(members)
  await coordinator.put('k', 1, 'ONE')
  expect(sent).toEqual(['a', 'c'])
})

test('the status names a member whose address was taken, before any health check', async () => {
  const options = { events: PATIENT_EVENTS, cluster: { slots: 8, monitor: false } }
  const node = await runningNode({ id: 'new', ...options })
  const cluster = await node.joined()
  const { address, port, path } = cluster.members()[0]!
  const verdict = async () => (await fetch(`${node.url}/_skerry/status?inquire`)).text()
  await cluster.join({ id: 'worker', address, port, path: '/healthz' })
  await cluster.join({ id: 'old', address, port, path })
  expect(await verdict()).toContain('The events on old are unreachable')
  await cluster.leave('old')
  expect(await verdict()).not.toContain('are unreachable')
})

test.each([{}, { fetch }])('a health check fails if another member answers (%#)', async (probe) => {
  const cluster = createCluster({ monitor: false, heartbeatTimeoutMs: 60_000, probe })
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  const [named, nameless] = [await answering('new'), await answering()]
  const check = async (id: string, { port }: { port: number }, path = '/readyz') => {
    await cluster.join({ id, address: '127.0.0.1', port, path })
    return (await cluster.pingNode(id)).outcome
  }
  expect(await check('old', named), 'a name of the caller’s choice').toBe('alive')
  expect(await check('new', named)).toBe('alive')
  expect(await cluster.pingNode('old')).toMatchObject({
    outcome: 'missed',
    reason: "the member 'new' answers at its address",
  })
  expect(await check('worker', named, '/healthz'), 'a second member in that process').toBe('alive')
  for (const id of ['one', 'two']) expect(await check(id, nameless)).toBe('alive')
})
