import type { Redis } from 'ioredis'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import { GATHER_MS } from '../../../src/store/commit/queue.ts'
import type { VirtualEnv } from '../../../src/testing/env.ts'
import type { Commit } from '../../../src/store/store.ts'
import { dataAt, put, set, version } from '../../../src/testing/store/scene.ts'
import { aroundCommits, beforeNextCommit, code, holdNotices, sharedRedis, soon } from './scene.ts'

const { open, admin } = sharedRedis()

const MEBI = 1024 * 1024
const text = (length: number) => `"${'x'.repeat(length)}"`
const pathsOf = (commits: Commit[]) =>
  commits.map(({ changes }) => changes.map(({ entry }) => entry.path).join())
const many = <T>(count: number, make: (path: string) => T) =>
  Array.from({ length: count }, (_, at) => make(`many/${at}`))

test("a peer's long batch takes several commits, and no checkpoint is saved before the last", async () => {
  const { store, keyspace } = await open()
  const checkpoint = (seq: number) => ({
    peer: 'p',
    key: '**',
    ownEpoch: store.epoch,
    position: { epoch: 'e', run: 'r', seq },
  })
  const seen: [stored: number, checkpoint: number | undefined][] = []
  aroundCommits(keyspace, (send) => {
    seen.push([store.seq, store.checkpoint('p', '**')?.seq])
    return send()
  })
  const entries = many(5000, (path) => version(path, 0, '1'))
  const [merged] = await Promise.all([
    store.merge(entries, { peer: 'p', checkpoints: [checkpoint(1)] }),
    store.saveCheckpoints([checkpoint(2)]),
  ])
  const parts = [0, 1250, 2500, 3750].map((stored) => [stored, undefined])
  expect(seen).toEqual([...parts, [5000, 1]])
  expect([merged.changed, store.checkpoint('p', '**')?.seq]).toEqual([5000, 2])
})

test('a checkpoint and a write stay behind a merge that must be tried again', async () => {
  const [one, other] = [await open(), await open()]
  const position = { epoch: 'e', run: 'r', seq: 1 }
  const checkpoint = { peer: 'p', key: '**', ownEpoch: one.store.epoch, position }
  beforeNextCommit(one.keyspace, () => set(other.store, 'a', '0'))
  const ended: string[] = []
  const decide = (stored?: Entry) => `[${stored?.data}]`
  await Promise.all([
    one.store.merge([version('a', 1000, '1')], { peer: 'p' }).then(() => ended.push('merge')),
    one.store.saveCheckpoints([checkpoint]).then(() => ended.push('checkpoint')),
    one.store.write([{ path: 'a', decide }]),
  ])
  expect([ended, await dataAt(one.store, 'a')]).toEqual([['merge', 'checkpoint'], '[1]'])
})

test('records that did not fit into the prefetch are read before their commit', async () => {
  const { store, server } = await open()
  await store.write(many(30, (path) => put(path, text(100_000))))
  server.committer.forget()
  const decide = vi.fn((_held?: Entry) => '1')
  await Promise.all(many(30, (path) => store.write([{ path, decide }])))
  expect(decide.mock.calls.map(([stored]) => stored?.data?.length)).toEqual(Array(30).fill(100_002))
})

test('the delete of too large a glob is refused before its records are read', async () => {
  const { store, keyspace } = await open()
  const asked = vi.spyOn(keyspace, 'binaryScript')
  const expansion = { glob: 'many/*', seq: 0, generation: undefined, count: 20_001, characters: 0 }
  const deletes = many(20_001, (path) => ({ path, decide: () => null, expansion, stamp: 1n }))
  await expect(store.write(deletes)).rejects.toMatchObject(code('WRITE_FAILED'))
  await expect(store.deliver('till', deletes)).rejects.toMatchObject(code('WRITE_FAILED'))
  expect(asked).not.toHaveBeenCalled()
})

test('an unchanged record keeps its sequence number in a result, though its server missed the notice', async () => {
  const [one, other] = [await open(), await open()]
  holdNotices(other.server)
  await set(one.store, 'a', '1')
  const written = await other.store.write([{ path: 'a', decide: () => undefined }, put('b', '1')])
  expect(written.map(({ seq }) => seq)).toEqual([1, 2])
})

test('long records go by a second connection, and by the first one while that is away', async () => {
  const { store, keyspace } = await open()
  const { stream } = keyspace.client as Redis
  /** Writes and lists a long entry, and returns the mebibytes that the first connection has sent and received. */
  const onFirst = async () => {
    const [sent, received] = [stream.bytesWritten, stream.bytesRead]
    await store.write([put('a', text(2 * MEBI))])
    expect((await store.list('*')).entries[0]!.data).toHaveLength(2 * MEBI + 2)
    return [stream.bytesWritten - sent, stream.bytesRead - received].map((bytes) =>
      Math.round(bytes / MEBI),
    )
  }
  expect((await onFirst())[0]).toBe(2)
  await soon(onFirst).toEqual([0, 0])
  // Kill the second connection, which is Redis's newest client. Keep it from reconnecting by `maxclients`.
  const ids = String(await admin().client('LIST')).match(/(?<=^id=)\d+/gm)!
  const [, most] = await admin().config('GET', 'maxclients')
  await admin().config('SET', 'maxclients', 1)
  onTestFinished(async () => void (await admin().config('SET', 'maxclients', most!)))
  await admin().client('KILL', 'ID', Math.max(...ids.map(Number)))
  await soon(onFirst).toEqual([2, 4])
  await admin().config('SET', 'maxclients', most!)
  await expect.poll(onFirst).toEqual([0, 0])
})

test.each([
  ['large', () => text(3 * MEBI)],
  ['slow', (env: VirtualEnv) => (env.advance(GATHER_MS), '1')],
  ['slow and refused', (env: VirtualEnv) => (env.advance(GATHER_MS), expect.fail('refused'))],
])(
  'a caller with many %s writes keeps their order, and does not block another caller',
  async (_, work) => {
    const { store, env } = await open()
    Object.assign(env, { nextSlice: async () => undefined })
    let ran = ''
    const costly = [...'12345'].map((path) =>
      store.write([{ path, caller: 'busy', decide: () => ((ran += path), work(env)) }]),
    )
    const last = store.write([{ path: '6', caller: 'busy', decide: () => (ran += '6') }])
    const all = Promise.allSettled([...costly, last])
    await store.write([{ ...put('small', '1'), caller: 'other' }])
    expect(ran.length).toBeLessThanOrEqual(3)
    await all
    expect(ran).toBe('123456')
  },
)

test('a write that another server forces to run again is overtaken by no later one', async () => {
  const [one, other] = [await open(), await open()]
  beforeNextCommit(one.keyspace, () => set(other.store, 'a', '1'))
  const [[first], second] = await Promise.all([
    one.store.write([{ path: 'a', decide: (stored) => `[${stored?.data}]` }]),
    set(one.store, 'b', '2'),
  ])
  expect([first!.seq, second.seq, await dataAt(other.store, 'a')]).toEqual([2, 3, '[1]'])
})

test('a failed read refuses the waiting writes, and later ones go on', async () => {
  const { store, keyspace, commits } = await open()
  vi.spyOn(keyspace, 'peek').mockRejectedValueOnce(new Error('gone'))
  await expect(set(store, 'a', '1')).rejects.toThrow('gone')
  await set(store, 'b', '1')
  expect(pathsOf(commits)).toEqual(['b'])
})
