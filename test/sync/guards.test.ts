import { describe, expect, test, vi } from 'vitest'
import { pack, unpack } from '../../src/core/codec.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ClockOffsets } from '../../src/sync/clock/offsets.ts'
import { refusalOf } from '../../src/sync/leader/refusal.ts'
import { Partials } from '../../src/sync/large-entries/partials.ts'
import { PartReceiver } from '../../src/sync/large-entries/receiver.ts'
import { type KnownPeer, KnownPeers } from '../../src/sync/peers/known.ts'
import type { Hello, Message } from '../../src/sync/protocol/messages.ts'
import { Metadata } from '../../src/sync/protocol/records.ts'
import { Sharing } from '../../src/sync/protocol/sharing.ts'
import type { Transport } from '../../src/sync/protocol/transport.ts'
import { readSecrets } from '../../src/sync/trust/secrets.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { FEATURES } from '../../src/sync/protocol/messages.ts'
import { alone, entry, many, RESUME } from './alone.ts'
import { HandPeer, hello, streamFrom } from './hand.ts'
import { Loop, LoopChannel, loopNode, put } from './loop.ts'

describe('a link ends', () => {
  test.each<[string, number, (count: number) => Partial<Hello>]>([
    ['former epochs', 10, (count) => ({ previousEpochs: many(count, String) })],
    [
      'first keys',
      16,
      (count) => ({
        offer: { sends: ['users/*'], takes: ['users/*'], follows: [] },
        first: many(count, String),
      }),
    ],
    ['keys', 1000, (count) => ({ keys: many(count, String) })],
  ])('when its greeting has more %s than %d', async (_, most, greeting) => {
    const { loop, node } = await alone()
    for (const [count, bye] of [
      [most, undefined],
      [most + 1, 'SKERRY_LINK_PROTOCOL'],
    ] as const) {
      const peer = new HandPeer(loop, node)
      await peer.say({ ...hello, ...greeting(count) })
      expect(peer.bye).toBe(bye)
    }
  })

  const stream = streamFrom(0, true)
  const part = { kind: 'part', id: 'x', total: 9, at: 0, bytes: Uint8Array.of(1) } as const
  test.each<[string, Message[]]>([
    ['a second resume', [RESUME, RESUME]],
    ['a second stream', [stream, stream]],
    ...['resumed', 'horizons', 'doubted'].map((name): [string, Message[]] => [
      `a stream without ${name}`,
      [{ ...stream, [name]: [] }],
    ]),
    [
      'changes that end before their start',
      [streamFrom(5, true), { kind: 'changes', since: 5, upTo: 4, entries: [] }],
    ],
    ['a text over 1 GiB', [{ ...part, total: 2 ** 30 + 1 }]],
    ['a text that changes its size', [part, { ...part, total: 8 }]],
    ['compression without an agreement', [{ kind: 'deflated', bytes: Uint8Array.of(1) }]],
  ])('on %s', async (_, messages) => {
    const { loop, node } = await alone()
    const peer = new HandPeer(loop, node)
    await peer.say(hello, ...messages.slice(0, -1))
    expect(peer.closed).toBe(false)
    await peer.say(messages.at(-1)!)
    expect(peer.bye).toBe('SKERRY_LINK_PROTOCOL')
  })

  test('on a comparison below a node that the digest lacks', async () => {
    const peer = await (await alone()).linked()
    const sums = new Uint8Array(128)
    await peer.say({ kind: 'compare', id: 1, key: 0, level: 1, live: false, parents: [1], sums })
    expect(peer.bye).toBe('SKERRY_CODEC_INVALID')
  })

  test('when over 1,000 messages wait for a busy store', async () => {
    const { loop, node } = await alone()
    vi.spyOn(node.store, 'restamp').mockReturnValue(new Promise(vi.fn()))
    const peer = new HandPeer(loop, node)
    await peer.say(hello, ...many(1000, () => RESUME))
    expect(peer.closed).toBe(false)
    await peer.say(RESUME)
    expect(peer.bye).toBe('SKERRY_LINK_PROTOCOL')
  })

  test.each(['changesAfter', 'restamp', 'saveAcknowledgements'] as const)(
    'when %s of the store fails',
    async (verb) => {
      const { loop, node, pass } = await alone()
      const shop = await loopNode(loop, 'shop', { leader: 'node' })
      await loop.settled()
      vi.spyOn(node.store, verb).mockRejectedValueOnce(new Error('EIO'))
      const ended = vi.spyOn(LoopChannel.prototype, 'close')
      await put(node, 'users/a', 1).then(() => loop.settled())
      await pass(10_000, [node, shop])
      const reasons = ended.mock.calls.flat()
      ended.mockRestore()
      expect(reasons).toContain('SKERRY_LINK_CLOSED')
    },
  )

  test.each<[string, unknown[]]>([
    ['another mark', ['other', new Uint8Array(32), []]],
    ['a short nonce', [undefined, new Uint8Array(31), []]],
    ['17 secrets', [undefined, new Uint8Array(32), many(16, String)]],
  ])('when the offer to seal it has %s', async (_, [mark, nonce, more]) => {
    const { loop, node } = await alone({ secrets: () => readSecrets('s'.repeat(32)) })
    const [mine, its] = LoopChannel.pair(loop)
    const closed = vi.fn()
    const frame = (bytes: Uint8Array) => {
      const [own, , ids] = unpack(bytes) as [string, unknown, string[]]
      mine.send(pack([mark ?? own, nonce, [...ids, ...(more as string[])]] as never))
    }
    mine.listen({ frame: vi.fn().mockImplementationOnce(frame), closed })
    node.sync.accept(its)
    await loop.settled()
    expect(closed).toHaveBeenCalledWith('SKERRY_LINK_UNTRUSTED')
  })
})

