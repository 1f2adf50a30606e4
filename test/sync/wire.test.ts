import { expect, test, vi } from 'vitest'
import { ClockFilter } from '../../src/sync/clock/clock-filter.ts'
import { PeerClocks } from '../../src/sync/clocks.ts'
import type { Link } from '../../src/sync/link/link.ts'
import { Partials } from '../../src/sync/large-entries/partials.ts'
import { PartReceiver } from '../../src/sync/large-entries/receiver.ts'
import { PartSender } from '../../src/sync/large-entries/sender.ts'
import { SealedChannel } from '../../src/sync/trust/channel.ts'
import { Opener } from '../../src/sync/trust/seal.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { FEATURES } from '../../src/sync/protocol/messages.ts'
import { ack, alone, entry } from './alone.ts'
import { loopNode } from './loop.ts'

test('both sides count the same bytes of a link, and report why it ended', async () => {
  const { loop, node, write, told } = await alone()
  const shop = await loopNode(loop, 'shop', { leader: 'node' })
  await write(['users/1'])
  const [here, there] = [node, shop].map(({ sync }) => sync.status().links[0]!)
  expect(here).toMatchObject({ bytesSent: there!.bytesReceived, bytesReceived: there!.bytesSent })
  expect(here!.bytesSent + here!.bytesReceived).toBe(loop.bytes)
  await shop.sync.stop().then(() => loop.settled())
  expect(told('unlinked')).toMatchObject([{ peer: 'shop', url: undefined }])
  expect(told('unlinked')[0]).toHaveProperty(
    'reason.message',
    'the link is closed: the node is stopping',
  )
})

test('a link that the peer ends for an error is logged with its code and message', async () => {
  const { linked, told } = await alone()
  const peer = await linked()
  await peer.say({ kind: 'bye', code: 'SKERRY_LINK_GAP', message: 'a frame is missing' })
  const message = expect.stringContaining('SKERRY_LINK_GAP a frame is missing') as string
  expect([peer.closed, peer.bye]).toEqual([true, undefined])
  expect(told('unlinked')[0]).toHaveProperty('reason.message', message)
})

test('reading the fleet status pings a peer that has been quiet for 2 s, once', async () => {
  const { node, linked, pass } = await alone()
  const peer = await linked()
  const pings: number[] = []
  for (const ms of [1999, 1, 1000]) {
    await pass(ms)
    node.sync.fleet.look()
    await peer.say()
    pings.push(peer.all('ping').length)
  }
  expect(pings).toEqual([1, 2, 2])
})

test('links that began at different times are pinged together', async () => {
  const { linked, pass } = await alone()
  const early = await linked({ nodeId: 'early' })
  const late = await pass(7000).then(() => linked({ nodeId: 'late' }))
  const last = await pass(2950).then(() => linked({ nodeId: 'last' }))
  await pass(50)
  expect([early, late, last].map((peer) => peer.all('ping').length)).toEqual([2, 2, 1])
})

test.each([
  [512, 1],
  [513, 2],
])(
  'a metered link is pinged early only while a long frame comes: %d bytes',
  async (bytes, pings) => {
    const { inStep, pass } = await alone()
    const peer = await inStep({ features: [...FEATURES, 'metered'] })
    await pass(10_000)
    peer.its.receivedBytes = bytes
    await pass(10_000)
    expect(peer.all('ping')).toHaveLength(pings)
  },
)

test('the parts of a value go out in a window that grows with quick answers', async () => {
  const [env, ends] = [new VirtualEnv(), [] as number[]]
  const sender = new PartSender(env, 80, ({ at, bytes }) => ends.push(at + bytes.length))
  const data = 'x'.repeat(1000)
  expect(sender.upload([entry('a', data.slice(0, 79)), entry('b', null)])).toBeUndefined()
  void sender.upload([entry('a', data)])
  await passTime(env, 0)
  const inFlightAfter = (tookMs: number) => {
    const upTo = ends.at(-1)!
    env.advance(tookMs)
    sender.received({ kind: 'part-received', id: env.hash(data), upTo })
    return ends.at(-1)! - upTo
  }
  expect([ends.at(-1), ...[0, 0, 1000, 3000].map(inFlightAfter)]).toEqual([20, 40, 80, 80, 40])
})

test('a sealed channel exposes the address and byte count of its connection, and refuses a truncated frame', () => {
  const facts = { receivedBytes: 7, remoteAddress: 'a:1', isRemote: true }
  expect(new SealedChannel(facts as never, new VirtualEnv(), [], true)).toMatchObject(facts)
  expect(() => new Opener(new Uint8Array(32)).open(new Uint8Array(7))).toThrow(/not sealed/)
})

test('a slow clock sample keeps the known offset if that is within its margin of error', () => {
  const filter = new ClockFilter()
  filter.note({ offsetNs: 900_000_000n, roundTripMs: 2000, atMs: 0 })
  filter.note({ offsetNs: 0n, roundTripMs: 2001, atMs: 1 })
  expect(filter.offsetNs).toBe(900_000_000n)
})

test('a clock is reported once beyond the allowed drift, and as steady below half of it', async () => {
  const { store, env } = (await alone()).node
  const events: string[] = []
  const options = { store, env, transport: undefined as never, maxClockDriftMs: 100 }
  const clocks = new PeerClocks(options, (event) => events.push(Object.values(event).join(' ')))
  for (const ms of [100n, -101n, 200n, 50n, 49n, 0n, 101n])
    clocks.note({ peer: { nodeId: 'a' }, clockOffsetNs: ms * 1_000_000n } as Link)
  expect(events).toEqual(['drifted a -101', 'steadied a 49', 'drifted a 101'])
})

test('a jump of the local clock is corrected once the first of several peers is measured', async () => {
  const { store, env } = (await alone()).node
  let jumpNs = 0n
  const options = { store, env, transport: undefined as never, onClockMeasured: () => jumpNs }
  const clocks = new PeerClocks(options, () => undefined)
  const measure = (nodeId: string) =>
    clocks.note({ peer: { nodeId }, clockOffsetNs: -jumpNs } as Link)
  for (const nodeId of ['a', 'b']) measure(nodeId)
  const time = env.now()
  env.stepClock(3_600_000)
  jumpNs = env.now() - time
  measure('a')
  expect(store.time()).toBe(time)
})

test('a part of a value that is complete already is answered with its whole size', () => {
  const receiver = new PartReceiver(new Partials(new VirtualEnv().hash))
  receiver.whole('id', 'text', 9)
  const part = { kind: 'part', id: 'id', total: 9, at: 2, bytes: Uint8Array.of(1) } as const
  expect(receiver.take(part).upTo).toBe(9)
})

test("a node stops and notifies its peer, even if it cannot save the peer's acknowledgements", async () => {
  const { node, inStep, write } = await alone()
  const peer = await inStep()
  await write(['users/1']).then(() => peer.say(ack(1)))
  const saves = vi.spyOn(node.store, 'saveAcknowledgements').mockRejectedValue(new Error('EIO'))
  await node.sync.stop().then(() => peer.say())
  expect(saves).toHaveBeenCalled()
  expect(peer.all('bye')).toMatchObject([{ message: 'the link is closed: the node is stopping' }])
})
