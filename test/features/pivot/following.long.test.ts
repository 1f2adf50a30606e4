import { expect, onTestFinished, test } from 'vitest'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { GoPeer, type GoPeerOptions } from './go-peer.ts'
import { becomes, holds, shows } from '../../server/shown.ts'

const KEYS = ['users/*', 'settings']

/** A Go leader played by hand, and a node of ours that it tells of changes. */
async function leaderAndNode(options: ServerOptions = {}, sockets?: GoPeerOptions['sockets']) {
  const nodes: string[] = []
  const peer: GoPeerOptions = { keys: KEYS, nodes: () => nodes, ...(sockets && { sockets }) }
  const leader = await GoPeer.start(peer)
  const node = await runningNode({
    keys: KEYS,
    leader: leader.url,
    nodeCheckIntervalMs: 50,
    ...options,
  })
  nodes.push(node.url.slice('http://'.length))
  await becomes(() => status(node)?.active)
  return { leader, node }
}

function status(node: Server) {
  return node.pivot.status.leaders[0]
}

/** Waits until the node has nothing more to send, and has seen the leader's list. */
async function inStep(node: Server): Promise<void> {
  await becomes(() => {
    const keys = status(node)?.keys ?? []
    return keys.every(
      ({ lag, lastEntry }) => lag.entries === 0 && !lag.more && lastEntry !== undefined,
    )
  })
}

/** As another node of the leader pushes an entry that it created. */
async function postTo(
  leader: GoPeer,
  path: string,
  { created, data }: { created: bigint; data: string },
): Promise<void> {
  const body = `{"created":${created},"updated":0,"index":"${path.split('/')[1]}","data":${data}}`
  await fetch(`${leader.url}/_pivot/pivot/${path}`, { method: 'POST', body })
}

test('a node under their leader: creates, edits, deletes and a single key travel both ways', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.set('users/a', '{"n":1}')
  await leader.set('settings', '"dark"')
  await shows(node, { 'users/a': '{"n":1}', settings: '"dark"' })
  await node.state.text.set('users/b', '{"n":2}')
  await node.state.text.set('settings', '"light"')
  await holds(leader, { 'users/b': '{"n":2}', settings: '"light"' })
  await leader.set('users/b', '{"n":3}')
  await shows(node, { 'users/b': '{"n":3}' })
  await leader.delete('users/a')
  await shows(node, { 'users/a': undefined })
  await node.state.text.delete('users/b')
  await holds(leader, { 'users/b': undefined })
  await leader.delete('settings')
  await shows(node, { settings: undefined })
})

test('deleted by a pull, deleted by a sync, no catch-up without a read: both create while disconnected; after healing both have everything, without a read', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.set('users/u1', '1')
  await shows(node, { 'users/u1': '1' })
  await inStep(node)
  await leader.stop()
  await node.state.text.set('users/u2', '2')
  await leader.set('users/u3', '3')
  await leader.listen()
  const all = { 'users/u1': '1', 'users/u2': '2', 'users/u3': '3' }
  await shows(node, all)
  await holds(leader, all)
})

test('wiped by an empty leader: a leader that comes back empty and takes a write wipes nobody: it gets everything again', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.set('users/u1', '1')
  await node.state.text.set('users/u2', '2')
  await node.state.text.set('settings', '"dark"')
  await holds(leader, { 'users/u2': '2', settings: '"dark"' })
  await inStep(node)
  await leader.stop()
  leader.forget()
  await leader.set('users/u3', '3')
  await leader.listen()
  const all = { 'users/u1': '1', 'users/u2': '2', 'users/u3': '3', settings: '"dark"' }
  await shows(node, all)
  await holds(leader, all)
  expect(status(node)?.keys[0]?.rewinds).toBeGreaterThan(0)
  await becomes(() => status(node)?.keys[0]?.rewound, false)
})

test('a delete at a Go leader with a short list stands, and the leader is no unreached address', async () => {
  const { leader, node } = await leaderAndNode({ nodeCheckIntervalMs: 3_600_000 })
  await leader.set('users/a', '1')
  await shows(node, { 'users/a': '1' })
  await node.state.text.set('users/b', '2')
  await holds(leader, { 'users/b': '2' })
  await becomes(() => status(node)?.keys[0]?.lastEntry === leader.activity('users'))
  await leader.delete('users/a')
  await shows(node, { 'users/a': undefined })
  await holds(leader, { 'users/a': undefined })
  expect(status(node)?.keys[0]?.rewinds).toBe(0)
  expect(node.status().sync.waiting).toEqual([])
})

