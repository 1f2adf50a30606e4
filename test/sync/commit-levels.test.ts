import { expect, test } from 'vitest'
import type { CommitAsked } from '../../src/core/commitment.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import {
  type CommitGroup,
  Commits,
  MAX_WAITING_COMMITS,
} from '../../src/sync/commit-levels/commits.ts'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { Changes } from '../../src/sync/protocol/messages.ts'
import { Outgoing } from '../../src/sync/stream/outgoing.ts'
import { Waker } from '../../src/sync/stream/waker.ts'
import { bothWays, Sharing } from '../../src/sync/protocol/sharing.ts'
import { HiddenChanges } from '../../src/sync/stream/hidden.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { hello } from './hand.ts'
import { Loop, loopNode } from './loop.ts'

/** A link for streams without large data. */
const small = {
  ownEpoch: 'epoch',
  env: new VirtualEnv(),
  first: [],
  waker: new Waker(),
  doubted: [],
  extensions: [],
  repairs: { open: new Set<string>() },
  uploads: { isLarge: () => false, upload: () => undefined },
}

const ALL: CommitAsked = { level: 'ALL', timeoutMs: 1000 }

function group(nodes: readonly string[], changes: Record<string, number> = { a: 1 }): CommitGroup {
  return { nodes, changes: new Map(Object.entries(changes)) }
}

const sharingOf = (...keys: string[]) => new Sharing(bothWays(keys), bothWays(keys))

test('a commit level is reached once enough nodes have all changes of each group', async () => {
  const had = new Map<string, number>([['one', 9]])
  const commits = new Commits(new VirtualEnv(1), (node, _, seq) => (had.get(node) ?? 0) >= seq)
  const groups = [group(['one', 'two', 'three'], { a: 1, b: 3 }), group(['one', 'two'], { c: 2 })]
  let answer: unknown
  const waiting = commits.wait({ ...ALL, level: 'QUORUM' }, groups).then((got) => (answer = got))
  had.set('two', 2)
  commits.progressed('two')
  await Promise.resolve()
  expect(answer).toBe(undefined)
  had.set('three', 3)
  commits.progressed('three')
  await waiting
  expect(answer).toEqual({ reached: true, committed: ['one', 'three'], missing: ['two'] })
  expect(commits.waiting).toBe(0)
})

test('at a timeout or shutdown, a waiting write is answered with the acknowledgements so far', async () => {
  const env = new VirtualEnv(1)
  const commits = new Commits(env, (node) => node === 'one')
  const late = commits.wait(ALL, [group(['one', 'two'])])
  env.advance(1000)
  const short = { reached: false, committed: ['one'], missing: ['two'] }
  expect(await late).toEqual(short)
  const stopped = commits.wait(ALL, [group(['one', 'two'])])
  commits.stop()
  expect(await stopped).toEqual(short)
  expect(await commits.wait(ALL, [group(['one', 'two'])])).toEqual(short)
})

test('the number of waiting writes is limited, and each slot is released once', () => {
  const commits = new Commits(new VirtualEnv(1), () => false)
  const releases = Array.from({ length: MAX_WAITING_COMMITS }, () => commits.reserve())
  expect(() => commits.reserve()).toThrow('writes wait for other nodes already')
  releases[0]!()
  releases[0]!()
  commits.reserve()
  expect(() => commits.reserve()).toThrow('writes wait for other nodes already')
})

test('a change that a newer one replaced in a page counts as replicated only once the newer one is', async () => {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'here' })
  const sent: Changes[] = []
  const send = (message: Changes): number => sent.push(message)
  const fail = (error: unknown): never => {
    throw error
  }
  const sharing = sharingOf('**')
  const link = {
    ...small,
    store,
    peer: { ...hello, window: 1 },
    sharing,
    send,
    fail,
  }
  const outgoing = new Outgoing(link, [0])
  const put = (path: string) => ({ path, decide: () => '1' })
  const [written] = await store.write([put('hot')])
  const changes = new Map([['hot', written!.seq]])
  // The window is one byte: a frame at a time. The page that reaches beyond the first change leaves it out.
  await store.write(Array.from({ length: 300 }, (_, i) => put(`cold/${i}`)))
  await store.write([put('hot')])
  outgoing.wake()
  await expect.poll(() => sent.length).toBe(1)
  expect(sent[0]!.entries.some(({ path }) => path === 'hot')).toBe(false)
  outgoing.acknowledge(sent[0]!.upTo, 0)
  expect(sent[0]!.upTo).toBeGreaterThan(written!.seq)
  expect(outgoing.has(changes, written!.seq)).toBe(false)
  await expect.poll(() => sent.length).toBe(2)
  expect(outgoing.has(changes, written!.seq)).toBe(false)
  outgoing.acknowledge(sent[1]!.upTo, 0)
  expect(outgoing.has(changes, written!.seq)).toBe(true)
})

test('changes that are left to a repair do not count as streamed', async () => {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'here' })
  const [written] = await store.write([{ path: 'users/1', decide: () => '1' }])
  const sharing = sharingOf('log/*', 'users/*')
  const repairs = { open: new Set(['users/*']) }
  const peer = { ...hello, window: 1000 }
  const link = { ...small, store, peer, sharing, repairs, send: () => 1, fail: () => {} }
  const outgoing = new Outgoing(link, [0, store.seq])
  outgoing.wake()
  outgoing.ask(store.seq)
  outgoing.acknowledge(store.seq, 0)
  const [later] = await store.write([{ path: 'users/2', decide: () => '2' }])
  outgoing.wake()
  await expect.poll(() => outgoing.start).toBe(later!.seq)
  outgoing.acknowledge(later!.seq, 0)
  expect(outgoing.has(new Map([['users/2', later!.seq]]), later!.seq)).toBe(true)
  expect(outgoing.has(new Map([['users/1', written!.seq]]), written!.seq)).toBe(false)
})

test('a change that a peer hides still counts as hidden after its path is dropped from the bounded list', () => {
  const notShown = new HiddenChanges()
  notShown.note(['a'], 5)
  expect(notShown.hides(new Map([['a', 5]]))).toBe(true)
  expect(notShown.hides(new Map([['a', 6]]))).toBe(false)
  expect(notShown.hides(new Map([['b', 1]]))).toBe(false)
  const paths = Array.from({ length: 1000 }, (_, i) => `p/${i}`)
  notShown.note(paths, 7)
  expect(notShown.hides(new Map([['a', 5]]))).toBe(true)
  expect(notShown.hides(new Map([['b', 5]]))).toBe(true)
  expect(notShown.hides(new Map([['b', 6]]))).toBe(false)
  expect(notShown.hides(new Map([['p/0', 7]]))).toBe(true)
})

test('ALL is not confirmed after an aborted handshake: an address counts until its node is admitted', async () => {
  const loop = new Loop()
  let pings = 0
  loop.watcher = (frame) => {
    // Both have introduced themselves, and neither has let the other in.
    if (decodeFrame(frame).message.kind === 'ping' && ++pings === 2) loop.cut()
  }
  await loopNode(loop, 'b')
  const a = await loopNode(loop, 'a', { peers: ['b'] })
  await loop.settled()
  expect(pings).toBe(2)
  const place = await a.sync.reserve(ALL)
  const waiting = place.wait(new Map([['users/1', 1]]))
  a.env.advance(ALL.timeoutMs)
  expect(await waiting).toMatchObject({ reached: false, missing: ['b'] })
})
