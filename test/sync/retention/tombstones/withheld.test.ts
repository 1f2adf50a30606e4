import { expect, test } from 'vitest'
import { collectedTo, horizonOf } from '../../../../src/sync/retention/tombstones/stale-peer.ts'
import { ack, alone, entry } from '../../alone.ts'
import { HandPeer, hello, streamFrom } from '../../hand.ts'
import { type LoopNode, loopNode } from '../../loop.ts'

async function withhold({ store }: LoopNode, peer: string, ...paths: string[]): Promise<void> {
  await store.raiseHorizons([{ key: 'users/*', stamp: 9n }])
  await store.merge(
    paths.map((path) => entry(path)),
    { peer, doubted: new Set(paths) },
  )
}

test('a count of withheld versions is logged when it grows and when it ends, not for each link', async () => {
  const { node, linked, hold, told } = await alone()
  let peer = await linked()
  const settle = async (count: number) => {
    await peer.say({ kind: 'withheld', count, named: [] })
    await hold(10_000, peer)
  }
  await withhold(node, 'peer', 'users/1', 'users/2').then(() => settle(2))
  peer = await linked()
  await settle(2)
  await node.store.resolveWithheld(['users/1'], 'drop').then(() => settle(1))
  await node.store.resolveWithheld(['users/2'], 'drop').then(() => settle(0))
  await settle(0)
  await withhold(node, 'peer', 'users/3').then(() => settle(1))
  for (const type of ['withheld', 'unaccepted'] as const)
    expect(told(type)).toEqual([2, 0, 1].map((count) => ({ type, peer: 'peer', count })))
  expect(peer.all('withheld').map(({ count }) => count)).toEqual([2, 1, 0, 1])
})

test('a peer learns within a minute that its withheld versions have changed, even if their number has not', async () => {
  const { node, linked, hold } = await alone()
  const peer = await linked()
  await withhold(node, 'peer', 'users/1').then(() => withhold(node, 'other', 'users/9'))
  await hold(10_000, peer)
  await node.store.resolveWithheld(['users/1'], 'drop')
  await withhold(node, 'peer', 'users/2').then(() => hold(60_000, peer))
  expect(peer.all('withheld').map(({ named }) => named)).toEqual([['users/1'], ['users/2']])
})

test('a pattern has the highest GC horizon of all patterns that overlap it', () => {
  const horizons = [
    { key: '**', stamp: 2n, seq: 3 },
    { key: 'a/1', stamp: 5n, seq: 1 },
    { key: 'b/*', stamp: 9n, seq: 9 },
    { key: 'a/2', stamp: 1n, seq: 2 },
  ]
  expect([horizonOf(horizons, 'a/*'), collectedTo(horizons, 'a/*')]).toEqual([5n, 3])
})

test('a peer is not notified of purged deletes that it has acknowledged', async () => {
  const { node, inStep, write, hold } = await alone({ collectIntervalMs: 1000 })
  const peer = await inStep()
  await write(['users/1']).then(() => write(['users/1'], null))
  await peer.say(ack(2)).then(() => hold(30_000, peer))
  expect([node.sync.status().collection.collected, peer.all('horizon')]).toEqual([1, []])
})

test("a peer's GC horizon is not adopted for a pattern that is only sent to that peer", async () => {
  const { node, inStep } = await alone()
  const offer = { sends: [], takes: ['users/*'], follows: [] }
  const peer = await inStep({ keys: [], offer })
  await peer.say({ kind: 'horizon', key: 0, stamp: 10n })
  expect(node.store.horizons()).toMatchObject([{ stamp: 0n }])
  expect(peer.all('settled').at(-1)).toMatchObject({ stamp: 10n })
})

test.each([
  ['doubts it', {}, ['users/before', 'users/theirs']],
  ['does not doubt it', { doubts: false }, undefined],
  ['may have dropped a huge entry', { data: `"${'x'.repeat(2 ** 22 - 1)}"` }, undefined],
])(
  'a repair lists the entries that a peer once had only where that is needed and safe: the peer %s',
  async (_, given, paths) => {
    const { doubts, data } = { doubts: true, data: '1', ...given }
    const { loop, node, inStep, write } = await alone({ partsFrom: 2 ** 23 })
    const first = await inStep()
    await write(['users/before'], data)
    const { epoch, run, seq } = node.store
    await first.say({ kind: 'changes', since: 0, upTo: 1, entries: [entry('users/theirs')] })
    await first.hangUp().then(() => write(['users/after']))
    const peer = new HandPeer(loop, node)
    await peer.say(hello, { kind: 'resume', positions: [{ epoch, run, seq }] })
    await peer.say({
      kind: 'stream',
      start: 1,
      resumed: [false],
      horizons: [0n],
      doubted: [doubts],
    })
    await peer.say({ kind: 'copy', id: 1, key: 0, after: '' })
    const { had, entries } = peer.all('entries')[0]!
    expect(had?.map((at) => entries[at]!.path).sort()).toEqual(paths)
  },
)

test('a GC horizon is sent once, and a later, lower one does not lower it', async () => {
  const { node, linked, inStep, hold } = await alone()
  const [other, peer] = [await inStep({ nodeId: 'other' }), await linked()]
  await peer.say(...[10n, 7n].map((stamp) => ({ kind: 'horizon', key: 0, stamp }) as const))
  await peer.say({ kind: 'repaired', key: 0 })
  await hold(10_000)
  await node.store.raiseHorizons([{ key: 'rooms/*', stamp: 20n }]).then(() => hold(10_000))
  expect(other.all('horizon')).toEqual([{ kind: 'horizon', key: 0, stamp: 10n }])
})

test.each([
  [0, 1],
  [1, 0],
])('a fresh write is withheld only if its peer was rolled back: to %d', async (seq, withheld) => {
  const { loop, node, inStep, write } = await alone()
  const { epoch, run } = node.store
  const first = await inStep()
  await write(['users/1']).then(() => first.say(ack(1)))
  await first.hangUp().then(() => node.sync.forget('peer'))
  await node.store.raiseHorizons([{ key: 'users/*', stamp: 9n }])
  const peer = new HandPeer(loop, node)
  await peer.say(hello, { kind: 'resume', positions: [{ epoch, run, seq }] }, streamFrom(0, true))
  await peer.say({ kind: 'push', id: 1, key: 0, entries: [entry('users/2')], fresh: [0] })
  expect([peer.all('stream')[0]?.doubted, node.store.withheldCount]).toEqual([[true], withheld])
})

test("a leader's versions under a pulled pattern are never withheld", async () => {
  const { loop, node } = await alone()
  await node.store.merge([entry('users/repaired')], { peer: 'other' })
  const directions = new Map([['users/*', 'pull' as const]])
  loop.cut()
  const shop = await loopNode(loop, 'shop', { leader: 'node', keys: ['users/*'], directions })
  await shop.store.raiseHorizons([{ key: 'users/*', stamp: 9n }]).then(() => loop.settled())
  loop.cut(false)
  shop.env.advance(1000)
  await loop.settled()
  await shop.store.raiseHorizons([{ key: 'users/*', stamp: 10n }])
  await node.store.merge([entry('users/streamed')], { peer: 'other' }).then(() => loop.settled())
  expect([shop.store.withheldCount, (await shop.store.list('**')).entries.length]).toEqual([0, 2])
})
