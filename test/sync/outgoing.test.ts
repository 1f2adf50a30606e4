import { describe, expect, test, vi } from 'vitest'
import { FEATURES, type Hello } from '../../src/sync/protocol/messages.ts'
import { bothWays } from '../../src/sync/protocol/sharing.ts'
import { Acknowledged } from '../../src/sync/stream/acknowledged.ts'
import { Lanes } from '../../src/sync/stream/lanes.ts'
import { ack, alone, entry, many } from './alone.ts'
import { HandPeer, hello, streamFrom } from './hand.ts'

const LARGE = JSON.stringify('x'.repeat(1000))
const users = (count: number) => many(count, (n) => `users/${n}`)
/** Returns the last segments of the paths in each frame of changes. */
const framesOf = (peer: HandPeer) =>
  peer.all('changes').map(({ entries }) => entries.map(({ path }) => path.slice('users/'.length)))

/** Links a peer that takes data from 100 characters on in parts. */
async function streaming(greeting: Partial<Hello> = {}) {
  const conflicts: string[] = []
  const scene = await alone({
    partsFrom: 100,
    onConflict: ({ winner }) => conflicts.push(winner.path),
  })
  const { node, loop } = scene
  const peer = await scene.inStep(greeting)
  /** Tells the node that all of the value on its way has arrived. */
  let answered = 0
  /** Answers each new part as a peer that has the whole value. */
  const takeParts = () => {
    const parts = peer.all('part').slice(answered)
    answered += parts.length
    return peer.say(
      ...parts.map(({ id, total }) => ({ kind: 'part-received' as const, id, upTo: total })),
    )
  }
  /** Overwrites the paths at the peer, and returns those that the node takes for conflicts. */
  const overwrite = async (...paths: string[]) => {
    const updated = node.env.now() + 1_000_000n
    const entries = paths.map((path) => ({ ...entry(path, '2'), updated }))
    await peer.say({ kind: 'changes', since: 0, upTo: 1, entries })
    return conflicts
  }
  /** Waits for the peer to have a path. `answers` holds the outcome once there is one. */
  const commit = async (path: string) => {
    const answers: boolean[] = []
    const place = await node.sync.reserve({ level: 'ALL', timeoutMs: 1000 })
    const changes = new Map([[path, (await node.store.placed(path))!.seq]])
    void place.wait(changes).then(({ reached }) => answers.push(reached))
    await loop.settled()
    return answers
  }
  /** Has the peer treat the node as one that missed deletes. */
  const doubt = () => peer.say({ kind: 'horizon', key: 0, stamp: 1n })
  return { ...scene, peer, takeParts, overwrite, commit, doubt }
}

test('changes that a link does not share advance its position with the next ping, once', async () => {
  const { node, peer, write, hold } = await streaming()
  await write(['other/1'])
  expect(framesOf(peer)).toEqual([])
  await hold(10_000, peer)
  await write(['other/2']).then(() => hold(10_000, peer))
  expect(peer.all('changes')).toEqual([{ kind: 'changes', since: 0, upTo: 1, entries: [] }])
  await peer.say(ack(1))
  expect(node.sync.status().links[0]!.unacknowledged).toBe(1)
  await hold(10_000, peer).then(() => peer.say(ack(99)))
  await hold(10_000, peer)
  expect([framesOf(peer).length, node.sync.status().links[0]!.unacknowledged]).toEqual([2, 0])
})

test('on a metered link, unshared changes advance the position every 12 minutes', async () => {
  const { peer, write, hold } = await streaming({ features: [...FEATURES, 'metered'] })
  await hold(10_000, peer).then(() => write(['other/1']))
  await hold(710_000, peer)
  expect(framesOf(peer)).toEqual([])
  await hold(10_000, peer)
  expect(framesOf(peer)).toEqual([[]])
})

test('a write that waits for a peer gets an empty frame if its last page was empty', async () => {
  const { node, peer, write, commit } = await streaming()
  await write(['users/a', ...many(256, (n) => `other/${n}`)])
  const answers = await commit('users/a')
  expect([framesOf(peer), node.sync.status().waitingCommits]).toEqual([[['a']], 1])
  await peer.say(ack(256))
  expect([framesOf(peer), answers]).toEqual([[['a'], []], []])
  await peer.say(ack(257))
  expect([framesOf(peer).length, answers]).toEqual([2, [true]])
})

test('a future-dated version is acknowledged as hidden, and does not count towards a commit level', async () => {
  const { node, peer, write, commit, pass } = await streaming()
  await write(['users/a'])
  const answers = await commit('users/a')
  await peer.say(ack(1, ['users/a'])).then(() => pass(1000))
  expect(answers).toEqual([false])
  const ahead = { ...entry('users/ahead'), updated: node.env.now() + 3_600_000_000_000n }
  await peer.say(
    { kind: 'changes', since: 0, upTo: 1, entries: [ahead] },
    { kind: 'changes', since: 1, upTo: 2, entries: [entry('users/b')] },
  )
  expect(peer.all('ack')).toEqual([
    { kind: 'ack', upTo: 1, seq: 2, aside: ['users/ahead'] },
    { kind: 'ack', upTo: 2, seq: 3, aside: [] },
  ])
})

