import { createServer as createHttp } from 'node:http'
import type { AddressInfo } from 'node:net'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { Fleet, KEYS, type Member, type TransportChoice, TRANSPORTS } from './fleet.ts'
import { becomes, shows } from '../../server/shown.ts'

// The defects of pivot in operation, between Skerry nodes over real sockets, by each transport.
// Those that lose or hide data are in defects.test.ts.

const LIMIT_MS = 60_000

async function put({ server }: Member, path: string, json: string): Promise<void> {
  await server.state.text.set(path, json)
}

/** A leader and a node that have `users/u1`. */
async function pair(choice: TransportChoice): Promise<{ fleet: Fleet; node: Member }> {
  const fleet = await Fleet.start(choice, [{}, {}])
  const [node] = fleet.nodes as [Member]
  await put(fleet.leader, 'users/u1', '1')
  await shows(node.server, { 'users/u1': '1' })
  return { fleet, node }
}

/** True if the first node, where there is one, has been told of every change. */
function isTold({ pivot }: Pick<Server, 'pivot'>): boolean {
  const lag = pivot.status.nodes[0]?.lag
  return lag?.every(({ entries, more }) => entries === 0 && !more) === true
}

/** Bytes that one change of the leader costs with so many entries in the key: the cheapest of five. */
async function costOfChange({ fleet, node }: Awaited<ReturnType<typeof pair>>, entries: number) {
  const { server: leader } = fleet.leader
  const padding = `"${'x'.repeat(100)}"`
  for (let i = 0; i < entries; i++) await leader.state.text.set(`users/k${i}`, padding)
  await shows(node.server, { [`users/k${entries - 1}`]: padding })
  const isQuiet = () => (leader.status().sync.links[0]?.unacknowledged ?? 0) === 0 && isTold(leader)
  await becomes(isQuiet)
  const costs: number[] = []
  for (let i = 0; i < 5; i++) {
    const before = node.gates[1]!.bytes
    await leader.state.text.set('users/u1', `"${entries} ${i}"`)
    await shows(node.server, { 'users/u1': `"${entries} ${i}"` })
    await becomes(isQuiet)
    costs.push(node.gates[1]!.bytes - before)
  }
  return Math.min(...costs)
}

for (const { transport, ...choice } of TRANSPORTS) {
  describe(transport, { timeout: LIMIT_MS }, () => availability(choice))
  describe(transport, { timeout: LIMIT_MS }, () => perimeter(choice))
}