describe('a node', () => {
  test('counts all refused entries, and lists ten', async () => {
    const { node, linked } = await alone()
    const peer = await linked()
    await peer.say({
      kind: 'changes',
      since: 0,
      upTo: 11,
      entries: many(11, (n) => entry(`users/${n}`, '{')),
    })
    expect(node.sync.status().links[0]!.refused).toMatchObject({ count: 11, named: { length: 10 } })
  })

  test('ignores gossip that asks it to forget itself, a linked peer, a peer that linked since, or a malformed id', async () => {
    const { node, linked } = await alone()
    await (await linked({ nodeId: 'recent' })).hangUp()
    const [peer, later] = [await linked(), 2n ** 62n]
    const nodes = [
      ['node', later],
      ['peer', later],
      ['recent', 1n],
      ['a b', later],
      ['gone', 1n],
    ] as const
    await peer.say({ kind: 'forget', nodes })
    expect(node.sync.peers.map(({ peer, forgotten }) => [peer, forgotten])).toEqual([
      ['recent', false],
      ['peer', false],
      ['gone', true],
    ])
    expect((await linked({ nodeId: 'new' })).all('forget')).toEqual([
      { kind: 'forget', nodes: [['gone', 1n]] },
    ])
  })

  test('forgets a peer though its clock was set back since their link', async () => {
    const { node, linked } = await alone()
    await (await linked()).hangUp()
    node.env.stepClock(-1000)
    await node.sync.forget('peer')
    expect(node.sync.peers).toMatchObject([{ forgotten: true }])
  })

  test('shows at most ten refused clones, and reports the first', async () => {
    const { loop, node, told, pass } = await alone()
    const real = await loopNode(loop, 'peer', { leader: 'node' })
    await loop.settled()
    for (let n = 0; n < 11; n++) await new HandPeer(loop, node).say({ ...hello, run: `${n}` })
    expect([node.sync.status().clones[0]!.holders.length, told('cloned').length]).toEqual([11, 1])
    await pass(120_000, [node, real])
    expect(node.sync.status().clones).toEqual([])
  })

  test('shows a failed tombstone purge until the next one works', async () => {
    const { node, pass } = await alone({ collectIntervalMs: 1000 })
    vi.spyOn(node.store, 'collect').mockRejectedValueOnce(new Error('EIO'))
    await pass(1500)
    expect(node.sync.status().collection.lastError).toBe('EIO')
    const collect = vi.spyOn(node.store, 'collect').mockClear().mockResolvedValue(2)
    await pass(1500)
    expect(node.sync.status().collection).toEqual({ collected: 400, lastError: undefined })
    node.env.advance(1500)
    await node.sync.stop().then(() => pass(1))
    expect([collect.mock.calls.length <= 201, node.env.timers]).toEqual([true, 0])
  })

  test('counts the withheld versions of a peer beyond one page, and lists 100 of them to that peer', async () => {
    const { node, linked, pass } = await alone()
    const peer = await linked()
    const entries = many(1001, (n) => entry(`users/${n}`))
    await node.store.raiseHorizons([{ key: '**', stamp: 9n }])
    await node.store.merge(entries, {
      peer: 'peer',
      doubted: new Set(entries.map(({ path }) => path)),
    })
    await pass(20_000)
    expect(peer.all('withheld')).toMatchObject([{ count: 1001, named: { length: 100 } }])
  })

  test('sends a page of large changes in several frames', async () => {
    const { loop, node, linked } = await alone()
    const peer = await linked()
    const data = JSON.stringify('x'.repeat(100_000))
    await node.store.write(many(4, (n) => ({ path: `users/${n}`, decide: () => data })))
    await loop.settled()
    expect(peer.all('changes').map(({ entries }) => entries.length)).toEqual([3, 1])
  })

  test('shares each pattern with the leader of its branch only', async () => {
    const loop = new Loop()
    const leaders = [await loopNode(loop, 'office'), await loopNode(loop, 'depot')]
    const branches = [{ url: 'depot', keys: ['b'] }]
    const shop = await loopNode(loop, 'shop', {
      keys: ['a', 'b'],
      leader: 'office',
      leaderKeys: ['a'],
      branches,
    })
    for (const path of ['a', 'b']) await put(shop, path, 1)
    await loop.settled()
    expect(leaders.map(({ engine }) => engine.all.map(({ entry }) => entry.path))).toEqual([
      ['a'],
      ['b'],
    ])
  })

  test('closes a connection that its dial completes after a change of address', async () => {
    const close = vi.fn()
    let connect!: () => void
    const dial = vi.fn<Transport['dial']>(() => new Promise(vi.fn()))
    dial.mockReturnValueOnce(
      new Promise((resolve) => (connect = () => resolve({ close } as never))),
    )
    const { loop, node } = await alone({ leader: 'old:1', transport: { dial } })
    await loop.settled()
    for (const urls of [[], many(17, (n) => `h:${n + 1}`), ['a b']])
      await expect(node.sync.leadership.readdress(urls)).rejects.toThrow(/addresses/)
    await node.sync.leadership.readdress(many(16, (n) => `h:${n + 1}`))
    connect()
    await loop.settled()
    expect([dial.mock.calls.flat(), close.mock.calls.length]).toEqual([['old:1', 'h:1'], 1])
  })

  test('with a leader counts its first sync as done only after syncing with that leader', async () => {
    const { loop, node, pass } = await alone({ leader: 'office' })
    const other = await loopNode(loop, 'till', { leader: 'node' })
    await loop.settled()
    expect([node.sync.status().links.length, await node.sync.addresses.hasSynced()]).toEqual([
      1,
      false,
    ])
    await pass(5000, [node, other, await loopNode(loop, 'office')])
    expect(await node.sync.addresses.hasSynced()).toBe(true)
  })

  test('ignores the answer to an earlier announcement', async () => {
    const { node, linked, told } = await alone()
    const peer = await linked({ features: [...FEATURES, 'relocation'] })
    await node.sync.leadership.withdraw()
    expect(await node.store.notes('relocation')).toEqual([])
    await node.sync.leadership.announce('new:1')
    await peer.say({ kind: 'relocation-answer', stamp: 1n, refusal: undefined })
    expect([told('relocation-known'), node.sync.status().relocation?.nodes]).toMatchObject([
      [],
      [{ state: 'unaware' }],
    ])
  })
})