test('at most 1,000 lost versions are sent again at once, 256 in a frame', async () => {
  const { peer, write } = await streaming()
  await write(users(1001)).then(() => peer.say(ack(1001)))
  peer.heard.length = 0
  const entries = users(1001).map((path) => entry(path))
  await peer.say({ kind: 'changes', since: 0, upTo: 1, entries })
  expect(framesOf(peer).map(({ length }) => length)).toEqual([256, 256, 256, 232])
})

test('a peer that sends an older version than before gets its newer version back', async () => {
  const { peer } = await streaming()
  const newer = { ...entry('users/a', '2'), updated: 9n }
  await peer.say({ kind: 'changes', since: 0, upTo: 1, entries: [newer] })
  await peer.say({ kind: 'changes', since: 1, upTo: 2, entries: [entry('users/a')] })
  expect(peer.all('changes')).toMatchObject([{ entries: [newer] }])
})

test("an acknowledgement is settled only once the peer's changes up to that point are merged", async () => {
  const acknowledged = new Acknowledged(1)
  const saved: number[][] = []
  const saveAcknowledgements = ([{ seq, ever }]: [{ seq: number; ever: number }]) =>
    saved.push([seq, ever])
  acknowledged.note(2, 10)
  acknowledged.note(4, 20)
  acknowledged.note(3, 30)
  for (const merged of [9, 9, 10, 19, 20]) {
    acknowledged.settle(merged)
    if (!acknowledged.isUnsaved) continue
    const link = { store: { saveAcknowledgements }, peer: {}, sharing: { keys: ['a'] } }
    await acknowledged.save(link as never, ['a'])
  }
  expect(saved.map(String)).toEqual(['1,4', '2,4', '4,4'])
})

describe('a large entry in transfer', () => {
  test.each([
    ['a small version', '1', [['1']]],
    ['a large version', `${LARGE} `, [[LARGE]]],
  ])('is sent unless %s makes it useless', async (_, data, sent) => {
    const { node, peer, write, takeParts } = await streaming()
    await write(['users/a'], LARGE)
    await write(['users/a'], data).then(takeParts)
    const ids = sent.map(([text]) => [text === '1' ? text : node.env.hash(text!)])
    expect(peer.all('changes').map(({ entries }) => entries.map(({ data }) => data))).toEqual(ids)
  })

  test('holds back the stream position, and counts towards a commit level only once it is acknowledged', async () => {
    const { peer, write, hold, takeParts, commit } = await streaming()
    await write(['users/a'], LARGE)
    await write(['users/b']).then(() => peer.say(ack(0)))
    await hold(10_000, peer)
    const answers = await commit('users/a')
    await takeParts()
    const frames = [{ upTo: 0, reached: 2 }, { upTo: 2 }]
    expect([peer.all('changes'), answers]).toMatchObject([frames, []])
    await peer.say(ack(2))
    expect(answers).toEqual([true])
  })

  test('conflicts with a write of the peer, unlike the changes that overtook it', async () => {
    const { peer, write, overwrite } = await streaming()
    await write(['users/a'], LARGE)
    await write(['users/b']).then(() => peer.say(ack(0)))
    expect(await overwrite('users/a', 'users/b')).toEqual(['users/a'])
  })

  test('is overtaken by nothing while the peer treats this node as stale', async () => {
    const { peer, write, takeParts, doubt } = await streaming()
    await write(['users/first']).then(doubt)
    await write(['users/a'], LARGE).then(() => write(['users/b']))
    await takeParts()
    expect(framesOf(peer)).toEqual([['first'], ['a'], ['b']])
  })

  test.each([
    [999, [['small']]],
    [1000, []],
  ])('is overtaken by small changes unless 1,000 large entries wait: %d', async (count, frames) => {
    const { peer, write } = await streaming()
    await write(users(count), LARGE).then(() => write(['users/small']))
    expect(framesOf(peer)).toEqual(frames)
  })

  test('waits for room in the window, and fills it with its whole size', async () => {
    const { peer, write, takeParts } = await streaming({ window: 500 })
    await write(['users/a', 'users/b'], LARGE).then(takeParts).then(takeParts)
    expect(framesOf(peer)).toEqual([['a']])
    await peer.say(ack(0))
    expect(framesOf(peer)).toEqual([['a'], ['b']])
  })
})

