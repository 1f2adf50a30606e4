import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type Entry, tombstone } from '../../src/core/entry.ts'
import { State } from '../../src/state/state.ts'
import type { WriteRequest } from '../../src/state/writes/writing.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { StoreEngine } from '../../src/store/store-engine.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { GatedEngine } from '../store/gate.ts'

// A glob in a batch, with a commit level or from an offline client is expanded into single deletes. The store commits
// many of them as a range delete. Callers must not be able to tell.

const CLIENT = 'a'.repeat(32)
const HOUR_NS = 3_600_000_000_000n
const KEPT = { keepsSome: true, versions: () => 9, maxAgeNs: () => undefined, expires: () => false }

async function node(deletesPerStep: number, engine: StoreEngine = new MemoryEngine()) {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(engine, env, { nodeId: 'n', deletesPerStep, history: KEPT })
  const state = new State({ store, env, merge: ['a/*'] })
  const sizes: number[] = []
  store.watch(({ changes }) => sizes.push(changes.length))
  return { env, store, state, sizes }
}

const nextTurn = () => new Promise((resolve) => setImmediate(resolve))
const set = (path: string, data = '{"n":1}') => ({ op: 'set', path, data }) as const
const remove = (path: string) => ({ op: 'delete', path }) as const
const pathsOf = (parent: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${parent}/${at}`)

/** Runs `work` once, between the next listing of the store and the commit that follows it. */
function afterListing(store: LocalStore, work: () => Promise<unknown>): void {
  const visit = store.visit.bind(store)
  store.visit = async (...all) => {
    store.visit = visit
    const seq = await visit(...all)
    await work()
    return seq
  }
}

const PATHS = [...pathsOf('a', 6), ...pathsOf('b', 4)]
const path = fc.constantFrom(...PATHS)
const glob = fc.constantFrom('a/*', 'b/*', '*/*', '*/1')
const request: fc.Arbitrary<WriteRequest> = fc.oneof(
  path.map((at) => set(at, '{"n":2}')),
  path.map((at) => ({ op: 'patch', path: at, data: '{"m":3}' }) as const),
  path.map(remove),
  glob.map(remove),
)
const requests = fc.array(request, { maxLength: 4 })

/** Makes a write on another connection, which does not wait for the batch. */
const OTHER = { from: { caller: 'other', ended: new Set<() => void>() } }

const play = fc.record({
  missing: fc.subarray(PATHS, { maxLength: 3 }),
  /** Written after the offline client's writes were timestamped. */
  later: requests,
  /** Written between the listing of the first glob and the commit. */
  meanwhile: requests,
  batch: fc.tuple(requests, glob, requests).map(([a, all, b]) => [...a, remove(all), ...b]),
  isOffline: fc.boolean(),
})

/** Plays a batch, and returns all that its caller, readers, subscribers and peers can learn. */
async function outcomeOf(
  deletesPerStep: number,
  {
    missing,
    later,
    meanwhile,
    batch,
    isOffline,
  }: typeof play extends fc.Arbitrary<infer T> ? T : never,
) {
  const { env, store, state } = await node(deletesPerStep)
  const codeOf = (error: unknown) => (error as { code: string }).code
  const each = async (all: WriteRequest[]) => {
    for (const one of all) await state.perform(one, OTHER).catch(codeOf)
    // A digest waits for the tombstones of range deletes.
    await store.digest('**')
  }
  await state.batch(PATHS.filter((at) => !missing.includes(at)).map((at) => set(at)))
  env.advance(1000)
  const timestamp = store.time()
  env.advance(1000)
  await each(later)
  let firstSeen: string[] | undefined
  const seen = async () => (await store.list('*/*')).entries.map((entry) => entry.path).sort()
  afterListing(store, async () => {
    await each(meanwhile)
    store.watch(() => {
      firstSeen ??= PATHS.filter((at) => store.readNow(at))
    })
  })
  const queued = batch.map(({ op, path, data = '' }: WriteRequest & { data?: string }, at) => {
    return { kind: op as 'set', path, data, stamp: timestamp + BigInt(at) }
  })
  const answer = isOffline
    ? (await state.deliver(CLIENT, [queued])).map((one) =>
        one instanceof Error ? codeOf(one) : one,
      )
    : await state
        .batch(batch)
        .then((all) => all.map((one) => ('entry' in one ? one.entry.data : one.deleted)), codeOf)
  const paths = await seen()
  // The first commit shows the whole batch.
  expect(firstSeen ?? paths).toEqual(paths)
  const described = ({ path, data, origin, via }: Entry) => [path, data, origin.split('.')[0], via]
  const { changes } = await store.changesAfter(0, 100)
  const histories = await Promise.all(PATHS.map((at) => state.history(at)))
  return {
    ...{ answer, paths, feed: changes.map(({ entry }) => described(entry).join()).sort() },
    histories: histories.map(({ versions }) => new Set(versions.map(({ kind }) => kind))),
  }
}

test('range deletes have the outcome of single deletes, whatever is written before, beside and with them', async () => {
  const property = fc.property(play, async (played) => {
    expect(await outcomeOf(1, played)).toEqual(await outcomeOf(100, played))
  })
  await fc.assert(property, { numRuns: 200 })
})

const WAYS = {
  'in a batch': (state: State) => state.batch([remove('a/*'), set('b/1')]),
  'with a commit level': async (state: State) =>
    (await state.perform(remove('a/*'), { commit: 'ONE' })).result,
  'from an offline client': (state: State, stamp: bigint) =>
    state.deliver(CLIENT, [{ kind: 'delete', path: 'a/*', data: '', stamp }]),
}

describe.each(Object.entries(WAYS))('a delete of many entries %s', (_way, removeAll) => {
  async function filled(engine?: StoreEngine) {
    const made = await node(3, engine)
    await made.state.batch(pathsOf('a', 20).map((at) => set(at)))
    made.env.advance(1000)
    made.sizes.length = 0
    return made
  }

  test('lets another write pass, and takes only small commits', async () => {
    const { store, state, sizes } = await filled()
    const order: string[] = []
    const stop = store.watch(() => {
      stop()
      void state.set('other', '1', OTHER).then(() => order.push('other'))
    })
    await removeAll(state, store.time())
    expect(order).toEqual(['other'])
    expect(Math.max(...sizes)).toBeLessThanOrEqual(4)
    expect(await state.list('a/*')).toEqual([])
  })

  test('is complete after a crash that follows its first commit', async () => {
    const disk = new MemoryEngine()
    const engine = new GatedEngine(disk)
    const { store, state } = await filled(engine)
    const held = new Promise((resolve) => store.watch(() => resolve(engine.hold())))
    void removeAll(state, store.time())
    await held
    const restarted = await node(3, disk)
    expect(await restarted.state.list('a/*')).toEqual([])
    await restarted.store.digest('a/*')
    const { changes } = await restarted.store.changesAfter(20, 100)
    expect(changes.filter(({ entry }) => entry.data === null)).toHaveLength(20)
  })

  test('spares an entry that is created meanwhile, also for subscribers', async () => {
    const { env, store, state } = await filled()
    const frames: string[] = []
    state.watch('a/*', { frame: ({ text }) => frames.push(text), bufferedBytes: 0, ended() {} })
    await expect.poll(() => frames).toHaveLength(1)
    afterListing(store, () => state.set('a/new', '"new"', OTHER))
    await removeAll(state, store.time())
    env.advance(1000)
    expect((await state.list('a/*')).map((entry) => entry.path)).toEqual(['a/new'])
    await expect.poll(() => frames.at(-1)!.match(/"data":("new"|\{)/g)).toEqual(['"data":"new"'])
  })

  test('spares a future-dated entry that becomes visible meanwhile', async () => {
    const { env, store, state } = await filled()
    const created = store.time() + HOUR_NS
    const ahead = { path: 'a/ahead', created, updated: 0n, origin: 'peer', data: '1' }
    await store.merge([ahead], { peer: 'peer' })
    afterListing(store, async () => {
      env.advance(3_600_000)
      await expect.poll(() => store.readNow('a/ahead')).toBeDefined()
    })
    let isDone = false
    void removeAll(state, store.time()).then(() => (isDone = true))
    // The hour has used up the time slice of the write.
    await expect.poll(() => (env.advance(1), isDone)).toBe(true)
    expect((await state.list('a/*')).map((entry) => entry.path)).toEqual(['a/ahead'])
  })
})

test('an entry is deleted although a future-dated tombstone arrives for it meanwhile', async () => {
  const { store, state } = await node(3)
  await state.batch(pathsOf('a', 9).map((at) => set(at)))
  const ahead = tombstone('a/1', store.time() + HOUR_NS, 'peer')
  afterListing(store, () => store.merge([ahead], { peer: 'peer' }))
  expect(await state.batch([remove('a/*')])).toEqual([{ deleted: 9 }])
})

test('a commit level waits for the tombstones themselves', async () => {
  const { store, state } = await node(3)
  await state.batch(pathsOf('a', 9).map((at) => set(at)))
  const expansion = { glob: 'a/*', seq: store.seq, generation: 0, count: 9, characters: 0 }
  const deletes = pathsOf('a', 9).map((at) => ({ path: at, decide: () => null, expansion }))
  const written = await store.write(deletes)
  const { changes } = await store.changesAfter(9, 100)
  expect(written).toEqual(changes.map(({ entry, seq }) => ({ entry, seq, changed: true })))
})

test('a store that closes before the tombstones are written reports the deletes, as not replicated', async () => {
  const { store, state } = await node(3)
  await state.batch(pathsOf('a', 9).map((at) => set(at)))
  const expansion = { glob: 'a/*', seq: store.seq, generation: 0, count: 9, characters: 0 }
  store.watch(() => void store.close())
  const written = await store.write(
    pathsOf('a', 9).map((at) => ({ path: at, decide: () => null, expansion })),
  )
  expect(written.map(({ entry, changed, seq }) => [entry!.path, changed, seq])).toEqual(
    pathsOf('a', 9).map((at) => [at, true, Infinity]),
  )
})

test('a repeated offline delete is recognised, and spares older entries that came since', async () => {
  const { env, store, state } = await node(3)
  const old = (at: string) => ({ path: at, created: 1n, updated: 0n, origin: 'peer', data: '1' })
  const write = { kind: 'delete', path: 'a/*', data: '', stamp: store.time() } as const
  env.advance(1000)
  await store.merge(pathsOf('a', 9).map(old), { peer: 'peer' })
  expect(await state.deliver(CLIENT, [write])).toEqual(['written'])
  await store.merge(pathsOf('a', 18).slice(9).map(old), { peer: 'peer' })
  expect(await state.deliver(CLIENT, [write])).toEqual(['known'])
  expect(await state.list('a/*')).toHaveLength(9)
})

test('a repeated offline delete of many entries reports again that it spared a newer entry', async () => {
  const { env, store, state } = await node(3)
  for (const at of pathsOf('a', 9)) await state.set(at, '1')
  env.advance(1000)
  const write = { kind: 'delete', path: 'a/*', data: '', stamp: store.time() } as const
  env.advance(1000)
  await state.set('a/newer', '1')
  expect(await state.deliver(CLIENT, [write])).toEqual(['partly'])
  expect(await state.deliver(CLIENT, [write])).toEqual(['partly-known'])
})

test('the globs of a large batch are announced as few', async () => {
  const { store, state } = await node(3)
  const parents = pathsOf('a', 200)
  await state.batch(parents.map((parent) => set(`${parent}/x`)))
  const announced: unknown[] = []
  store.watch(({ deleted }) => deleted && announced.push(deleted))
  await state.batch(parents.map((parent) => remove(`${parent}/*`)))
  expect(announced).toEqual([['a/*/*']])
  expect(await state.keys()).toEqual([])
})