describe('known peers', () => {
  const peer = (nodeId: string, more: Partial<KnownPeer> = {}): KnownPeer => ({
    ...{ nodeId, epoch: 'e', keys: ['a'], receiveOnlyKeys: [], bounded: false, durable: true },
    ...{ sendOnlyKeys: [], anyPath: true, since: 5n, forgotten: false, ...more },
  })
  const open = () => LocalStore.open(new MemoryEngine(), new VirtualEnv())

  test('are limited to 1,000: the oldest forgotten or in-memory peer is dropped to make room', async () => {
    const store = await open()
    const known = new KnownPeers(store, ['a'], new Metadata(store))
    await Promise.all(many(998, (n) => known.save(peer(`${n}`))))
    await known.save(peer('volatile', { durable: false }))
    await known.save(peer('forgotten', { forgotten: true, since: 4n }))
    expect(await known.forget('stranger', 9n)).toBe(false)
    await known.save(peer('first'))
    expect(['forgotten', 'volatile'].map((id) => known.get(id)?.nodeId)).toEqual([
      undefined,
      'volatile',
    ])
    await known.save(peer('second'))
    await expect(known.save(peer('third'))).rejects.toMatchObject({ code: 'SKERRY_PEERS_TOO_MANY' })
    expect(await store.notes('peer/')).toHaveLength(1000)
  })

  test('are reloaded intact from the disk, and block no tombstone purge once forgotten', async () => {
    const store = await open()
    const saved = peer('b', {
      receiveOnlyKeys: ['c'],
      sendOnlyKeys: ['a'],
      bounded: true,
      anyPath: false,
      follows: true,
    })
    await new KnownPeers(store, ['a'], new Metadata(store)).save(saved)
    const known = await KnownPeers.read(store)
    expect([known.all, await known.tombstonesThatStay?.('c')]).toEqual([[saved], true])
    await known.forget('b', 6n)
    expect([known.counted, known.tombstonesThatStay]).toEqual([[], undefined])
  })
})

