import { expect, test } from 'vitest'
import type { NodeReport } from '../../src/core/fleet/report.ts'
import { FEATURES } from '../../src/sync/protocol/messages.ts'
import { ack, alone, many } from './alone.ts'
import type { HandPeer } from './hand.ts'
import { type LoopNode, loopNode } from './loop.ts'

const report = (id: string, madeMs = 1, more = {}) =>
  JSON.stringify({ id, madeMs, version: `v${madeMs}`, peers: [], ...more })
const nowMs = ({ env }: LoopNode) => Number(env.now() / 1_000_000n)
const known = ({ sync }: LoopNode, id: string) => sync.fleet.reports.find((one) => one.id === id)

/** Returns the reports of one node that the peer has got. */
function got(peer: HandPeer, id: string): NodeReport[] {
  const texts = peer.all('reports').flatMap(({ reports }) => reports)
  return texts.map((text) => JSON.parse(text) as NodeReport).filter((one) => one.id === id)
}

async function reporting() {
  const facts = { version: '1' }
  const scene = await alone({ about: () => ({ ...facts }) })
  const join = (nodeId: string, more = {}) => scene.inStep({ nodeId, reports: true, ...more })
  return { ...scene, facts, join }
}

test("each change of a node's report is sent within 30 s, and an unchanged report is not sent", async () => {
  const { facts, join, hold } = await reporting()
  const peer = await join('peer')
  await hold(1000, peer)
  for (const version of ['2', '2', '3']) {
    facts.version = version
    await hold(30_000, peer)
  }
  expect(got(peer, 'node').map(({ version }) => version)).toEqual(['1', '2', '3'])
})

test('only the newest report of a node is kept and passed on, once, and not to its sender', async () => {
  const { node, join, hold } = await reporting()
  const [sender, other] = [await join('sender'), await join('other')]
  const again = report('far', 5, { version: 'again' })
  for (const reports of [[report('far', 4), report('far', 5)], [report('far', 3), again], []]) {
    await sender.say({ kind: 'reports', reports })
    await hold(1000)
  }
  expect(known(node, 'far')?.version).toBe('v5')
  expect([got(sender, 'far'), got(other, 'far')]).toMatchObject([[], [{ madeMs: 5 }]])
})

test('the reports of at most 1,000 other nodes are kept, and these stay current', async () => {
  const { node, join } = await reporting()
  const reports = [...many(1001, (n) => report(`n${n}`)), report('n0', 2)]
  await (await join('peer')).say({ kind: 'reports', reports })
  expect([node.sync.fleet.reports.length, known(node, 'n0')?.madeMs]).toEqual([1001, 2])
})

test('after a round of 200,000 characters the next one waits for 4 s', async () => {
  const { join, hold } = await reporting()
  const [sender, other] = [await join('sender'), await join('other')]
  await hold(1000)
  await sender.say({ kind: 'reports', reports: [report('far').padEnd(200_000)] })
  await hold(1000)
  await sender.say({ kind: 'reports', reports: [report('far', 2)] })
  await hold(3999)
  expect(got(other, 'far')).toHaveLength(1)
  await hold(1)
  expect(got(other, 'far')).toHaveLength(2)
})

test('over a metered link a node reports every 10 minutes, and its leader of itself hourly', async () => {
  const { loop, node, facts, join, pass } = await reporting()
  await (await join('peer')).hangUp()
  await loopNode(loop, 'till', { leader: 'node', about: () => facts })
  const shop = await loopNode(loop, 'shop', { leader: 'node', metered: true, about: () => facts })
  await loop.settled()
  await pass(1000, [node, shop])
  facts.version = '2'
  const seenAfter = async (minutes: number) => {
    await pass(minutes * 60_000, [node, shop])
    return [known(node, 'shop')?.version, known(shop, 'node')?.version]
  }
  expect([await seenAfter(9), await seenAfter(2)]).toEqual([
    ['1', '1'],
    ['2', '1'],
  ])
  expect([(await seenAfter(48))[1], (await seenAfter(2))[1]]).toEqual(['1', '2'])
  expect(known(shop, 'node')?.peers).toEqual([])
})

test('lag is shown at once, and reported to others from an age of 10 s', async () => {
  const { node, join, write, hold } = await reporting()
  const sinceMs = nowMs(node)
  const peer = await join('peer', { durable: false })
  const usual = { id: 'peer', linked: true, sinceMs, durable: false }
  const reported = () => got(peer, 'node').at(-1)?.peers
  await hold(25_400, peer)
  await write(['users/1', 'users/2'])
  expect(known(node, 'node')?.peers).toMatchObject([{ missing: 0, more: true }])
  await node.sync.measureLag()
  const shown = { ...usual, missing: 2, behindSinceMs: sinceMs + 25_400 }
  expect(known(node, 'node')?.peers).toEqual([{ ...shown, leads: false, clockOffsetMs: 0 }])
  await hold(6000, peer)
  expect(reported()).toEqual([usual])
  await hold(30_000, peer)
  expect(reported()).toEqual([{ ...shown, behindSinceMs: sinceMs + 25_000 }])
  await peer.say(ack(2))
  await hold(30_000, peer)
  expect(reported()).toEqual([usual])
})

test.each([
  [999, undefined],
  [-2400, -2000],
])('a clock that is off by %d ms is reported as %s', async (offMs, clockOffsetMs) => {
  const { loop, node, facts, pass } = await reporting()
  const shop = await loopNode(loop, 'shop', { leader: 'node', about: () => facts })
  shop.env.stepClock(offMs)
  await loop.settled()
  await pass(1000, [node, shop])
  expect(known(shop, 'node')?.peers).toMatchObject([{ id: 'shop', clockOffsetMs }])
})

