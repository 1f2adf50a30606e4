import { describe, expect, test, vi } from 'vitest'
import { MAX_AUTHOR_LENGTH } from '../../src/core/author.ts'
import { type Entry, timestampOf } from '../../src/core/entry.ts'
import { skerryError } from '../../src/core/errors.ts'
import { ONE } from '../../src/core/merge/rule/amount.ts'
import { versionIn } from '../../src/core/merge/entries.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Change, Delivery, Write } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { dataAt, merge, put, set, version } from './suite/scene.ts'
import { kept, open } from './version-history.ts'

const HOUR_MS = 3_600_000
const timestampAt = (ms: number) => timestampOf(version('', ms, null))
const ada = { name: 'ada', authenticated: true, may: () => true }
const fields = (entry?: Entry) => JSON.parse(entry!.data!) as Record<string, number>

/** Adds 1 to the field `n` of the entry `a`. */
const increment = {
  path: 'a',
  decide: (stored?: Entry) => JSON.stringify({ ...fields(stored), n: fields(stored)['n']! + 1 }),
  edit: () => new Map([['n', ONE]]),
}

/** Sets one field of the entry `a`. */
const assign = (name: string, value: number) => ({
  path: 'a',
  decide: (stored?: Entry) => JSON.stringify({ ...fields(stored), [name]: value }),
  edit: () => new Map([[name, undefined]]),
})

async function scene(engine = new MemoryEngine()) {
  const env = new VirtualEnv()
  const store = await open({ a: 9 }, { env, engine })
  const changes: Change[] = []
  store.watch((commit) => changes.push(...commit.changes))
  await merge(store, version('a', -9, '{"n":0}'))
  const write = async (each: Write) => (await store.write([each]))[0]!.entry!
  const deliver = async (each: Delivery, origin = 'client.c') =>
    (await store.deliver(origin, [each]))[0]!.outcome
  return { env, store, changes, write, deliver }
}

test('a version records only an authenticated author, cut to length, and listeners get the caller', async () => {
  const { store, changes, deliver } = await scene()
  const long = { ...ada, name: 'x'.repeat(MAX_AUTHOR_LENGTH + 1) }
  const guest = { ...ada, authenticated: false }
  await Promise.all([
    store.write([long, guest, undefined].map((by, n) => ({ ...put(`${n}`, '1'), by }))),
    deliver({ path: 'b', stamp: 1n, decide: () => '1', by: ada }),
    store.merge([version('c', 1, '1')], { peer: '', by: guest }),
  ])
  expect(changes.slice(1).map(({ entry, by }) => [entry.by, entry.via, by])).toEqual([
    [long.name.slice(1), undefined, long],
    [undefined, undefined, guest],
    [undefined, undefined, undefined],
    ['ada', 'here', ada],
    [undefined, undefined, guest],
  ])
})

test('a restated write is barely newer than its version, keeps the author, and adds history only for other data', async () => {
  const { env, store, write } = await scene()
  const first = await write({ ...put('a', '1'), by: ada })
  env.advance(5000)
  const again = await write({ ...put('a', '1'), restated: true })
  expect([timestampOf(again), again.by]).toEqual([timestampOf(first) + 1n, 'ada'])
  expect(await kept(store, 'a')).toHaveLength(1)
  await write({ ...put('a', '2'), restated: true })
  expect(await kept(store, 'a')).toHaveLength(2)
})

test('an automatic delete may be declined, and does nothing where nothing is visible', async () => {
  const { store } = await scene()
  await merge(store, version('gone', 1, null))
  const written = await store.write([
    { path: 'a', inferred: true, decide: () => undefined },
    ...['gone', 'never'].map((path) => ({ ...put(path, null), inferred: true as const })),
  ])
  expect(written.map(({ changed, seq }) => `${changed} ${seq}`)).toEqual([
    'false 1',
    'false 2',
    'false 0',
  ])
})

test('the clock follows delivered timestamps and raised horizons', async () => {
  const { store, write, deliver } = await scene()
  await deliver({ path: 'b', stamp: timestampAt(10), decide: () => '1' })
  expect(timestampOf(await write(put('c', '1')))).toBe(timestampAt(10) + 1n)
  await store.raiseHorizons([{ key: 'other/*', stamp: timestampAt(20) }])
  expect(timestampOf(await write(put('d', '1')))).toBe(timestampAt(20) + 1n)
})

