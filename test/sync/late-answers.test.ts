import { describe, expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { PartSender } from '../../src/sync/large-entries/sender.ts'
import { Traffic } from '../../src/sync/peers/traffic.ts'
import { Mirror } from '../../src/sync/retention/mirror/mirror.ts'
import { SealedChannel } from '../../src/sync/trust/channel.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'

const entry = (path: string, data = '1', created = 5n) => ({
  path,
  created,
  updated: 0n,
  origin: 'a',
  data,
})
const opened = (env = new VirtualEnv()) => LocalStore.open(new MemoryEngine(), env, { nodeId: 'n' })

describe('the sender of a large text', () => {
  const large = [entry('a', '1'.repeat(4_000_000))]

  test('ignores foreign and impossible answers, and sends again what the peer has lost', async () => {
    const [env, starts] = [new VirtualEnv(), [] as number[]]
    const sender = new PartSender(env, 800_000, ({ at }) => starts.push(at))
    void sender.upload(large)
    await passTime(env, 0)
    const answered = (upTo: number, id = env.hash(large[0]!.data)) => {
      starts.length = 0
      sender.received({ kind: 'partReceived', id, upTo } as never)
      return starts[0]
    }
    const sent = starts.length * 100_000
    expect([answered(100_000, 'other'), answered(5_000_000)]).toEqual([undefined, undefined])
    expect([answered(100_000), answered(0)]).toEqual([sent, 0])
  })

  test('fails the upload under way at its close, and those that wait', async () => {
    const env = new VirtualEnv()
    const sender = new PartSender(env, 800_000, vi.fn())
    const outcomes = Promise.allSettled([sender.upload(large)!, sender.upload(large)!])
    await passTime(env, 0)
    sender.close(skerryError('STORE_CLOSED'))
    expect((await outcomes).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  })
})

/** The mirror of a store that pulls everything from `leader`. */
function mirrorOf(store: LocalStore): Mirror {
  const sharing = { followsAt: () => true, follows: () => true, taken: ['*'] }
  const handover = { peerHorizon: () => 0n }
  return new Mirror({ store, peer: { nodeId: 'leader' }, sharing, handover, host: {} } as never)
}

test('a follower overwrites its own version by the older one of its leader, but not a later write', async () => {
  const store = await opened()
  const paths = ['own', 'rewritten']
  await store.write(paths.map((path) => ({ path, decide: () => '1' })))
  const received = paths.map((path) => entry(path, '2', 4n))
  const merged = await store.merge(received, { peer: 'leader' })
  await store.write([{ path: 'rewritten', decide: () => '1.0' }])
  await mirrorOf(store).repairMerged(merged)
  const now = await Promise.all(paths.map((path) => store.read(path)))
  expect(now.map((one) => one?.data)).toEqual(['2', '1.0'])
})

test('a follower overwrites its own versions though they exceed the limit of one step', async () => {
  const engine = Object.assign(new MemoryEngine(), { maxLoadedCharacters: 1500 })
  const store = await LocalStore.open(engine, new VirtualEnv(), { nodeId: 'n' })
  for (const path of 'abcd') await store.write([{ path, decide: () => '1'.repeat(1000) }])
  const received = [...'abcd'].map((path) => entry(path, '2', 4n))
  await mirrorOf(store).repairMerged(await store.merge(received, { peer: 'leader' }))
  const { entries } = await store.list('*')
  expect(entries.map(({ data }) => data)).toEqual(['2', '2', '2', '2'])
})

test('a streamed version that a repair has overtaken is not reported as lost by the leader', async () => {
  const store = await opened()
  const mirror = mirrorOf(store)
  await store.merge([entry('a', '2', 6n)], { peer: 'leader' })
  const late = [entry('a', '1', 5n)]
  await mirror.streamMerged(late, await store.merge(late, { peer: 'leader' }))
  expect([mirror.surplus, (await store.read('a'))?.data]).toEqual([undefined, '2'])
})

test('traffic is counted for 32 patterns plus one total for the rest, and is deleted after 31 idle days', async () => {
  const env = new VirtualEnv()
  const store = await opened(env)
  const traffic = new Traffic(store, env)
  const entries = Array.from({ length: 40 }, (_, n) => entry(`${n + 10}`))
  traffic.counter('a', ['**'])('sent', 400, { entries } as never)
  expect(traffic.status[0]?.today.slice(31)).toMatchObject([
    { key: '41', sent: 10 },
    { key: '**', sent: 80 },
  ])
  for (const [days, notes] of [
    [30, 1],
    [1, 0],
  ] as const) {
    env.advance(days * 86_400_000)
    await traffic.save()
    expect(await store.notes('traffic/')).toHaveLength(notes)
  }
})

test('a sealed channel buffers 16 frames until its handshake is done, and closes once', () => {
  const inner = {
    listen:
      vi.fn<(listener: { frame(bytes: Uint8Array): void; closed(why: string): void }) => void>(),
    send: vi.fn(),
    close: vi.fn(),
  }
  const [channel, closed] = [new SealedChannel(inner, new VirtualEnv(), [], true), vi.fn()]
  channel.listen({ frame: vi.fn(), closed })
  for (let n = 0; n < 16; n++) channel.send(Uint8Array.of(n))
  expect(closed).not.toHaveBeenCalled()
  channel.send(Uint8Array.of(0))
  channel.close('again')
  inner.listen.mock.calls[0]![0].frame(Uint8Array.of(0))
  inner.listen.mock.calls[0]![0].closed('again')
  expect([closed.mock.calls, inner.close.mock.calls]).toEqual([
    [['LINK_UNTRUSTED', undefined]],
    [['LINK_UNTRUSTED']],
  ])
})
