import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { runningNode } from '../../server/running.ts'
import { GoPeer } from './go-peer.ts'
import { goEntry, type Script, ScriptedPeer } from './scripted-peer.ts'
import { becomes, shows } from '../../server/shown.ts'

// What was seen with real pivot nodes under a Skerry leader, each played by a peer that answers as they did.

const KEYS = ['users/*', 'settings']
const ASKING = { 'user-agent': 'Go-http-client/1.1' }

function leaderWith(options: ServerOptions = {}): Promise<Server> {
  return runningNode({ keys: KEYS, nodesKey: 'things/*', nodeCheckIntervalMs: 50, ...options })
}

async function register(leader: Server, address: string): Promise<void> {
  const [ip, port] = address.split(':')
  await leader.state.set(`things/n${port}`, { ip, port: Number(port) })
}

async function activity(leader: Server): Promise<{ status: number; last: bigint }> {
  const answer = await fetch(`${leader.url}/_pivot/activity/users`, { headers: ASKING })
  const [digits = '0'] = /\d+/.exec(await answer.text()) ?? []
  return { status: answer.status, last: BigInt(digits) }
}

/** A node that asks its leader for news whenever it is called. */
async function askingNode(leader: Server, script: Script = {}): Promise<ScriptedPeer> {
  return ScriptedPeer.start({
    ...script,
    asked: async (request) => {
      await script.asked?.(request)
      const key = /synchronize\/pivot\?key=([^/]+)/.exec(request.url ?? '')?.[1]
      if (key !== undefined)
        await fetch(`${leader.url}/_pivot/activity/${key}`, { headers: ASKING })
    },
  })
}

test.each(['its registered address', '0.0.0.0:8800', undefined])(
  'a write of a Go node leaves lastEntry above its time, whatever it names as its origin: %s',
  async (origin) => {
    const leader = await leaderWith()
    const node = await askingNode(leader)
    await register(leader, node.address)
    const time = BigInt(Date.now()) * 1_000_000n + 999_999n
    const from = origin === 'its registered address' ? node.address : origin
    const answer = await fetch(`${leader.url}/_pivot/pivot/users/a`, {
      ...{ method: 'POST', body: goEntry('a', time, { updated: time }) },
      headers: { ...ASKING, ...(from !== undefined && { 'x-pivot-originator': from }) },
    })
    expect(answer.status).toBe(200)
    await becomes(async () => (await activity(leader)).last > time)
  },
)

test('a Go node whose last act was a delete, while it was disconnected, finds what it lacks', async () => {
  const leader = await leaderWith()
  await leader.state.text.set('users/a', '1')
  const time = BigInt(Date.now() + 3000) * 1_000_000n
  const node = await askingNode(leader, { last: { users: time } })
  await register(leader, node.address)
  await becomes(async () => (await activity(leader)).last > time)
})

test('a Go node that lacks nothing is not brought to fetch the list when it comes back', async () => {
  const leader = await leaderWith()
  await leader.state.text.set('users/a', '"a"')
  const { last } = await activity(leader)
  const node = await askingNode(leader, { lists: { users: [goEntry('a', last)] } })
  await register(leader, node.address)
  await becomes(() => leader.pivot.status.nodes[0]?.healthy)
  expect((await activity(leader)).last).toBe(last)
})

test("changes are delayed for a Go node's address until its writes are fetched, and an offline node blocks nobody", async () => {
  const leader = await leaderWith({ nodeCheckIntervalMs: 3_600_000 })
  const node = new GoPeer({ keys: KEYS, leader: leader.url.replace('http://', '') })
  await node.listen()
  await node.stop()
  await register(leader, node.address)
  await becomes(() => leader.pivot.status.nodes[0]?.reason.includes('ECONNREFUSED'))
  expect((await activity(leader)).status).toBe(503)
  await becomes(async () => (await activity(leader)).status, 200)
  // It created something while it was disconnected, the leader wrote later, and somebody reads it at once.
  await node.set('users/mine', '"mine"')
  await leader.state.text.set('users/theirs', '"theirs"')
  await node.listen()
  expect(await node.read('users/mine')).toBe('"mine"')
  await shows(leader, { 'users/mine': '"mine"' })
  await becomes(() => node.data('users/theirs'), '"theirs"')
  expect(node.data('users/mine')).toBe('"mine"')
  await node.stop()
})

test('a Go node that answers requests but never polls for changes is reported as unhealthy, with that reason', async () => {
  const leader = await leaderWith()
  const node = await ScriptedPeer.start()
  await register(leader, node.address)
  const health = () => leader.pivot.status.nodes[0]
  await becomes(() => health()?.reason.includes('never asks for news'))
  expect(health()).toMatchObject({ healthy: false, compatible: true })
  expect(health()?.lag.every(({ more }) => more)).toBe(true)
})