test('deleted after an error: a request that fails after a good look at the activity deletes nothing', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.set('settings', '"dark"')
  await shows(node, { settings: '"dark"' })
  leader.broken.set('GET /_pivot/pivot/settings', { status: 500, body: 'disk error' })
  await leader.set('settings', '"light"')
  await becomes(() => (status(node)?.failures ?? 0) > 1)
  await shows(node, { settings: '"dark"' })
  leader.broken.clear()
  await shows(node, { settings: '"light"' })
})

test('deletes undone: a node deletes offline, the leader edits another path: the deleted one stays away', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.set('users/u1', '1')
  await leader.set('users/u2', '2')
  await shows(node, { 'users/u1': '1', 'users/u2': '2' })
  await inStep(node)
  await leader.stop()
  await node.state.text.delete('users/u1')
  await leader.set('users/u2', '"edited"')
  await leader.listen()
  await holds(leader, { 'users/u1': undefined, 'users/u2': '"edited"' })
  await shows(node, { 'users/u1': undefined, 'users/u2': '"edited"' })
})

test('blocked by a hanging leader: a leader that accepts connections and then hangs delays no local write or read', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.stop()
  const { createServer: createTcp } = await import('node:net')
  const [, port] = leader.address.split(':')
  const mute = createTcp(() => undefined)
  await new Promise<void>((resolve) => mute.listen(Number(port), '127.0.0.1', resolve))
  onTestFinished(() => void mute.close())
  for (let i = 0; i < 100; i++) {
    await node.state.text.set(`users/${i}`, String(i))
    expect((await node.state.text.get(`users/${i}`))?.data).toBe(String(i))
  }
  await becomes(() => status(node)?.keys[0]?.lag.entries, 100)
})

test('a node that restarts while its leader is offline reports its unsent changes', async () => {
  const data = scratchDir()
  const { leader, node } = await leaderAndNode({ memory: undefined, data })
  await leader.set('users/u1', '1')
  await shows(node, { 'users/u1': '1' })
  await inStep(node)
  await leader.stop()
  for (const path of ['users/u2', 'users/u3', 'users/u3']) await node.state.text.set(path, '2')
  await node.close()
  const again = await createServer({
    ...{ data, port: 0, keys: KEYS, leader: leader.url, nodeCheckIntervalMs: 50 },
  })
  onTestFinished(() => again.close())
  await again.listen()
  const lag = () =>
    status(again)?.keys.map(({ lag: { key, entries, more } }) => [key, entries, more])
  await becomes(lag, [
    ['users/*', 2, false],
    ['settings', 0, false],
  ])
  const seconds = status(again)?.keys[0]?.lag.seconds
  expect(seconds).toBeGreaterThan(0)
  await leader.listen()
  await holds(leader, { 'users/u2': '2', 'users/u3': '2' })
  await becomes(() => lag()?.[0], ['users/*', 0, false])
})

test('wiped by a new address: a leader at another address wipes nobody, and gets what it lacks', async () => {
  const data = scratchDir()
  const { leader, node } = await leaderAndNode({ memory: undefined, data })
  await leader.set('users/u1', '1')
  await shows(node, { 'users/u1': '1' })
  await node.close()
  const other = await GoPeer.start({ keys: KEYS })
  await other.set('users/u2', '2')
  const again = await createServer({
    ...{ data, port: 0, keys: KEYS, leader: other.url, nodeCheckIntervalMs: 50 },
  })
  onTestFinished(() => again.close())
  await again.listen()
  await holds(other, { 'users/u1': '1', 'users/u2': '2' })
  await shows(again, { 'users/u1': '1', 'users/u2': '2' })
})

test('unsent changes survive a restart of the node', async () => {
  const data = scratchDir()
  const { leader, node } = await leaderAndNode({ memory: undefined, data })
  await leader.set('users/u1', '1')
  await shows(node, { 'users/u1': '1' })
  await inStep(node)
  await leader.stop()
  await node.state.text.set('users/u2', '2')
  await node.state.text.delete('users/u1')
  await node.close()
  await leader.listen()
  const again = await createServer({
    ...{ data, port: 0, keys: KEYS, leader: leader.url, nodeCheckIntervalMs: 50 },
  })
  onTestFinished(() => again.close())
  await again.listen()
  await holds(leader, { 'users/u1': undefined, 'users/u2': '2' })
})

