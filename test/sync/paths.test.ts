import { expect, test } from 'vitest'
import { HandPeer } from './hand.ts'
import { Loop, loopNode, put } from './loop.ts'

const MAIL = 'users/mia@example.org'

test('a stored peer that took only narrow paths keeps a tombstone at another path until it expires', async () => {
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
  const { known } = node.sync.context
  await known.save({ ...known.get('peer')!, anyPath: false })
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

test('nodes sync paths with special characters, also under patterns that contain such characters', async () => {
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