test("a Go node's unsent entries are fetched before it fetches the list", async () => {
  const leader = await leaderWith()
  const node = await askingNode(leader)
  await register(leader, node.address)
  await becomes(() => leader.pivot.status.nodes[0]?.healthy)
  await becomes(() => leader.pivot.status.nodes[0]?.lag.every(({ more }) => !more))
  node.script.lists = { users: [goEntry('fresh', BigInt(Date.now()) * 1_000_000n)] }
  const list = await fetch(`${leader.url}/_pivot/pivot/users/*`, { headers: ASKING })
  expect(await list.json()).toMatchObject([{ index: 'fresh', data: 'fresh' }])
})

test('entries that Go nodes cannot store are left out of their lists, and trigger no fetch', async () => {
  const leader = await leaderWith()
  await leader.state.text.set('users/plain', '1e300')
  const { last } = await activity(leader)
  await leader.state.text.set('users/mia@x.org', '1')
  await leader.state.text.set('users/huge', '{"mass":[1e400]}')
  await leader.state.text.set('users/name', '"1e400"')
  await leader.state.text.delete('users/name')
  const list = await fetch(`${leader.url}/_pivot/pivot/users/*`, { headers: ASKING })
  expect(await list.json()).toMatchObject([{ index: 'plain' }])
  expect(leader.pivot.status.unsupportedPaths).toEqual([{ key: 'users/*', count: 2 }])
  await leader.state.text.set('users/mia@x.org', '2')
  await leader.state.text.delete('users/mia@x.org')
  const after = (await activity(leader)).last
  await leader.state.text.set('users/huge', '-1e999')
  expect((await activity(leader)).last).toBe(after)
  expect(after).toBeGreaterThan(last)
})

test('a long list comes compressed to those who ask for that', async () => {
  const leader = await leaderWith()
  const text = JSON.stringify('long '.repeat(10_000))
  await leader.state.text.set('users/a', text)
  const list = (encoding: string) =>
    fetch(`${leader.url}/_pivot/pivot/users/*`, {
      headers: { ...ASKING, 'accept-encoding': encoding },
    })
  const packed = await list('gzip')
  expect(packed.headers.get('content-encoding')).toBe('gzip')
  expect(await packed.text()).toContain(text)
  expect((await list('identity')).headers.get('content-encoding')).toBeNull()
})

function post(leader: Server, index: string, time: bigint): Promise<Response> {
  const asked = { method: 'POST', body: goEntry(index, time), headers: ASKING }
  return fetch(`${leader.url}/_pivot/pivot/users/${index}`, asked)
}

test('a version that overrules a late write keeps its place before writes that are still on their way', async () => {
  const leader = await leaderWith()
  await post(leader, 'a', 2000n)
  await post(leader, 'a', 1000n)
  expect((await leader.store.read('users/a'))?.updated).toBe(2002n)
})

test('a write whose push failed between two checks arrives without a further read or write', async () => {
  const leader = await leaderWith()
  const node = await askingNode(leader)
  await register(leader, node.address)
  await becomes(() => leader.pivot.status.nodes[0]?.lag.every(({ more }) => !more))
  node.script.lists = { users: [goEntry('unsent', 5000n)] }
  node.script.last = { users: 5000n }
  await shows(leader, { 'users/unsent': '"unsent"' })
})

test('a node that stops polling is detected though only one key changes', async () => {
  const leader = await leaderWith()
  const node = await askingNode(leader)
  await register(leader, node.address)
  await becomes(() => leader.pivot.status.nodes[0]?.lag.every(({ more }) => !more))
  delete node.script.asked
  await leader.state.set('users/a', 1)
  await becomes(() => leader.pivot.status.nodes[0]?.reason.includes('never asks for news'))
})

test('a Go node that lost a tie is offered the winner under a later time', async () => {
  const leader = await leaderWith()
  await leader.state.set('users/a', 'ours')
  const { created } = (await leader.store.read('users/a'))!
  const node = await askingNode(leader, { lists: { users: [goEntry('a', created)] } })
  await register(leader, node.address)
  await becomes(async () => (await leader.store.read('users/a'))?.updated, created + 1n)
  await shows(leader, { 'users/a': '"ours"' })
})

test('a Go node that wrote last and lacks only a delete finds it', async () => {
  const leader = await leaderWith()
  await leader.state.set('users/a', 1)
  await leader.state.delete('users/a')
  const time = BigInt(Date.now() + 30_000) * 1_000_000n
  const lists = { users: [goEntry('a', 10n), goEntry('b', time)] }
  await register(leader, (await askingNode(leader, { lists, last: { users: time } })).address)
  await becomes(async () => (await activity(leader)).last > time)
})
