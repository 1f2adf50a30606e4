import { expect, test } from 'vitest'
import { HandPeer, hello, pongAt } from './hand.ts'
import { Loop, loopNode } from './loop.ts'

test('the status lists both running copies of a node with their addresses, until one stops', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node', { keys: ['users/*'] })
  const real = new HandPeer(loop, node, undefined, '10.0.0.7:4001')
  await real.shakeHands()
  expect(node.sync.status().clones).toEqual([])
  for (const port of [4002, 4003]) {
    const copy = new HandPeer(loop, node, undefined, `10.0.0.9:${port}`)
    await copy.say({ ...hello, run: 'of the copy' })
    await real.say(pongAt(node.env.now()))
    expect(copy.all('bye')[0]?.message).toContain('the other one is at 10.0.0.7:4001')
  }
  const linked = { address: '10.0.0.7:4001', linked: true }
  const refused = { address: '10.0.0.9:4003', linked: false }
  expect(node.sync.status().clones).toEqual([{ peer: 'peer', holders: [linked, refused] }])
  node.env.advance(120_000)
  expect(node.sync.status().clones).toEqual([])
})
