import { expect, test } from 'vitest'
import { dialedNodes } from '../../src/sync/addresses/dialed.ts'
import { Compression, isWorthDeflating } from '../../src/sync/link/compression.ts'
import { nodeZlib } from '../../src/sync/link/zlib.ts'
import type { SyncOptions } from '../../src/sync/options.ts'
import { encodeFrame } from '../../src/sync/protocol/frame.ts'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { Message } from '../../src/sync/protocol/messages.ts'
import { bothWays, offerWithin } from '../../src/sync/protocol/sharing.ts'
import {
  firstWithin,
  type LinkPreferences,
  preferredFeatures,
  termsOf,
} from '../../src/sync/protocol/settings.ts'
import { SendWindow } from '../../src/sync/protocol/window.ts'
import { alone, entry, many, RESUME } from './alone.ts'
import { HandPeer, hello } from './hand.ts'
import { loopNode } from './loop.ts'

type Wishes = Partial<LinkPreferences>

function greetingOf(wishes: Wishes) {
  const usual = { compress: 'auto', metered: false, follows: false, isRemote: false } as const
  const all = { ...usual, first: [], ...wishes }
  return { ...hello, features: preferredFeatures(all), first: all.first }
}

test.each<[Wishes, Wishes, string]>([
  [{}, {}, 'never'],
  [{ isRemote: true }, {}, 'if slow'],
  [{ isRemote: true }, { metered: true }, 'always'],
  [{ compress: 'always' }, {}, 'always'],
  [{ compress: 'always' }, { compress: 'never' }, 'never'],
])('between %j and %j compression is %s, whoever dials', (one, other, compress) => {
  const [a, b] = [greetingOf(one), greetingOf(other)]
  expect([termsOf(a, b).compress, termsOf(b, a).compress]).toEqual([compress, compress])
})

test("both sides put the dialer's priority patterns first, and send at most 16", async () => {
  const { loop, node } = await alone({ first: ['users/1', 'users/2'] })
  const shop = await loopNode(loop, 'shop', { leader: 'node', first: ['users/3', 'users/1'] })
  await loop.settled()
  for (const { sync } of [node, shop])
    expect(sync.status().links[0]!.first).toEqual(['users/3', 'users/1', 'users/2'])
  expect(firstWithin(many(17, String), bothWays(['**']))).toEqual(many(16, String))
  expect(firstWithin(['a', 'b'], { sends: ['a'], takes: ['b'], follows: [] })).toEqual(['a', 'b'])
})

test('a metered node meters only the link to its leader, or all links if it has no leader', async () => {
  const { loop, node } = await alone({ metered: true })
  const middle = await loopNode(loop, 'middle', { leader: 'node', metered: true })
  await loopNode(loop, 'till', { leader: 'middle' })
  await loopNode(loop, 'shop', { leader: 'node' })
  await loop.settled()
  const metered = [node, middle].map(({ sync }) =>
    Object.fromEntries(sync.status().links.map(({ peer, metered }) => [peer!, metered])),
  )
  expect(metered).toEqual([
    { middle: true, shop: true },
    { node: true, till: false },
  ])
})

test('one-way patterns apply to every leader, and peers cannot change pulled entries', () => {
  const keys = ['in', 'out']
  const directions = new Map(Object.entries({ in: 'pull', out: 'push' } as const))
  const options = { leader: 'l', branches: [{ url: 'b', keys }], peers: ['p'], directions }
  const offer = { sends: ['out'], takes: ['in'], follows: ['in'] }
  expect(dialedNodes(options as unknown as SyncOptions, keys)).toEqual([
    { urls: ['l'], leads: true, offer },
    { urls: ['b'], leads: false, offer },
    { urls: ['p'], leads: false, offer: { sends: keys, takes: ['out'], follows: [] } },
  ])
})

test('a peer with a token is offered only the patterns that it requests and has permission for', () => {
  const theirs = { sends: ['a', 'b'], takes: ['c', 'd'], follows: ['c'] }
  const permissions = { read: ['a', 'c', 'x'], write: ['b', 'd', 'x'] }
  const offer = { sends: ['c'], takes: ['b'], follows: [] }
  expect(offerWithin(bothWays(['**']), theirs, permissions)).toEqual(offer)
})

test('a peer with a token greets first, and cannot make this node forget others', async () => {
  const { loop, node } = await alone()
  const peer = new HandPeer(loop, node, { read: ['users/1'], write: ['users/1'] })
  await peer.say()
  expect(peer.heard).toEqual([])
  await peer.say(hello, RESUME, { kind: 'forget', nodes: [['other', 1n]] })
  expect(peer.all('hello')).toMatchObject([{ keys: ['users/1'], bounded: true }])
  expect([peer.closed, node.sync.peers.length]).toEqual([false, 1])
})

test.each<Message>([
  {
    ...{ ...hello, reports: true, features: ['copy'], bounded: true, first: ['a'] },
    offer: { sends: ['users/*', 'a'], takes: ['users/*', 'b'], follows: ['b'] },
  },
  { kind: 'changes', since: 1, upTo: 1, entries: [], heard: [], reached: 9 },
  { kind: 'push', id: 1, key: 0, entries: [entry('a')], fresh: [], seq: 2, had: [0] },
])('the optional fields of $kind are unchanged by encoding and decoding', (message) => {
  expect(decodeFrame(encodeFrame(0, message)).message).toEqual(message)
})

test.each(['sends', 'takes', 'follows', 'first'])(
  'an invalid pattern in %s ends a link',
  async (name) => {
    const { linked } = await alone()
    const bad = { [name]: ['a//b'] }
    const offer = { sends: ['a'], takes: ['a'], follows: [], ...bad }
    expect((await linked({ offer, ...bad })).bye).toBe('SKERRY_PATH_INVALID')
  },
)

test('only frames with text, from 48 bytes to 4 MiB, are compressed', () => {
  const isWorth = (kind: string, length = 48) =>
    isWorthDeflating({ kind } as Message, { length } as Uint8Array)
  const texts = ['changes', 'entries', 'push', 'part', 'reports', 'receipts']
  expect([...texts, 'items', 'compare'].filter((kind) => isWorth(kind))).toEqual(texts)
  const sizes = [47, 2 ** 22, 2 ** 22 + 1]
  expect(sizes.map((size) => isWorth('changes', size))).toEqual([false, true, false])
})

test('the dictionary of a frame is the last 4 KiB of the frames before', () => {
  const dictionaries: Uint8Array[] = []
  const deflate = (bytes: Uint8Array, dictionary: Uint8Array) => {
    dictionaries.push(dictionary)
    return bytes
  }
  const compression = new Compression({ ...nodeZlib, deflate })
  const all = Uint8Array.from({ length: 9000 }, (_, n) => n % 251)
  const ends = [100, 3000, 4200, 9000, 9000]
  ends.forEach((end, i) => compression.deflate(all.subarray(ends[i - 1] ?? 0, end)))
  const before = [0, 100, 3000, 4200, 9000].map((end) => all.slice(Math.max(0, end - 4096), end))
  expect(dictionaries).toEqual(before)
})

test('a send window doubles below 0.5 s and halves above 2 s, within its bounds', () => {
  const window = new SendWindow(10, 50)
  const sizes = [499, 500, 0, 0, 2000, 2001, 9000, 9000].map((tookMs) => {
    window.adapt(tookMs)
    return window.bytes
  })
  expect(sizes).toEqual([20, 20, 40, 50, 50, 25, 13, 10])
  expect(new SendWindow(10, 4).bytes).toBe(4)
})
