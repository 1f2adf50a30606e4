import { expect, test } from 'vitest'
import { decodeFrame } from '../../src/sim/frames.ts'
import { HandPeer } from './hand.ts'
import { Loop, loopNode, put } from './loop.ts'

const MAIL = 'users/mia@example.org'

test('a path that an older peer cannot store is not sent, never counts as replicated, and is listed in the status', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node')
  const peer = new HandPeer(loop, node)
  await peer.shakeHands()
  const sent: string[] = []
  loop.watcher = (frame) => {
    const { message } = decodeFrame(frame)
    if ('entries' in message) sent.push(...message.entries.map(({ path }) => path))
  }
  for (const path of ['users/zoë', MAIL, 'users/42']) await put(node, path, 1)
  await peer.say({ kind: 'ack', upTo: node.store.seq, seq: 0, aside: [] })
  expect(sent).toEqual(['users/42'])
  const [link] = node.sync.status().links
  expect(link?.unacknowledged).toBe(0)
  expect(link?.unsupportedPaths).toEqual({ count: 2, named: ['users/zoë', MAIL] })

  const { seq } = (await node.store.placed(MAIL))!
  const place = await node.sync.reserve({ level: 'ALL', timeoutMs: 1000 })
  const wait = place.wait(new Map([[MAIL, seq]]))
  node.env.advance(1000)
  expect((await wait).missing).toEqual(['peer'])
})

test('a tombstone at a path that an older peer cannot store is kept until it expires, despite acknowledgements', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node', { tombstoneTtlMs: 3_600_000 })
  const peer = new HandPeer(loop, node)
  await peer.shakeHands()
  await peer.say({ kind: 'repaired', key: 0 })
  for (const path of [MAIL, 'users/42']) {
    await put(node, path, 1)
    await node.store.write([{ path, decide: () => null }])
  }
  await peer.say({ kind: 'ack', upTo: node.store.seq, seq: 0, aside: [] })
  await peer.hangUp()
  const deletes = async () => {
    node.env.advance(120_000)
    await loop.settled()
    const { changes } = await node.store.changesAfter(0, 10)
    return changes.map(({ entry }) => entry.path)
  }
  await expect.poll(deletes).toEqual([MAIL])
  node.env.advance(3_600_000)
  await expect.poll(deletes).toEqual([])
})

test('current nodes sync paths with special characters, also under patterns that contain such characters', async () => {
  const loop = new Loop()
  const keys = ['users/*', 'straße/**', 'é']
  const leader = await loopNode(loop, 'leader', { keys })
  const node = await loopNode(loop, 'node', { leader: 'leader', keys })
  await put(leader, MAIL, 1)
  await loop.settled()
  await put(node, 'straße/"1"/ü', 2)
  await put(node, 'é', 3)
  await leader.store.write([{ path: MAIL, decide: () => null }])
  await loop.settled()
  expect(await leader.store.read('straße/"1"/ü')).toMatchObject({ data: '2' })
  expect(await leader.store.read('é')).toMatchObject({ data: '3' })
  expect(await node.store.read(MAIL)).toBe(undefined)
})
