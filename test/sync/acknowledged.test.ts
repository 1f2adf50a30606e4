import { expect, test, vi } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import type { Message } from '../../src/sync/protocol/messages.ts'
import { PING_INTERVAL_MS } from '../../src/sync/link/wire.ts'
import { HandPeer } from './hand.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'
import { SlowEngine } from './slow-engine.ts'

// A tombstone may go once its acknowledgement is settled: the peer has it, and whatever older version the peer had
// sent before has arrived.

interface Scene {
  readonly engine: SlowEngine
  readonly node: LoopNode
  readonly peer: HandPeer
  /** Lets the node keep what it learnt, as it does now and then. */
  readonly tick: () => Promise<void>
  /** Up to where the node holds its feed for settled at the peer. */
  readonly settled: () => number
}

/** A node with one write, which has seen its peer repaired. */
async function scene(): Promise<Scene> {
  const loop = new Loop()
  const engine = new SlowEngine()
  const node = await loopNode(loop, 'node', { engine })
  const peer = new HandPeer(loop, node)
  await peer.shakeHands()
  await peer.say({ kind: 'repaired', key: 0 })
  await put(node, 'users/1', 1)
  await loop.settled()
  const tick = async (): Promise<void> => {
    node.env.advance(PING_INTERVAL_MS)
    await loop.settled()
  }
  const settled = () => node.store.acknowledged('peer', 'users/*')?.seq ?? 0
  return { engine, node, peer, tick, settled }
}

const older: Entry = { path: 'users/2', created: 1n, updated: 0n, origin: 'peer', data: '1' }

const acknowledged = (seq: number): Message => ({ kind: 'ack', upTo: 1, seq, aside: [] })

test("an acknowledgement is settled once the peer's own changes up to that moment are here", async () => {
  const { peer, tick, settled } = await scene()
  await peer.say(acknowledged(5))
  await peer.say({ kind: 'changes', since: 0, upTo: 4, entries: [] })
  await tick()
  expect(settled()).toBe(0)
  await peer.say({ kind: 'changes', since: 4, upTo: 5, entries: [older] })
  await tick()
  expect(settled()).toBe(1)
})

test('an acknowledgement that settles during the last save of a repair is saved too', async () => {
  const loop = new Loop()
  const node = await loopNode(loop, 'node')
  const peer = new HandPeer(loop, node)
  await peer.shakeHands()
  await put(node, 'users/1', 1)
  await peer.say(acknowledged(0))
  const tick = async (): Promise<void> => {
    node.env.advance(PING_INTERVAL_MS)
    await loop.settled()
  }
  const save = node.store.saveAcknowledgements.bind(node.store)
  vi.spyOn(node.store, 'saveAcknowledgements').mockImplementationOnce(async (acks) => {
    await tick()
    return save(acks)
  })
  await peer.say({ kind: 'repaired', key: 0 })
  await expect.poll(() => peer.all('settled')).toHaveLength(1)
  await tick()
  expect(node.store.acknowledged('peer', 'users/*')?.seq).toBe(1)
})

test('no acknowledgement is settled while a repair merges older versions, nor after their write has failed', async () => {
  for (const outcome of ['done', 'failed'] as const) {
    const { engine, peer, tick, settled } = await scene()
    engine.slow = true
    await peer.say({ kind: 'push', id: 1, key: 0, entries: [older], fresh: [], seq: 0 })
    expect(engine.waiting).toHaveLength(1)
    await peer.say(acknowledged(0))
    await tick()
    engine.slow = false
    engine.waiting.shift()!(outcome)
    await peer.say()
    expect(settled()).toBe(0)
    await tick()
    expect(settled()).toBe(outcome === 'done' ? 1 : 0)
  }
})
