import { describe, expect, test, vi } from 'vitest'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { Hello } from '../../src/sync/protocol/messages.ts'
import { packItems, unpackItems } from '../../src/sync/repair/items.ts'
import { childrenOf, type Request } from '../../src/sync/repair/comparison.ts'
import { Repair } from '../../src/sync/repair/repair.ts'
import { repairOrder } from '../../src/sync/repair/target.ts'
import { ack, alone, entry, many } from './alone.ts'
import type { HandPeer } from './hand.ts'
import { loopNode, put } from './loop.ts'

const ALL = { kind: 'items', id: 1, key: 0, from: '0', to: 'g', items: new Uint8Array() } as const
const COPY = { kind: 'copy', id: 2, key: 0, after: '' } as const
const HASH = '00000000000000ff'
const pathsSent = (peer: HandPeer) =>
  peer.all('entries').map(({ entries }) => entries.map(({ path }) => path).sort())

/** Packs the item of a version at a path that the node lacks. */
function foreign(data: string | null, isSettled = false): Uint8Array {
  const hashed = { hash: HASH, entry: entry('users/x', data), seq: 1, from: '' }
  return packItems(
    [hashed],
    () => HASH,
    () => isSettled,
  )
}

test.each([
  [false, 0, 5000],
  [false, 1, 15_000],
  [true, 0, 180_000],
])(
  'a repair without tombstones recurs (metered: %s, chance %d) every %d ms',
  async (metered, chance, intervalMs) => {
    const { loop, node, pass } = await alone()
    const shop = await loopNode(loop, 'shop', { leader: 'node', metered, repairIntervalMs: 10_000 })
    shop.env.random = () => chance
    const scopes: boolean[] = []
    loop.watcher = (frame) => {
      const { message } = decodeFrame(frame)
      if (message.kind === 'compare' && message.level === 0) scopes.push(message.live)
    }
    await loop.settled()
    expect(new Set(scopes.splice(0))).toEqual(new Set([false]))
    for (const path of ['users/1', 'users/2']) {
      // No stream carries a version back to where it seems to come from.
      await shop.store.merge([entry(path)], { peer: 'node' })
      await pass(intervalMs - 1, [node, shop])
      expect(scopes).toEqual([])
      await pass(1, [node, shop])
      expect([scopes.splice(0), await node.store.read(path)]).toEqual([[true], entry(path)])
    }
    await shop.sync.stop()
    expect(shop.env.timers).toBe(0)
  },
)

test.each(['node', 'shop'])(
  'a periodic repair of a queue lists few of its retained tombstones to find an entry at the %s',
  async (holder) => {
    const options = { keepTombstones: 10_000, repairIntervalMs: 10_000 }
    const { loop, node, pass } = await alone(options)
    const deletes = many(3000, (n) => entry(`users/${n}`, null))
    await node.store.merge(deletes, { peer: '' })
    const shop = await loopNode(loop, 'shop', { leader: 'node', ...options })
    await loop.settled()
    let listed = 0
    loop.watcher = (frame) => {
      const { message } = decodeFrame(frame)
      if (message.kind === 'items') listed += unpackItems(message.items).size
    }
    const [has, lacks] = holder === 'node' ? [node, shop] : [shop, node]
    await has.store.merge([entry('users/new')], { peer: lacks.store.nodeId })
    await pass(15_000, [node, shop])
    expect(await lacks.store.read('users/new')).toEqual(entry('users/new'))
    expect(await shop.store.newest('users/0')).toEqual(deletes[0])
    expect(listed).toBeLessThan(100)
  },
)