test('others learn within a second that a peer has gone, and that it was forgotten', async () => {
  const { node, join, hold } = await reporting()
  const [peer, other] = [await join('peer'), await join('other')]
  const seenAfter = async (event: () => Promise<void>) => {
    await hold(1000)
    await event().then(() => hold(1000))
    return got(other, 'node')
      .at(-1)
      ?.peers.map(({ id, linked }) => `${id} ${linked}`)
  }
  await expect(node.sync.forget('peer')).rejects.toMatchObject({ code: 'SKERRY_PEER_LINKED' })
  expect(await seenAfter(() => peer.hangUp())).toEqual(['peer false', 'other true'])
  expect(await seenAfter(() => node.sync.forget('peer'))).toEqual(['other true'])
  await other.say(other.all('forget')[0]!)
  expect(other.all('forget')).toMatchObject([{ nodes: [['peer', expect.any(BigInt)]] }])
})

test('the report of a forgotten node is gone for good, unless the node makes a later one', async () => {
  const { node, join, restart } = await reporting()
  const [peer, other] = [await join('peer'), await join('other')]
  await peer.say({ kind: 'reports', reports: [report('peer', nowMs(node) - 1)] })
  await peer.hangUp().then(() => node.sync.forget('peer'))
  expect(known(node, 'peer')).toBeUndefined()
  await other.say({ kind: 'reports', reports: [report('peer', nowMs(node) + 1)] })
  expect(known(node, 'peer')).toBeDefined()
  const { sync, store } = await restart()
  await sync.context.metadata.load()
  expect((await store.notes('left/')).map(({ name }) => name)).toEqual(['left/other'])
})

test.each([
  ['SKERRY_STORE_FULL', 'ok', { state: 'full', refusingSinceMs: expect.any(Number) as number }],
  ['SKERRY_STORE_FAILED', 'full', { state: 'failed' }],
  ['SKERRY_STORE_LOCKED', 'ok', { state: 'failed', locked: true }],
  ['SKERRY_STORE_FULL', 'full', { state: 'full', refusingSinceMs: undefined }],
  ['SKERRY_LINK_GAP', 'ok', { state: 'ok' }],
])('a peer that leaves with %s and had a disk that was %s has %j', async (code, state, disk) => {
  const { node, join } = await reporting()
  const reports = [report('peer', 1, { disk: { state } })]
  await (await join('peer')).say({ kind: 'reports', reports }, { kind: 'bye', code, message: '' })
  expect(known(node, 'peer')?.disk).toMatchObject(disk)
})

test('a node that was replaced at its address is not shown so after a later link', async () => {
  const { node, join } = await reporting()
  await (await join('peer')).hangUp()
  await node.sync.fleet.replaced('peer', 'other')
  expect(known(node, 'node')?.peers).toMatchObject([{ replacedBy: 'other' }])
  await (await join('peer')).hangUp()
  expect(known(node, 'node')?.peers).toMatchObject([{ linked: false, replacedBy: undefined }])
})

test('a crash loses at most 10 minutes of the traffic count and of the time linked', async () => {
  const { node, join, hold, start } = await reporting()
  const startMs = nowMs(node)
  const [early, peer] = [await join('early'), await join('peer')]
  await hold(5000).then(() => early.hangUp())
  await hold(1_250_000, peer)
  await join('late')
  const { sync } = await start(node.engine.copy())
  await sync.context.metadata.load()
  const ends = sync.peers.map(({ peer, endedMs }) => [peer, endedMs! - startMs])
  expect(Object.fromEntries(ends)).toEqual({ early: 5000, peer: 1_200_000, late: 1_255_000 })
  expect(sync.status().traffic.map(({ peer }) => peer)).toEqual(['early', 'peer'])
})

test('a stopped node has no timer left, and accepts no link', async () => {
  const { node, join, write } = await reporting()
  await join('peer')
  await node.sync.stop()
  const late = await join('late')
  await write(['users/1'])
  expect([late.closed, late.heard, node.env.timers]).toEqual([true, [], 0])
})

test.each(['before', 'after'])(
  "a peer's own reports replace a future-dated one of an earlier run that arrives %s them",
  async (when) => {
    const { node, join, hold } = await reporting()
    const [shop, other] = [await join('shop'), await join('other')]
    const steps = [
      () => other.say({ kind: 'reports', reports: [report('shop', 900, { startedMs: 899 })] }),
      () => shop.say({ kind: 'reports', reports: [report('shop', 5, { startedMs: 4 })] }),
    ]
    for (const step of when === 'before' ? steps : steps.reverse()) await step()
    expect(known(node, 'shop')?.version).toBe('v5')
    await shop.say({ kind: 'reports', reports: [report('shop', 6, { startedMs: 4 })] })
    await hold(1000)
    expect(got(other, 'shop')).toMatchObject([{ version: 'v6', madeMs: 902 }])
  },
)

test('a peer that is not asked stays unconfirmed until it has reported on its present link', async () => {
  const { node, join } = await reporting()
  const first = await join('shop')
  await first.say({ kind: 'reports', reports: [report('shop')] })
  await first.hangUp()
  const second = await join('shop', { features: [...FEATURES, 'metered'] })
  // A metered link is asked only once in a while.
  const asked = node.sync.inquire()
  expect((await node.sync.inquire())()).toEqual(['shop'])
  await second.say({ kind: 'reports', reports: [report('shop', 2)] })
  expect((await node.sync.inquire())()).toEqual([])
  await second.hangUp()
  await asked
})