test('a write that the leader refuses is listed, is not read as deleted, and holds up nothing', async () => {
  const { leader, node } = await leaderAndNode()
  await node.state.text.set('users/with-dash', '1')
  await node.state.text.set('users/plain', '2')
  await holds(leader, { 'users/plain': '2' })
  await becomes(() => status(node)?.keys[0]?.undeliverable.named[0]?.path, 'users/with-dash')
  expect(status(node)?.keys[0]?.undeliverable.named[0]?.status).toBe(404)
  await leader.set('users/more', '3')
  await shows(node, { 'users/more': '3', 'users/with-dash': '1' })
})

test('a delete that was inferred from a missing entry can be undone', async () => {
  const { leader, node } = await leaderAndNode()
  await leader.set('users/u1', '1')
  await leader.set('users/u2', '2')
  await shows(node, { 'users/u1': '1', 'users/u2': '2' })
  await inStep(node)
  const before = await node.store.newest('users/u1')
  await leader.delete('users/u1')
  await shows(node, { 'users/u1': undefined })
  const after = await node.store.newest('users/u1')
  expect(after).toMatchObject({ updated: before!.created, origin: before!.origin, data: null })
  const route = `${node.url}/_skerry/pivot`
  const removed = await fetch(`${route}/removed?path=users/*`)
  expect(await removed.json()).toMatchObject([{ entry: { path: 'users/u1', data: 1 } }])
  const restored = await fetch(`${route}/restore?path=users/u1`, { method: 'POST' })
  expect(await restored.json()).toMatchObject({ path: 'users/u1', data: 1 })
  await holds(leader, { 'users/u1': '1' })
})

test.each(['clock', 'all'] as const)(
  'a Go leader (sockets: %s) that forgets a delete with an older write loses nothing, and brings nothing back',
  async (sockets) => {
    const { leader, node } = await leaderAndNode({ nodeCheckIntervalMs: 3_600_000 }, sockets)
    await leader.set('users/u1', '1')
    await leader.set('users/u2', '2')
    await shows(node, { 'users/u1': '1', 'users/u2': '2' })
    await inStep(node)
    const { created } = leader.entries.get('users/u1')!
    // The newest entry goes, and a node that came back posts what it wrote before that: lastEntry falls.
    leader.entries.delete('users/u2')
    await postTo(leader, 'users/u0', { created: created - 1n, data: '0' })
    expect(leader.activity('users')).toBe(created)
    await shows(node, { 'users/u0': '0', 'users/u1': '1', 'users/u2': undefined })
    await holds(leader, { 'users/u0': '0', 'users/u1': '1', 'users/u2': undefined })
  },
)

/** A leader that was emptied, and that others filled in part before the node looks again. */
async function reseeded(sockets: GoPeerOptions['sockets']) {
  const { leader, node } = await leaderAndNode({ nodeCheckIntervalMs: 3_600_000 }, sockets)
  for (const i of [1, 2, 3]) await leader.set(`users/u${i}`, String(i))
  await shows(node, { 'users/u1': '1', 'users/u2': '2', 'users/u3': '3' })
  await inStep(node)
  const kept = leader.entries.get('users/u3')!
  leader.forget()
  leader.entries.set('users/u3', kept)
  await leader.set('users/u4', '4')
  return { leader, node }
}

test('a Go leader that forgot and was filled again by others before the next look gets what it still lacks', async () => {
  const { leader, node } = await reseeded('all')
  const all = { 'users/u1': '1', 'users/u2': '2', 'users/u3': '3', 'users/u4': '4' }
  // The same list could follow from two deletes, so somebody has to decide.
  await becomes(() => node.pivot.status.withheld, 2)
  const released = await fetch(`${node.url}/_skerry/pivot/release?path=users/*`, { method: 'POST' })
  expect(await released.json()).toEqual({ count: 2 })
  await holds(leader, all)
  await shows(node, all)
})

test('without a socket to detect restarts, a wiped and refilled leader causes deletes, which can be undone', async () => {
  const { node } = await reseeded('none')
  await shows(node, { 'users/u1': undefined, 'users/u3': '3', 'users/u4': '4' })
  const removed = await node.pivot.removed('users/*', 10)
  expect(removed.map(({ entry }) => entry.path).sort()).toEqual(['users/u1', 'users/u2'])
})