describe('a write to single fields', () => {
  test('is restated without losing its increments', async () => {
    const { write } = await scene()
    const before = await write(increment)
    const again = await write({ ...put('a', before.data), restated: true })
    expect([timestampOf(again), versionIn(again).pages]).toEqual([
      timestampOf(before) + 1n,
      versionIn(before).pages,
    ])
  })

  test('from a fast clock is shown at once, and a local change of that field still wins', async () => {
    const [here, fast] = [await scene(), await scene()]
    fast.env.stepClock(HOUR_MS)
    await fast.deliver({ ...assign('x', 1), stamp: fast.env.now() })
    await merge(here.store, (await fast.store.newest('a'))!)
    expect(fields(await here.store.read('a'))).toEqual({ n: 0, x: 1 })
    const entry = await here.write(assign('x', 2))
    expect([fields(entry), timestampOf(entry) > fast.env.now(), entry.overrules]).toEqual([
      { n: 0, x: 2 },
      true,
      true,
    ])
  })

  test('replaces the whole entry over a hidden version, or if its result is no object', async () => {
    const [hidden, plain] = [await scene(), await scene()]
    await merge(hidden.store, version('a', HOUR_MS, '{"hidden":1}'))
    const list = { ...assign('x', 1), decide: () => '[]' }
    const entries = [await hidden.write(assign('x', 1)), await plain.write(list)]
    expect(entries.map(({ data, members }) => [data, members])).toEqual([
      ['{"n":0,"x":1}', undefined],
      ['[]', undefined],
    ])
  })

  test('that is joined with the write of a peer has no sender, and goes back to that peer', async () => {
    const [one, other] = [await scene(), await scene()]
    await one.write(assign('x', 1))
    await other.deliver({ ...assign('y', 1), stamp: timestampAt(1) })
    const merged = await one.store.merge([(await other.store.newest('a'))!], { peer: 'p' })
    expect(merged).toMatchObject({
      changed: 1,
      contests: [],
      beaten: [{ by: { from: '+', seq: 3 } }],
    })
    expect(fields(await one.store.read('a'))).toEqual({ n: 0, x: 1, y: 1 })
  })

  test('of a client is overruled by a later write of its field, and kept in the history', async () => {
    const { store, write, deliver } = await scene()
    await write(assign('x', 2))
    expect([
      await deliver({ ...assign('x', 1), stamp: timestampAt(-2), lost: () => '"lost"' }),
      await deliver({ ...assign('y', 1), stamp: timestampAt(-1) }),
    ]).toEqual(['overruled', 'written'])
    expect(fields(await store.read('a'))).toEqual({ n: 0, x: 2, y: 1 })
    expect(await kept(store, 'a')).toContain('"lost" overruled')
  })

  test('of a client counts once when it comes by a peer and from the client', async () => {
    const [one, other] = [await scene(), await scene()]
    const delivery = { ...increment, stamp: timestampAt(1) }
    await other.deliver(delivery)
    await merge(one.store, (await other.store.newest('a'))!)
    expect([await one.deliver(delivery), await dataAt(one.store, 'a')]).toEqual([
      'known',
      '{"n":1}',
    ])
  })
})

test('one commit takes 1,024 requests, and none after its 5,000th change', async () => {
  const { store } = await scene()
  const sizes: number[] = []
  store.watch(({ changes }) => sizes.push(changes.length))
  await Promise.all(Array.from({ length: 1025 }, () => set(store, 'b', '1')))
  const writes = [4999, 1, 2, 3].map((length) =>
    Array.from({ length }, () => put('b', `${length}`)),
  )
  await Promise.all(writes.map((each) => store.write(each)))
  expect([sizes, await dataAt(store, 'b')]).toEqual([[1024, 1, 5000, 5], '3'])
})

test('each request may load a limited amount: evictions are skipped, and only a peer may exceed it', async () => {
  const { store } = await scene(Object.assign(new MemoryEngine(), { maxLoadedCharacters: 1000 }))
  const paths = ['x', 'y']
  const fill = () => Promise.all(paths.map((path) => set(store, path, '1'.repeat(1000))))
  await fill()
  const deletes = paths.map((path) => version(path, 1, null))
  const deliveries = paths.map((path) => ({ path, stamp: timestampAt(1), decide: vi.fn() }))
  const heavy = { code: 'SKERRY_WRITE_TOO_HEAVY' }
  await expect(store.deliver('client.c', deliveries)).rejects.toMatchObject(heavy)
  await expect(store.merge(deletes, { peer: '' })).rejects.toMatchObject(heavy)
  await fill()
  const evicted = await store.write(paths.map((path) => ({ ...put(path, null), inferred: true })))
  expect(evicted.map(({ changed }) => changed)).toEqual([true, false])
  await fill()
  expect(await merge(store, ...paths.map((path) => version(path, 9, null)))).toBe(2)
})

test('a withheld version with merge metadata is released as a merged one, not as a write of this node', async () => {
  const [one, other] = [await scene(), await scene()]
  const entry = { ...(await other.write(increment)), path: 'b' }
  await one.store.raiseHorizons([{ key: '*', stamp: timestampAt(9) }])
  await one.store.merge([entry], { peer: 'p', doubted: new Set(['b']) })
  expect(await one.store.resolveWithheld(['b', 'unknown'], 'release')).toBe(1)
  expect(await one.store.placed('b')).toMatchObject({ entry, from: '+' })
})

test('a delivery that loses a tie leaves no history at a path that keeps none', async () => {
  const { store, deliver } = await scene()
  await merge(store, version('b', 1, '1', 'z'))
  expect(await deliver({ path: 'b', stamp: timestampAt(1), decide: () => '2' })).toBe('overruled')
  expect(await store.clearHistory('b')).toBe(0)
})

test('a Skerry error of the engine reaches the writer with its own code', async () => {
  const engine = new MemoryEngine()
  const { store } = await scene(engine)
  const error = skerryError('STORE_FAILED', 'EIO')
  vi.spyOn(engine, 'write').mockRejectedValueOnce(error)
  await expect(set(store, 'a', '1')).rejects.toBe(error)
})
