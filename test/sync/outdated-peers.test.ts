import { describe, expect, onTestFinished, test } from 'vitest'
import type { Server, ServerOptions } from '../../src/index.ts'
import { diagnoseSync } from '../../src/sync/findings.ts'
import { IN_MEMORY_LISTED_MS, MAX_REFUSED_PEERS } from '../../src/sync/fleet/refused-peers.ts'
import type { Hello } from '../../src/sync/protocol/messages.ts'
import { releasedBuild } from '../released/builds.ts'
import { runningNode } from '../server/running.ts'
import { alone } from './alone.ts'
import { HandPeer, hello } from './hand.ts'

async function releasedNode(options: ServerOptions) {
  const node = await (await releasedBuild('c1dcbf44')).createServer({ port: 0, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

const listPaths = async (node: Server) =>
  (await node.state.list('sales/*')).map(({ path }) => path).sort()

describe.each<[string, ServerOptions]>([
  ['default options', {}],
  ['a metered link', { metered: true, first: ['sales/*'] }],
  ['neither compression nor files', { compress: 'never', maxFileBytes: 0 }],
])('a node of 0.9.0 with %s', (_, options) => {
  test.each(['leader', 'follower'])('syncs as a %s', async (role) => {
    const startOld = (more: ServerOptions = {}) =>
      releasedNode({ memory: true, ...options, ...more })
    const leader = await (role === 'leader' ? startOld() : runningNode())
    const follower = await (role === 'leader' ? runningNode : startOld)({ leader: leader.url })
    await leader.state.set('sales/1', {})
    await follower.state.set('sales/2', {})
    for (const node of [leader, follower])
      await expect.poll(() => listPaths(node)).toEqual(['sales/1', 'sales/2'])
  })
})

describe('the refusal', () => {
  async function refusing() {
    const scene = await alone()
    const { loop, node } = scene
    const dial = async (greeting: Partial<Hello> = {}) => {
      const peer = new HandPeer(loop, node)
      await peer.say({ ...hello, oldest: 1, newest: 1, ...greeting })
      return peer
    }
    const listNodes = () =>
      diagnoseSync(node.sync.status())
        .findings!.filter(({ kind }) => kind === 'outdated')
        .map((finding) => finding.node)
    return { ...scene, dial, listNodes }
  }

  test('of protocol 1 tells the peer its cause, and is logged once for a process', async () => {
    const { dial, told } = await refusing()
    for (const peer of [await dial(), await dial()]) {
      expect(peer.bye).toBe('SKERRY_PEER_OUTDATED')
      expect(peer.all('hello')).toMatchObject([{ oldest: 2, newest: 2 }])
      expect(peer.all('resume')).toEqual([])
    }
    expect(told('outdated')).toHaveLength(1)
  })

  test.each([true, false])('is listed until the peer is forgotten; known: %s', async (isKnown) => {
    const { node, inStep, dial, listNodes, pass } = await refusing()
    if (isKnown) await (await inStep()).hangUp()
    await dial()
    await pass(IN_MEMORY_LISTED_MS)
    expect(listNodes()).toEqual(['peer'])
    await node.sync.forget('peer')
    await dial()
    expect(listNodes()).toEqual([])
    await dial({ run: 'restarted' })
    expect(listNodes()).toEqual(['peer'])
  })

  test('ends when another node reports that the peer is forgotten', async () => {
    const { node, inStep, dial, listNodes } = await refusing()
    await dial()
    const other = await inStep({ nodeId: 'other' })
    await other.say({ kind: 'forget', nodes: [['peer', node.store.time()]] })
    expect(listNodes()).toEqual([])
  })

  test('of a peer without a disk is listed only while it dials', async () => {
    const { dial, listNodes, pass } = await refusing()
    await dial({ durable: false })
    expect(listNodes()).toEqual(['peer'])
    await pass(IN_MEMORY_LISTED_MS)
    expect(listNodes()).toEqual([])
  })

  test('of many peers is one finding, and only the latest are remembered', async () => {
    const { node, dial, listNodes } = await refusing()
    for (let n = 0; n <= MAX_REFUSED_PEERS; n++) await dial({ nodeId: `shop${n}` })
    const peers = node.sync.status().outdated.map(({ peer }) => peer)
    expect(peers).toHaveLength(MAX_REFUSED_PEERS)
    expect(peers).not.toContain('shop0')
    expect(listNodes()).toEqual(['node'])
  })
})