describe('a node that answers a repair', () => {
  const oneWay = (offer: object): Partial<Hello> => {
    return { keys: [], offer: { sends: [], takes: [], follows: [], ...offer } }
  }

  test('reports no item as missing that lies beyond the page that it has read', async () => {
    const { node, linked, write } = await alone()
    await write(many(1001, (n) => `users/${n}`))
    const { entries } = await node.store.hashed('users/*', '0', 'g', 2000)
    const offer = { sends: [], takes: ['users/*'], follows: ['users/*'] }
    const peer = await linked({ keys: [], offer })
    const held = packItems(entries, node.env.hash, () => false)
    await peer.say({ ...ALL, items: Buffer.concat([foreign('1'), held]) })
    await expect.poll(() => peer.all('entries')).toMatchObject([{ entries: [], lacking: [HASH] }])
    expect(peer.all('entries')[0]!.upTo < entries.at(-1)!.hash).toBe(true)
  })

  test('sends nothing to a peer that only sends', async () => {
    const { linked, write } = await alone()
    await write(['users/1'])
    const peer = await linked(oneWay({ sends: ['users/*'] }))
    await peer.say({ ...ALL, items: foreign('1') }, COPY)
    expect(pathsSent(peer)).toEqual([[], []])
    expect(peer.all('entries').flatMap(({ wanted }) => wanted)).toEqual([HASH])
  })

  test.each(['push', 'changes'] as const)(
    'requests nothing from a peer that only receives, and closes the link on its %s',
    async (kind) => {
      const { node, linked } = await alone()
      await node.store.merge([entry('users/1')], { peer: 'other' })
      const [own] = (await node.store.hashed('users/*', '0', 'g', 9)).entries
      const later = { ...own!, entry: { ...own!.entry, updated: 9n } }
      const items = Buffer.concat([foreign('1'), packItems([later], node.env.hash, () => false)])
      const peer = await linked(oneWay({ takes: ['users/*'] }))
      await peer.say({ ...ALL, items })
      expect(peer.all('entries')).toMatchObject([{ wanted: [], entries: [] }])
      const entries = [entry('users/2')]
      await peer.say({ kind, id: 1, key: 0, entries, fresh: [], since: 0, upTo: 1 })
      expect(peer.bye).toBe('SKERRY_LINK_PROTOCOL')
    },
  )

  test('leaves out deletes that either side has acknowledged', async () => {
    const { inStep, write, hold } = await alone()
    const peer = await inStep()
    await write(['users/1', 'users/2', 'users/3'])
    await write(['users/1'], null).then(() => peer.say(ack(4)))
    await hold(10_000).then(() => write(['users/2'], null))
    await peer.say({ ...ALL, items: foreign(null, true) }, COPY)
    expect(pathsSent(peer)).toEqual(many(2, () => ['users/2', 'users/3']))
    expect(peer.all('entries')).toMatchObject([{ wanted: [] }, { wanted: [] }])
  })

  test('marks as fresh only its own writes that no peer has acknowledged', async () => {
    const { node, inStep, linked, write } = await alone()
    const other = await inStep({ nodeId: 'other' })
    await write(['users/acked']).then(() => other.say(ack(1)))
    await write(['users/fresh'])
    await node.store.merge([entry('users/merged')], { peer: 'third' })
    const peer = await linked()
    await peer.say(COPY)
    const { entries, fresh, seq } = peer.all('entries')[0]!
    expect([fresh.map((at) => entries[at]!.path), seq]).toEqual([['users/fresh'], 3])
  })

  test('gives each request of a copy its own page, in whatever order they come', async () => {
    const { linked, write } = await alone()
    await write(many(1500, (n) => `users/${n}`))
    const peer = await linked()
    await peer.say(COPY).then(() => peer.say({ ...COPY, id: 3 }))
    await peer.say({ ...COPY, id: 4, after: peer.all('entries')[0]!.upTo })
    const pages = peer.all('entries').map(({ id, entries }) => `${id}: ${entries.length}`)
    expect(pages).toEqual(['2: 1000', '3: 1000', '4: 500'])
  })

  test('settles no acknowledgement until the repair has ended', async () => {
    const { node, inStep, write, hold } = await alone()
    const peer = await inStep()
    const sums = new Uint8Array(8)
    await peer.say({ kind: 'compare', id: 1, key: 0, level: 0, live: true, parents: [], sums })
    await write(['users/1']).then(() => peer.say(ack(1)))
    const settled = () => hold(10_000).then(() => node.store.acknowledged('peer', 'users/*')?.seq)
    expect(await settled()).toBe(0)
    await peer.say({ kind: 'repaired', key: 0 })
    expect(await settled()).toBe(1)
  })
})

test.each([
  [1000, [10, 20]],
  [999, []],
])('a peer gets repair progress for %d entries at: %j', async (total, told) => {
  const { node, linked } = await alone()
  const peer = await linked()
  const { repairs } = node.sync.context.admitted.get('peer')!.session!
  for (let round = 0; round < 2; round++) {
    for (const done of [9, 10, 19, 20]) repairs.progressed('users/*', done, total)
    await peer.say({ kind: 'repaired', key: 0 })
  }
  expect(peer.all('progress').map(({ done }) => done)).toEqual([...told, ...told])
})

test('an answer of the wrong kind ends the link, and fails the requests that wait', async () => {
  const { node, linked } = await alone()
  const peer = await linked()
  const { repairs } = node.sync.context.admitted.get('peer')!.session!
  const outcome = Promise.allSettled([repairs.request('entries', (id) => ({ ...COPY, id }))])
  await peer.say({ kind: 'pushed', id: 1 })
  expect(peer.bye).toBe('SKERRY_LINK_PROTOCOL')
  expect(await outcome).toMatchObject([{ reason: { code: 'SKERRY_LINK_CLOSED' } }])
})