describe('parts of large texts', () => {
  const { hash } = new VirtualEnv()
  const part = (id: string, at: number, length: number, total = 2 ** 27) =>
    ({ kind: 'part', id, total, at, bytes: new Uint8Array(length) }) as const

  test('are dropped beyond a gap or the end of their text', () => {
    const receiver = new PartReceiver(new Partials(hash))
    const parts = [part('a', 0, 2, 9), part('a', 3, 2, 9), part('a', 2, 8, 9)]
    expect(parts.map((each) => receiver.take(each).upTo)).toEqual([2, 2, 2])
  })

  test('of ended links are kept up to 64 MiB, beside the newest text', () => {
    const partials = new Partials(hash)
    const live = new PartReceiver(partials)
    live.take(part('live', 0, 1))
    for (const [id, length] of [
      ['live', 1],
      ['a', 1],
      ['b', 2 ** 26],
      ['c', 1],
    ] as const) {
      const receiver = new PartReceiver(partials)
      receiver.take(part(id, 0, length))
      receiver.close()
    }
    expect(['live', 'a', 'b', 'c'].map((id) => live.take(part(id, 0, 0)).upTo)).toEqual([
      1,
      0,
      2 ** 26,
      1,
    ])
  })

  test.each([
    [1001, 1],
    [5, 2 ** 26],
  ])('that make %d whole texts of %d bytes lose the oldest', (count, bytes) => {
    const receiver = new PartReceiver(new Partials(hash))
    for (let n = 0; n < count; n++) receiver.whole(`${n}`, 'text', bytes)
    expect(() => receiver.named('0')).toThrow(/did not send/)
    expect([receiver.named('1'), receiver.takeNamed()]).toEqual(['text', bytes])
    expect(() => receiver.named('2')).toThrow(/did not send/)
  })
})

test('measured clock offsets are adjusted when the local clock is set', () => {
  const offsets = new ClockOffsets()
  offsets.note('a', 10n, false)
  offsets.note('b', 20n, false)
  offsets.shift(-50n)
  expect(offsets.correction()).toBe(-30n)
  offsets.note('b', -70n, false)
  expect(offsets.correction()).toBe(-40n)
})

test.each([
  ['a b', undefined, /not an address/],
  ['https://new', undefined, undefined],
  ['https://new', ['NEW'], undefined],
  ['https://renew', ['new'], /token/],
])(
  'a move to %s with the token hosts %j is allowed only to a valid, permitted address',
  (to, tokenHosts, why) => {
    const refusal = refusalOf(to, 'https://old', [], { sealed: false, tokenHosts })
    expect(refusal).toEqual(why && expect.stringMatching(why))
  },
)

test.each([
  [['a/*'], ['a/1'], { keys: ['a/*', 'a/1'], sent: ['a/*', 'a/1'], taken: ['a/1'] }],
  [['a/1'], ['a/*'], { keys: ['a/*', 'a/1'], sent: ['a/1'], taken: ['a/*', 'a/1'] }],
])(
  'a node that sends %j and receives %j tracks the direction of each pattern separately',
  (sends, takes, sharing) => {
    const all = { sends: ['**'], takes: ['**'], follows: [] }
    expect(new Sharing({ sends, takes, follows: [] }, all)).toMatchObject(sharing)
  },
)