function availability(choice: TransportChoice): void {
  test('blocked by a hanging leader: a leader that takes connections and hangs delays no local write or read', async () => {
    const { fleet, node } = await pair(choice)
    for (const gate of node.gates) gate.hang()
    const all: Record<string, string> = {}
    for (let i = 0; i < 100; i++) {
      all[`users/k${i}`] = String(i)
      await put(node, `users/k${i}`, String(i))
      const answer = await fetch(`${node.server.url}/users/k${i}`)
      expect(await answer.json()).toMatchObject({ data: i })
    }
    expect(await fleet.leader.server.store.read('users/k0')).toBeUndefined()
    await node.heal()
    await shows(fleet.leader.server, all)
  })

  test('cost of the whole list: a change costs the same however many entries', async () => {
    const both = await pair(choice)
    const few = await costOfChange(both, 10)
    const many = await costOfChange(both, 2000)
    // The list is 400 kB by then. By /_pivot looks at the leader's activity may fall into a change.
    expect(many - few).toBeLessThan(choice.nativeLink ? 200 : 20_000)
  })

  test('cost of the whole list: a change costs nothing of other keys', async () => {
    const { fleet, node } = await pair(choice)
    for (let i = 0; i < 2000; i++) await put(fleet.leader, `users/k${i}`, `"${'x'.repeat(100)}"`)
    await shows(node.server, { 'users/k1999': `"${'x'.repeat(100)}"` })
    await becomes(() => isTold(fleet.leader.server))
    const carried = () => node.gates.reduce((sum, { bytes }) => sum + bytes, 0)
    const costs: number[] = []
    for (const theme of ['"dark"', '"light"', '"grey"', '"blue"', '"green"']) {
      const before = carried()
      await put(fleet.leader, 'settings', theme)
      await shows(node.server, { settings: theme })
      costs.push(carried() - before)
    }
    // Take the cheapest change, since the link's first repair may still run beside the others.
    expect(Math.min(...costs)).toBeLessThan(20_000)
  })

  test('no catch-up without a read: a node disconnected during a write has it after healing, without a read or another write', async () => {
    const { fleet, node } = await pair(choice)
    await node.cut()
    await put(fleet.leader, 'users/u2', '2')
    await becomes(() => fleet.leader.server.pivot.status.nodes[0]?.healthy, false)
    await node.heal()
    await shows(node.server, { 'users/u1': '1', 'users/u2': '2' })
    await becomes(() => fleet.leader.server.pivot.status.nodes[0]?.healthy)
  })

  test('skipped by an originator flag: a delete of what was never there hides no later write of it', async () => {
    const { fleet, node } = await pair(choice)
    await node.server.state.text.delete('users/u2')
    await fetch(
      `${fleet.leader.server.url}/_pivot/pivot/users/u3/${BigInt(Date.now()) * 1_000_000n}`,
      {
        method: 'DELETE',
        headers: { 'x-pivot-originator': node.gates[0]!.address },
      },
    )
    await put(fleet.leader, 'users/u2', '2')
    await put(fleet.leader, 'users/u3', '3')
    await shows(node.server, { 'users/u2': '2', 'users/u3': '3' })
    await put(node, 'users/u2', '"back"')
    await shows(fleet.leader.server, { 'users/u2': '"back"' })
  })

  test('wiped by a new address: a node whose leader moves to another address wipes nothing, and brings along what is unsent', async () => {
    const data = scratchDir()
    const nodeOptions = { memory: false, data }
    const fleet = await Fleet.start(choice, [{}, { server: nodeOptions }])
    const [node] = fleet.nodes as [Member]
    await put(fleet.leader, 'users/u1', '1')
    await shows(node.server, { 'users/u1': '1' })
    await node.cut()
    await put(node, 'users/unsent', '"mine"')
    await node.close()
    const other = await runningNode({ keys: KEYS, nativeLink: choice.nativeLink })
    await other.state.text.set('users/u2', '2')
    const again = await node.start({ leader: other.url })
    const all = { 'users/u1': '1', 'users/u2': '2', 'users/unsent': '"mine"' }
    await shows(other, all)
    await shows(again, all)
  })

  test('endless retries: nodes in sync change nothing, and fail at nothing, however often they look', async () => {
    const { fleet, node } = await pair(choice)
    const { pivot, store } = fleet.leader.server
    const checked = () => pivot.status.nodes[0]?.lastCheck ?? 0n
    await becomes(() => isTold({ pivot }))
    const before = [store.seq, node.server.store.seq]
    for (let round = 0; round < 10; round++) {
      const last = checked()
      await fetch(`${node.server.url}/_pivot/synchronize/node`)
      await becomes(() => checked() > last)
    }
    expect([store.seq, node.server.store.seq]).toEqual(before)
    expect(node.server.pivot.status.leaders[0]).toMatchObject({ failures: 0, lastError: undefined })
    expect(node.server.status().sync.waiting).toEqual([])
  })

  test('deadlock: both write one path at once, over and over: no deadlock, and one value in the end', async () => {
    const { fleet, node } = await pair(choice)
    const writing = [fleet.leader, node].map(async (member) => {
      for (let i = 0; i < 50; i++) await put(member, 'users/u1', `"${member.id}${i}"`)
    })
    await Promise.all(writing)
    const stored = async ({ server }: Member) => server.store.newest('users/u1')
    await becomes(async () => (await stored(node))?.data === (await stored(fleet.leader))?.data)
    expect((await stored(node))?.data).toMatch(/49"$/)
  })
}

function perimeter(choice: TransportChoice): void {
  test('open to everybody: a caller outside the cluster reads, writes and deletes nothing, and learns nothing by registering', async () => {
    const secretFile = `${scratchDir()}/secret`
    writeFileSync(secretFile, 'a secret that is long enough for a cluster')
    // Nodes reach each other by gates, which have ports of their own.
    const server = { secretFile, allowedHosts: ['127.0.0.1'] }
    const fleet = await Fleet.start(choice, [{ server }, { server }])
    const [node] = fleet.nodes as [Member]
    await put(fleet.leader, 'users/u1', '"private"')
    await shows(node.server, { 'users/u1': '"private"' })
    await refusesAll(fleet.leader.server)
    await learnsNothing(fleet.leader)
    const stranger = await runningNode({
      ...{ keys: KEYS, leader: fleet.leader.server.url, nodeCheckIntervalMs: 50 },
      nativeLink: choice.nativeLink,
    })
    await stranger.state.text.set('users/u1', '"forged"')
    const { pivot, status } = { pivot: stranger.pivot, status: () => stranger.status() }
    await becomes(() => {
      const [leader] = pivot.status.leaders
      const [waiting] = status().sync.waiting
      return (leader?.lastError ?? waiting?.lastError ?? '') !== ''
    })
    await shows(fleet.leader.server, { 'users/u1': '"private"' })
    await shows(stranger, { 'users/u1': '"forged"' })
  })

  test('ignored globs: a key with several globs is kept in sync', async () => {
    const keys = ['users/*/posts/*']
    const { nativeLink } = choice
    const leader = await runningNode({ keys, nativeLink })
    const node = await runningNode({ keys, nativeLink, leader: leader.url })
    await leader.state.text.set('users/1/posts/2', '"post"')
    await node.pivot.pull(undefined)
    await node.state.text.set('users/2/posts/1', '"reply"')
    const all = { 'users/1/posts/2': '"post"', 'users/2/posts/1': '"reply"' }
    await shows(leader, all)
    await shows(node, all)
  })
}

/** Every route that tells or changes anything wants a signature. */
async function refusesAll({ url }: Server): Promise<void> {
  const route = `${url}/_pivot/pivot/users`
  const body = '{"created":1,"updated":0,"data":"forged"}'
  const answers = [
    fetch(`${route}/*`),
    fetch(`${route}/u1`, { method: 'POST', body }),
    fetch(`${route}/u1/${2n ** 62n}`, { method: 'DELETE' }),
    fetch(`${url}/_pivot/activity/users`),
    fetch(`${url}/_pivot/health/nodes`),
  ]
  for (const answer of await Promise.all(answers)) expect(answer.status).toBe(401)
}

/** A rogue address under `nodesKey` is asked who it is, and told nothing. */
async function learnsNothing(leader: Member): Promise<void> {
  const seen = new Set<string>()
  const rogue = createHttp((request, response) => {
    request.resume()
    seen.add(`${request.method} ${request.url}`)
    response.end('{"protocol":"2.0"}')
  })
  await once(rogue.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void rogue.close())
  const { port } = rogue.address() as AddressInfo
  await leader.server.state.set('things/rogue', { ip: '127.0.0.1', port })
  await becomes(() =>
    leader.server.pivot.status.nodes.some(
      ({ lastCheck, address }) => address.endsWith(`:${port}`) && lastCheck > 0n,
    ),
  )
  const told = [...seen].filter(
    (request) => request.startsWith('POST') || request.includes('private'),
  )
  expect(told).toEqual([])
}