test('parts of a pattern are repaired first, in the order of the priority patterns', () => {
  const first = ['b/1', 'c', 'b/2', 'b/*', 'b/3']
  const targets = repairOrder({ sharing: { keys: ['a/*', 'b/*'] }, first } as never)
  expect(targets.map(({ index, paths }) => `${index} ${paths}`)).toEqual([
    '2 b/1',
    '3 b/2',
    '1 b/*',
    '0 a/*',
  ])
})

test('under a pulled pattern a streamed version of the leader replaces a newer one at once', async () => {
  const { loop, node, write } = await alone()
  const directions = new Map([['users/*', 'pull' as const]])
  const shop = await loopNode(loop, 'shop', { leader: 'node', keys: ['users/*'], directions })
  const paths = ['users/edited', 'users/deleted', 'users/revived']
  await write(paths)
  shop.env.advance(5000)
  for (const path of paths) await put(shop, path, 'local')
  await shop.store.write([{ path: 'users/revived', decide: () => null }])
  await write(['users/edited', 'users/revived'], '2').then(() => write(['users/deleted'], null))
  for (const { store } of [node, shop]) {
    const stored = await Promise.all(paths.map((path) => store.read(path)))
    expect(stored.map((one) => one?.data)).toEqual(['2', undefined, '2'])
  }
})

describe('a node that drives a repair', () => {
  /**
   * Runs a repair against a peer that differs everywhere above level `depth`.
   * @param counts the entries below each node of the hash tree, here and at the peer
   */
  async function driven(counts: [number, number], depth: number, link: object = {}) {
    const requests: Request[] = []
    const busy = { now: 0, most: 0 }
    const merge = async () => {
      busy.most = Math.max(busy.most, ++busy.now)
      await new Promise(setImmediate)
      busy.now--
    }
    const request = (_kind: string, make: (id: number) => Request) => {
      const asked = make(requests.length)
      requests.push(asked)
      if (asked.kind === 'items') return Promise.resolve({ wanted: [], upTo: asked.to })
      if (asked.kind !== 'compare') return Promise.resolve({ upTo: asked.id < 20 ? 'more' : '' })
      const nodes = asked.level < depth ? childrenOf(asked.level, asked.parents) : []
      return Promise.resolve({ differing: nodes.map((index) => [index, counts[1]]) })
    }
    const store = {
      digest: () => ({ count: () => counts[0], sum: () => new Uint8Array(8) }),
      hashed: (_paths: string, _from: string, upTo: string) => ({ entries: [], upTo }),
    }
    const sharing = { follows: () => false }
    await new Repair(
      { store, sharing, merge, extensions: [], env: {}, first: [], peer: {}, ...link } as never,
      { request, progressed: () => undefined } as never,
      { key: 'a', paths: 'a', index: 0 },
      'all',
    ).run()
    const count = (kind: string) => requests.filter((one) => one.kind === kind).length
    return { requests, count, busy }
  }

  test.each<[[number, number], number, number]>([
    [[16, 1000], 1, 1],
    [[16, 1001], 1, 16],
    [[17, 0], 1, 1],
    [[17, 1], 2, 0],
  ])('with %j entries compares %d levels, and lists %d ranges', async (counts, levels, ranges) => {
    const { count } = await driven(counts, 1)
    expect([count('compare'), count('items')]).toEqual([levels, ranges])
  })

  test('compares below at most 512 nodes at a time, and leaves none out', async () => {
    const { requests } = await driven([17, 17], 4)
    const last = requests.flatMap((one) => (one.kind === 'compare' && one.level === 4 ? [one] : []))
    expect(last.map(({ parents }) => parents.length)).toEqual(many(8, () => 512))
    expect(last.flatMap(({ parents }) => parents)).toEqual(many(4096, (n) => n))
  })

  test.each([
    ['ranges', 1, {}, 8],
    ['ranges beside first keys', 1, { first: ['a'] }, 2],
    ['pages of a copy', 0, {}, 8],
  ])('merges several %s at once, and waits for all', async (_, own, link, most) => {
    expect((await driven([own, 1001], own, link)).busy).toEqual({ now: 0, most })
  })
})

test.each(['merge', 'read'])('a copy ends its link if a later %s of a page fails', async (step) => {
  const { loop, node, write, told } = await alone()
  await write(many(2001, (n) => `users/${n}`))
  const shop = await loopNode(loop, 'shop', { leader: 'node' })
  const fail = () => Promise.reject(new Error('EIO'))
  if (step === 'merge') vi.spyOn(shop.store, 'merge').mockImplementationOnce(fail)
  else {
    const after = node.store.pages.after.bind(node.store.pages)
    vi.spyOn(node.store.pages, 'after').mockImplementationOnce(after).mockImplementationOnce(fail)
  }
  await loop.settled()
  expect(told('unlinked')[0]).toHaveProperty('reason.message', expect.stringContaining('EIO'))
})