/** Fills `parent/*`, and returns the deletes that its glob expands to. */
async function expanded({ store, state }: Awaited<ReturnType<typeof node>>, parent: string) {
  await state.batch(pathsOf(parent, 9).map((at) => set(at)))
  const { seq, generation } = store
  const expansion = { glob: `${parent}/*`, seq, generation, count: 9, characters: 0 }
  return pathsOf(parent, 9).map((at) => ({ path: at, decide: () => null, expansion }))
}

test('a range delete is finished although a request of its commit made none', async () => {
  const made = await node(3)
  const deletes = await expanded(made, 'a')
  const stamp = made.store.time() + HOUR_NS
  const [ahead, written] = await Promise.all([
    made.store.deliver(
      'client',
      deletes.map((each) => ({ ...each, stamp })),
    ),
    made.store.write(deletes),
  ])
  expect(ahead.map(({ outcome }) => outcome)).toEqual(deletes.map(() => 'ahead'))
  expect(written.map(({ seq }) => seq)).toEqual(deletes.map((_, at) => 10 + at))
})

test('a caller is answered if the disk fails before the tombstones are written', async () => {
  const engine = new GatedEngine(new MemoryEngine())
  const { env, store, state } = await node(3, engine)
  await state.batch(pathsOf('a', 9).map((at) => set(at)))
  const stop = store.watch(() => engine.fail(new Error('the disk failed')))
  expect(await state.batch([remove('a/*')])).toEqual([{ deleted: 9 }])
  stop()
  engine.fail(undefined)
  env.advance(1000)
  await store.digest('a/*')
  expect((await store.changesAfter(9, 100)).changes).toHaveLength(9)
})