describe('changes under priority patterns', () => {
  /** Links a peer that takes one frame at a time, and has one on its way. */
  async function behind() {
    const first = ['users/x', 'users/y']
    const scene = await streaming({ window: 1, offer: bothWays(['users/*']), first })
    await scene.write(['users/sent'])
    return scene
  }

  test('overtake a backlog of more than 16 in the order of the patterns, and are sent once', async () => {
    const { peer, write } = await behind()
    await write([...users(15), 'users/y', 'users/x'])
    await peer.say(ack(1)).then(() => peer.say(ack(1)).then(() => peer.say(ack(1))))
    expect(framesOf(peer)).toEqual([['sent'], ['x'], ['y'], many(15, String)])
    expect(peer.all('changes').map(({ upTo, reached }) => [upTo, reached])).toEqual([
      [1, undefined],
      [1, 18],
      [1, 18],
      [18, undefined],
    ])
  })

  test.each([
    ['a backlog of 16', 15, false],
    ['a peer that treats this node as stale', 20, true],
  ])('keep their place with %s', async (_, count, isDoubted) => {
    const { peer, write, doubt } = await behind()
    await write([...users(count), 'users/x'])
    if (isDoubted) await doubt()
    await peer.say(ack(1))
    expect(framesOf(peer)[1]).toEqual([...many(count, String), 'x'])
  })

  test('do not go ahead if they are large or came from the peer', async () => {
    const { peer, write } = await behind()
    await write(users(20)).then(() => write(['users/x'], LARGE))
    await peer.say({ kind: 'changes', since: 0, upTo: 1, entries: [entry('users/y')] }, ack(1))
    expect(framesOf(peer)).toEqual([['sent'], many(20, String)])
  })

  test('do not conflict with a write of the peer once they are acknowledged', async () => {
    const { peer, write, overwrite } = await behind()
    await write([...users(20), 'users/x'])
    await peer.say(ack(1)).then(() => peer.say(ack(1)))
    expect(await overwrite('users/0', 'users/x')).toEqual(['users/0'])
  })
})

test('a conflict is counted once, and equal data or damaged merge metadata cause no conflict', async () => {
  const { node, peer, write, overwrite } = await streaming()
  await write(['users/a']).then(() => write(['users/same'], '2'))
  expect(await overwrite('users/a', 'users/same')).toEqual(['users/a'])
  const damaged = { ...entry('users/a', '{}'), members: Uint8Array.of(1) }
  await peer.say({ kind: 'changes', since: 1, upTo: 2, entries: [damaged] })
  expect(node.sync.status()).toMatchObject({ conflicts: 1, links: [{ refused: { count: 1 } }] })
})

test('a version that a peer has lost is not sent again under a pattern that the peer only sends', async () => {
  const offer = { sends: ['users/*'], takes: [], follows: [] }
  const { node, peer } = await streaming({ keys: [], offer })
  await peer.say({
    kind: 'changes',
    since: 0,
    upTo: 1,
    entries: [{ ...entry('users/a'), updated: 9n }],
  })
  await peer.say({ kind: 'changes', since: 1, upTo: 2, entries: [entry('users/a')] })
  expect([framesOf(peer), node.sync.peers[0]?.keys]).toEqual([[], ['users/*']])
})

test.each([
  ['1', 256],
  [JSON.stringify('x'.repeat(100_000)), 3],
])(
  'a frame for priority patterns has the same limits as other frames: %#',
  async (data, length) => {
    const { node, write } = await alone()
    await write(users(length + 1), data)
    const lanes = new Lanes(node.store, ['users/*'], () => true)
    expect(await lanes.next(0)).toMatchObject({ changes: { length }, upTo: length })
  },
)

test('a page of a store that exceeds 256 Ki characters goes out in several frames', async () => {
  const { node, linked, write } = await alone()
  const peer = await linked()
  const data = JSON.stringify('x'.repeat(100_000))
  const changes = users(5).map((path, n) => ({ entry: entry(path, data), seq: n + 1, from: '' }))
  vi.spyOn(node.store, 'changesAfter').mockResolvedValueOnce({ changes, upTo: 5 })
  await write(users(5))
  expect(peer.all('changes').map(({ upTo, entries }) => `${entries.length} to ${upTo}`)).toEqual([
    '3 to 3',
    '2 to 5',
  ])
})

test('a large version that a peer has lost is sent again in parts', async () => {
  const { node, peer, write, takeParts } = await streaming()
  await write(['users/a'], LARGE).then(takeParts)
  await peer.say(ack(1), { kind: 'changes', since: 0, upTo: 1, entries: [entry('users/a')] })
  await takeParts()
  const sent = { entries: [{ data: node.env.hash(LARGE) }] }
  expect(peer.all('changes')).toMatchObject([sent, sent])
})

test('changes and an acknowledgement that come before the positions of a peer do no harm', async () => {
  const { loop, node, write } = await alone()
  await write(['users/a'])
  const peer = new HandPeer(loop, node)
  await peer.say(hello, streamFrom(0, true), ack(1))
  await peer.say({ kind: 'changes', since: 0, upTo: 1, entries: [entry('users/a', '2')] })
  expect(node.sync.status()).toMatchObject({ conflicts: 1, links: [{ unacknowledged: 1 }] })
})
