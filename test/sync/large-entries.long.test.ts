import { expect, test } from 'vitest'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { Message } from '../../src/sync/protocol/messages.ts'
import { SILENCE_LIMIT_MS } from '../../src/sync/link/wire.ts'
import { HandPeer, hello } from './hand.ts'
import { Loop, loopNode, put, rootOf } from './loop.ts'

const LARGE = 'x'.repeat(1000)

/** Traffic of the links, from the frames that are sent. */
function listening(loop: Loop): Message[] {
  const heard: Message[] = []
  loop.watcher = (frame) => heard.push(decodeFrame(frame).message)
  return heard
}

function paths(message: Message): string[] {
  return 'entries' in message ? message.entries.map(({ path }) => path) : []
}

test('large data is sent in parts, and does not delay later writes', async () => {
  const loop = new Loop()
  const leader = await loopNode(loop, 'leader', { partsFrom: 100 })
  const node = await loopNode(loop, 'node', { leader: 'leader', partsFrom: 100 })
  await loop.settled()
  const heard = listening(loop)
  await Promise.all([put(leader, 'photo', LARGE), put(leader, 'stock', 3)])
  await loop.settled()
  expect(heard.filter(({ kind }) => kind === 'part').length).toBeGreaterThan(10)
  expect(heard.flatMap(paths)).toEqual(['stock', 'photo'])
  expect((await node.store.read('photo'))?.data).toBe(JSON.stringify(LARGE))
  expect(await rootOf(node)).toBe(await rootOf(leader))
  expect(leader.sync.status().links[0]?.unacknowledged).toBe(0)
})

test('a part that has arrived is not sent again after the link broke', async () => {
  const loop = new Loop()
  const leader = await loopNode(loop, 'leader', { partsFrom: 100 })
  const node = await loopNode(loop, 'node', { leader: 'leader', partsFrom: 100 })
  await loop.settled()
  let parts = 0
  loop.watcher = (frame) => {
    if (decodeFrame(frame).message.kind === 'part' && ++parts === 50) loop.cut()
  }
  await put(leader, 'photo', LARGE)
  await loop.settled()
  expect(await node.store.read('photo')).toBe(undefined)

  const heard = listening(loop)
  loop.cut(false)
  node.env.advance(60_000)
  await loop.settled()
  expect((await node.store.read('photo'))?.data).toBe(JSON.stringify(LARGE))
  const again = heard.filter(({ kind }) => kind === 'part') as { at: number }[]
  // The first ones ask how much is there.
  expect(again.filter(({ at }) => at > 0 && at < 400).length).toBeLessThan(4)
})

test('entries with equal large data travel without a break of the link', async () => {
  const loop = new Loop()
  const leader = await loopNode(loop, 'leader')
  const line = await loop.dial('leader')
  const node = await loopNode(loop, 'node', {
    leader: 'leader',
    transport: { dial: async () => line },
  })
  await loop.settled()
  const heard = listening(loop)
  // Delay each answer until the leader has sent all that it can.
  const [send, answers] = [line.send.bind(line), [] as Uint8Array[]]
  line.send = (frame) => void answers.push(frame)
  // Exceed twice the largest window, so that a late answer could make the next upload skip parts.
  const photo = 'x'.repeat(3_000_000)
  for (const path of ['photos/1', 'photos/2']) await put(leader, path, photo)
  for (await loop.settled(); answers.length > 0; await loop.settled()) send(answers.shift()!)
  expect(heard.filter(({ kind }) => kind === 'bye')).toEqual([])
  expect(await rootOf(node)).toBe(await rootOf(leader))
})

test('a transfer that one peer began is continued by another', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node', { partsFrom: 100 })
  const text = JSON.stringify(LARGE)
  const id = node.env.hash(text)
  const one = new HandPeer(loop, node)
  const two = new HandPeer(loop, node)
  const [first, second] = halves(text, id)
  await one.say({ ...hello, nodeId: 'one' }, first)
  await one.hangUp()
  await two.say({ ...hello, nodeId: 'two' }, first, second)
  expect(one.all('part-received')).toMatchObject([{ id, upTo: first.bytes.length }])
  expect(two.all('part-received').map(({ upTo }) => upTo)).toEqual([
    first.bytes.length,
    first.total,
  ])
})

function halves(text: string, id: string) {
  const bytes = new TextEncoder().encode(text)
  // MessagePack: a text of less than 64 Ki bytes.
  const packed = new Uint8Array([0xda, bytes.length >> 8, bytes.length & 255, ...bytes])
  const part = { kind: 'part', id, total: packed.length } as const
  const first = { ...part, at: 0, bytes: packed.subarray(0, 500) }
  return [first, { ...part, at: 500, bytes: packed.subarray(500) }] as const
}

test('a damaged or missing large value closes the link and is not stored', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node')
  const damaged = new HandPeer(loop, node)
  await damaged.say(hello, ...halves(JSON.stringify(LARGE), 'f'.repeat(64)))
  expect(damaged.bye).toBe('SKERRY_CODEC_INVALID')

  const peer = new HandPeer(loop, node)
  await peer.shakeHands()
  peer.refer = () => 'f'.repeat(64)
  const entry = { path: 'users/1', created: 5n, updated: 0n, origin: 'peer', data: '1' }
  await peer.say({ kind: 'changes', since: 0, upTo: 1, entries: [entry] })
  expect(peer.bye).toBe('SKERRY_LINK_PROTOCOL')
  expect(await node.store.read('users/1')).toBe(undefined)
})

test('on a slow connection, each received byte keeps the link alive', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node')
  const peer = new HandPeer(loop, node)
  await peer.shakeHands()
  for (let time = 0; time < 3 * SILENCE_LIMIT_MS; time += 10_000) {
    peer.its.receivedBytes = time
    node.env.advance(10_000)
    await loop.settled()
  }
  expect(peer.closed).toBe(false)
  for (let time = 0; time < SILENCE_LIMIT_MS; time += 10_000) node.env.advance(10_000)
  await loop.settled()
  expect(peer.bye).toBe('SKERRY_LINK_TIMEOUT')
})
