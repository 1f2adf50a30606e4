import { describe, expect, test, vi } from 'vitest'
import { type Entry, timestampOf } from '../../src/core/entry.ts'
import type {
  DamageListener,
  LossListener,
  Trouble,
  TroubleListener,
} from '../../src/store/engine.ts'
import { versionKey, packStored, unpackStored } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { kept, open as openWithHistory } from './version-history.ts'

const MINUTE_NS = 60_000_000_000n
const code = (name: string) => ({ code: `SKERRY_${name}` })
const version = (path: string, created: bigint, data: string | null = '1', origin = 'b'): Entry => {
  return { path, created, updated: 0n, origin, data }
}
const set = (store: LocalStore, path: string, data: string | null = '1') =>
  store.write([{ path, decide: () => data }])

/** An engine whose troubles, damage and losses a test reports. */
class FaultyEngine extends MemoryEngine {
  trouble: Trouble | undefined
  reopening: Promise<void> | undefined
  damaged!: DamageListener
  readonly onLoss: LossListener[] = []
  #onTrouble!: TroubleListener

  watchTrouble = (listener: TroubleListener) => void (this.#onTrouble = listener)
  watchDamage = (listener: DamageListener) => void (this.damaged = listener)
  watchLoss = (listener: LossListener) => void this.onLoss.push(listener)

  report(trouble: Trouble | undefined): void {
    this.#onTrouble((this.trouble = trouble))
  }
}

async function scene() {
  const [env, engine] = [new VirtualEnv(), new FaultyEngine()]
  const store = await LocalStore.open(engine, env, { nodeId: 'own', deletesPerStep: 2 })
  return { env, engine, store, pass: (ms = 0) => passTime(env, ms) }
}

describe('a store whose disk', () => {
  test('is full accepts only deletes, and reports each new problem once', async () => {
    const { store, engine } = await scene()
    const told = vi.fn()
    store.disk.watch(told)
    await set(store, 'a')
    for (const why of ['no space', 'no space', 'quota']) engine.report({ kind: 'full', why })
    await expect(set(store, 'b')).rejects.toMatchObject(code('STORE_FULL'))
    expect([await set(store, 'a', null), store.available]).toMatchObject([
      [{ changed: true }],
      false,
    ])
    engine.report(undefined)
    expect([told.mock.calls.length, store.available]).toEqual([3, true])
  })

  test('has failed refuses writes until it works again, and leaves no timer', async () => {
    const { store, engine, env } = await scene()
    engine.report({ kind: 'failed', why: 'EIO' })
    await expect(set(store, 'a')).rejects.toMatchObject(code('STORE_FAILED'))
    engine.report(undefined)
    expect([await set(store, 'a'), env.timers]).toMatchObject([[{ changed: true }], 0])
    engine.report({ kind: 'failed', why: 'EIO' })
    await store.close()
    expect(env.timers).toBe(0)
  })

  test.each([0, 2000])(
    'hangs fails the write after 2 s, and closes (asked after %d ms)',
    async (ms) => {
      const { store, engine, pass } = await scene()
      vi.spyOn(engine, 'write').mockReturnValue(new Promise(vi.fn()))
      const written = set(store, 'a').catch((error: unknown) => error)
      await pass()
      engine.report({ kind: 'failed', why: 'EIO' })
      await pass(ms)
      await Promise.all([store.close(), pass(2000 - ms)])
      expect(await written).toMatchObject(code('WRITE_UNSETTLED'))
    },
  )

  test('is being reopened holds reads back', async () => {
    const { store, engine, pass } = await scene()
    engine.reopening = new Promise(vi.fn())
    const answered = vi.fn()
    for (const read of [store.read('a'), store.list('a/*')]) void read.then(answered)
    await pass()
    expect(answered).not.toHaveBeenCalled()
  })

  test('has a damaged entry reports it, and forgets it once it is replaced or readable', async () => {
    const { store, engine, pass } = await scene()
    await set(store, 'whole')
    const [{ epoch }, { damage }, told] = [store, store.disk, vi.fn()]
    for (const path of ['a', 'b', 'whole']) engine.damaged(versionKey(path))
    damage.watch(told)
    await expect(store.read('a')).rejects.toMatchObject(code('ENTRY_DAMAGED'))
    expect([damage.list(2), told.mock.calls.length]).toEqual([['a', 'b'], 1])
    vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
    await pass(100)
    expect(store.epoch).toBe(epoch)
    await pass(5000)
    expect([store.formerly, damage.paths()]).toEqual([[epoch], ['a', 'b']])
    expect(await set(store, 'a', null)).toMatchObject([{ changed: true }])
    await store.raiseHorizons([{ key: '**', stamp: 100n }])
    await store.merge([version('b', 1n), version('c', 1n)], {
      peer: 'b',
      doubted: new Set(['b', 'c']),
    })
    expect([damage.count, store.withheldCount, (await store.read('b'))?.data]).toEqual([0, 1, '1'])
  })

  test('is damaged all over remembers 10,000 keys, and stops repairing at its close', async () => {
    const { store, engine, env } = await scene()
    for (let n = 0; n <= 10_000; n++) engine.damaged(`n${n}`)
    await store.close()
    expect([store.disk.damage.count, env.timers]).toEqual([10_000, 0])
  })

  test('has lost writes starts a new history, and reads anew', async () => {
    const { store, engine, pass } = await scene()
    await set(store, 'a')
    const [position, before] = [
      { epoch: store.epoch, run: store.run, seq: 0 },
      await store.digest('**'),
    ]
    const [settle, commits] = [vi.fn(() => Promise.resolve()), vi.fn()]
    store.watch(commits)
    await engine.write([{ path: 'a', old: engine.held('a') }])
    for (const listener of engine.onLoss) listener({ why: 'cut', isOfAnyAge: false, settle })
    await pass(100)
    expect([await store.read('a'), store.knows(position), store.disk.damage.lost]).toEqual([
      undefined,
      false,
      'cut',
    ])
    expect([before, await store.digest('**')].map((digest) => digest.count(0, 0))).toEqual([1, 0])
    expect([commits.mock.calls, settle.mock.calls]).toMatchObject([
      [[{ rewound: true }, undefined]],
      [[]],
    ])
  })

  test('has lost its identity and clock rebuilds them from its own visible entries', async () => {
    const { store, engine, env } = await scene()
    await set(store, 'a')
    const timestamp = env.now() + MINUTE_NS / 2n
    await store.merge([version('y', timestamp), version('z', timestamp + 9n * MINUTE_NS)], {
      peer: 'b',
    })
    await store.deliver('client.till', [{ path: 'sale', stamp: env.now(), decide: () => '1' }])
    await engine.write([{ key: 'midentity' }, { key: 'mclock' }])
    const again = await LocalStore.open(engine, env)
    expect([again.nodeId, again.seq]).toEqual(['own', 4])
    expect((await set(again, 'b'))[0]!.entry!.created).toBe(timestamp + 1n)
  })
})

describe('a range delete', () => {
  async function filled() {
    const made = await scene()
    for (const n of [1, 2, 3]) await set(made.store, `a/${n}`)
    return made
  }

  test('covers the writes that wait in its group', async () => {
    const { store, engine, pass } = await filled()
    const write = engine.write.bind(engine)
    let release!: () => void
    const held = new Promise<void>((resolve) => (release = resolve))
    vi.spyOn(engine, 'write').mockImplementationOnce((...given) => held.then(() => write(...given)))
    void set(store, 'b')
    await pass()
    void set(store, 'a/4')
    const deleted = store.deleteAll('a/*', vi.fn())
    await pass().then(release)
    expect([await deleted, (await store.list('a/*')).entries]).toEqual([4, []])
  })

  test('hides its entries from each read, and keeps its author over a restart', async () => {
    const { store, engine, env, pass } = await filled()
    const write = engine.write.bind(engine)
    const spy = vi
      .spyOn(engine, 'write')
      .mockImplementationOnce(write)
      .mockRejectedValue(new Error('full'))
    await store.deleteAll('a/*', vi.fn(), { name: 'ada', authenticated: true, may: () => true })
    await pass()
    expect([
      await store.pages.after('**', ''),
      await store.changesAfter(0, 9),
      await store.hashed('**', '0', 'g', 9),
    ]).toMatchObject([...[{ placed: [] }, { changes: [] }, { entries: [] }]])
    await store.close()
    expect(env.timers).toBe(0)
    spy.mockRestore()
    const again = await LocalStore.open(engine, env)
    await pass()
    expect(engine.all.map(({ entry }) => [entry.data, entry.by])).toEqual(
      Array(3).fill([null, 'ada']),
    )
    await again.close()
  })
})

describe('deferred versions', () => {
  test('are shown each at its time, in whichever order they came', async () => {
    const { store, env, pass } = await scene()
    for (const [path, minutes] of [
      ['late', 9n],
      ['soon', 3n],
    ] as const)
      await store.merge([version(path, env.now() + minutes * MINUTE_NS)], { peer: 'b' })
    await pass(120_001)
    expect((await store.list('*')).entries).toMatchObject([{ path: 'soon' }])
    await store.close()
    expect(env.timers).toBe(0)
  })

  test('protect their path from expiry, and their tombstone from collection', async () => {
    const { store, env } = await scene()
    await set(store, 'a')
    await store.merge([version('a', env.now() + 9n * MINUTE_NS, null)], { peer: 'b' })
    expect(await store.write([{ path: 'a', inferred: true, decide: () => null }])).toMatchObject([
      { changed: false },
    ])
    expect(await store.collect({ keys: [], linked: false, waitFor: [], expired: 2n ** 62n })).toBe(
      0,
    )
  })

  test('that are overruled are listed, up to a bound', async () => {
    const { store, env, pass } = await scene()
    const entries = Array.from({ length: 1001 }, (_, n) =>
      version(`a/${n}`, env.now() + 9n * MINUTE_NS + BigInt(n)),
    )
    await store.merge(entries, { peer: 'b' })
    await store.write(entries.map(({ path }) => ({ path, decide: () => '2' })))
    await pass()
    const listed = await store.overruled(2000)
    expect([listed.length < 1001, listed.at(-1)?.path]).toEqual([true, 'a/1000'])
  })

  test('enter the history as overruled when a later one replaces them', async () => {
    const env = new VirtualEnv()
    const store = await openWithHistory({ a: 9 }, { env })
    for (const n of [1n, 2n])
      await store.merge([version('a', env.now() + 9n * MINUTE_NS + n, `${n}`)], { peer: 'b' })
    expect(await kept(store, 'a')).toEqual(['1 overruled'])
    expect((await store.history('a', { limit: 1 })).current).toBeUndefined()
  })

  test.each([null, version('a', 1n)])(
    'keep the shown version %o in a backup record',
    (visibleEntry) => {
      const stored = { entry: version('a', 9n), seq: 1, from: 'b', visibleEntry }
      for (const each of [
        stored,
        { ...stored, replaced: { known: 5n, own: { seq: 1, stamp: 4n } } },
      ])
        expect(unpackStored(packStored(each))).toEqual(each)
    },
  )
})

test('a repeated delivered write is recognised, and one that loses a tie is kept in the history', async () => {
  const env = new VirtualEnv()
  const store = await openWithHistory({ a: 9 }, { env })
  await store.merge([version('a', env.now(), '"first"', 'client.m')], { peer: 'b' })
  const decide = () => '"again"'
  const deliver = (origin: string) =>
    store.deliver(origin, [{ path: 'a', stamp: env.now(), decide, lost: decide }])
  expect([await deliver('client.m'), await deliver('client.a')]).toMatchObject([
    [{ outcome: 'known' }],
    [{ outcome: 'overruled' }],
  ])
  expect([(await store.read('a'))?.data, await kept(store, 'a')]).toEqual([
    '"first"',
    ['"again" overruled'],
  ])
})

test('the history of many paths is cleared in several steps', async () => {
  const store = await openWithHistory({ '*': 1 })
  for (const data of ['1', '2'])
    await store.write(Array.from({ length: 600 }, (_, n) => ({ path: `${n}`, decide: () => data })))
  expect([await store.clearHistory('*'), await kept(store, '99')]).toEqual([600, []])
})

test('a purge removes at most 500 tombstones, and none that was written since its scan', async () => {
  const { store } = await scene()
  await store.merge(
    Array.from({ length: 502 }, (_, n) => version(`a/${n}`, 1n, null)),
    { peer: 'b' },
  )
  const rule = { keys: [], linked: false, waitFor: [], expired: 2n ** 62n }
  expect(await store.collect(rule)).toBe(500)
  const stays = async (path: string) => path === 'a/501' && !(await set(store, path))
  expect([await store.collect({ ...rule, stays }), (await store.read('a/501'))?.data]).toEqual([
    1,
    '1',
  ])
})

test('of two withheld versions of a path the newer one is kept', async () => {
  const { store } = await scene()
  await store.raiseHorizons([{ key: '**', stamp: 100n }])
  for (const [peer, timestamp] of [
    ['b', 9n],
    ['c', 5n],
  ] as const)
    await store.merge([version('a', timestamp)], { peer, doubted: new Set(['a']) })
  expect((await store.withheld(9)).map(({ entry }) => timestampOf(entry))).toEqual([9n])
})

test('a digest whose scan has failed is built again', async () => {
  const { store, engine } = await scene()
  vi.spyOn(engine, 'walk').mockImplementationOnce(() => {
    throw new Error('EIO')
  })
  await expect(store.digest('**')).rejects.toThrow('EIO')
  await expect(store.digest('**')).resolves.toBeDefined()
})