test('a future-dated entry that became visible earlier does not make the commit large', async () => {
  const { env, store, state, sizes } = await node(3)
  await state.batch(pathsOf('a', 9).map((at) => set(at)))
  const created = store.time() + HOUR_NS
  await store.merge([{ path: 'a/ahead', created, updated: 0n, origin: 'peer', data: '1' }], {
    peer: 'peer',
  })
  env.advance(3_600_000)
  await expect.poll(() => store.readNow('a/ahead')).toBeDefined()
  sizes.length = 0
  expect(await state.batch([remove('a/*')])).toEqual([{ deleted: 10 }])
  expect(Math.max(...sizes)).toBe(3)
})

test('a future-dated entry that becomes visible in the same commit is spared', async () => {
  const engine = new GatedEngine(new MemoryEngine())
  const made = await node(3, engine)
  const { env, store } = made
  const created = store.time() + HOUR_NS
  await store.merge([{ path: 'a/ahead', created, updated: 0n, origin: 'peer', data: '1' }], {
    peer: 'peer',
  })
  const deletes = await expanded(made, 'a')
  // Hold a commit, so that the release and the deletes share the next one.
  const held = engine.hold()
  void store.saveNotes([{ name: 'any', value: Uint8Array.of(1) }])
  await held
  env.advance(3_600_000)
  await nextTurn()
  const written = store.write(deletes)
  await nextTurn()
  engine.letGo()
  await expect.poll(() => (env.advance(1), store.readNow('a/0'))).toBeUndefined()
  await written
  expect(store.readNow('a/ahead')).toBeDefined()
})
