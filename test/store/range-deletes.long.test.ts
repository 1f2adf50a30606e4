import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { Entry } from '../../src/core/entry.ts'
import { matches } from '../../src/core/path.ts'
import type { Engine } from '../../src/store/engine.ts'
import { stepsOf } from '../../src/store/items.ts'
import type { StoreEngine, StoreStep } from '../../src/store/store-engine.ts'
import { prefixRange } from '../../src/store/layout.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Store } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { put, seen } from './suite/scene.ts'
import { GatedEngine } from './gate.ts'

const PER_STEP = 3

const open = (engine: StoreEngine, deletesPerStep = PER_STEP, nodeId = 'here') =>
  LocalStore.open(engine, new VirtualEnv(1), { nodeId, deletesPerStep, history: KEPT })

/** Keeps two versions of all. */
const KEPT = { keepsSome: true, versions: () => 2, maxAgeNs: () => undefined, expires: () => false }

const allowed = () => undefined

async function fill(store: Store, count: number): Promise<void> {
  const paths = Array.from({ length: count }, (_, i) => `s/${i}`)
  await store.write([...paths, 'other', 's/1/deeper'].map((path) => put(path, '1')))
}

async function keysOf(engine: Engine, prefix: string): Promise<number> {
  let count = 0
  for await (const chunk of engine.scan(prefixRange(prefix))) count += chunk.length
  return count
}

async function tombstonesOf(engine: StoreEngine): Promise<number> {
  let count = 0
  for await (const chunk of engine.walk({ by: 'deletion', after: 0 })) count += chunk.length
  return count
}

/** Merges what the feed tells, as a link does. */
async function follow(store: Store, replica: Store, from: number): Promise<number> {
  let seq = from
  for (;;) {
    const { changes, upTo } = await store.changesAfter(seq, 5)
    await replica.merge(
      changes.map(({ entry }) => entry),
      { peer: store.nodeId },
    )
    if (upTo === seq) return seq
    seq = upTo
  }
}

describe('a delete too large for one commit', () => {
  test('is visible to every reader at once, before any tombstone is written', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const store = await open(engine)
    await fill(store, 10)
    const commits: (readonly string[] | undefined)[] = []
    // Nothing but the one record comes to the disk for now.
    store.watch(({ deleted }) => {
      commits.push(deleted)
      if (deleted !== undefined) void engine.hold()
    })
    const listing = store.creations.entries('s/*')
    const first = await listing.next()
    expect(await store.deleteAll('s/*', allowed)).toBe(10)
    expect(commits).toEqual([['s/*']])
    expect(await tombstonesOf(engine)).toBe(0)
    expect(store.readNow('s/1')).toBeUndefined()
    expect(await store.read('s/1')).toBeUndefined()
    expect(seen(await store.list('s/*'))).toEqual({})
    expect(Object.keys(seen(await store.list('**')))).toEqual(['other', 's/1/deeper'])
    expect((await store.hashed('s/*', '0', 'g', 100)).entries).toEqual([])
    const told = (await store.changesAfter(0, 100)).changes.map(({ entry }) => entry.path)
    expect(told.sort()).toEqual(['other', 's/1/deeper'])
    const indexed: Entry[] = []
    for await (const entry of store.creations.entries('s/*')) indexed.push(entry)
    expect(indexed).toEqual([])
    // A list that began before shows all that was there then.
    let listed = first.done === true ? 0 : 1
    for await (const entry of listing) if (entry.data === '1') listed++
    expect(listed).toBe(10)
    // These wait for the tombstones that they tell of.
    const [newest, placed, history] = [
      store.newest('s/1'),
      store.placed('s/2'),
      store.history('s/3', { limit: 5 }),
    ]
    const digest = store.digest('**')
    engine.letGo()
    expect((await newest)?.data).toBeNull()
    expect((await placed)?.entry.data).toBeNull()
    expect((await history).current?.data).toBeNull()
    expect((await history).versions.map(({ entry }) => entry.data)).toEqual(['1'])
    expect([(await digest).count(0, 0), (await digest).count(0, 0, 'live')]).toEqual([12, 2])
    expect([await tombstonesOf(engine), await keysOf(engine, 'r')]).toEqual([10, 0])
    await store.close()
  })

  test('replicates as tombstones, and spares later writes', async () => {
    const [store, replica] = [
      await open(new MemoryEngine()),
      await open(new MemoryEngine(), 3, 'b'),
    ]
    await fill(store, 20)
    const seq = await follow(store, replica, 0)
    await store.deleteAll('s/*', allowed)
    await store.write([put('s/5', '"new"')])
    await store.digest('**')
    await follow(store, replica, seq)
    const left = { other: '1', 's/1/deeper': '1', 's/5': '"new"' }
    expect(seen(await store.list('**'))).toEqual(left)
    expect(seen(await replica.list('**'))).toEqual(left)
    expect((await replica.digest('**')).root()).toBe((await store.digest('**')).root())
  })

  test('resolves conflicts by its own timestamp', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const store = await open(engine)
    await fill(store, 10)
    const before = store.time()
    await store.deleteAll('s/*', allowed)
    const theirs = (path: string, created: bigint): Entry => {
      return { path, created, updated: 0n, origin: 'there', data: '"theirs"' }
    }
    const entries = [theirs('s/1', before), theirs('s/2', before + 1_000_000_000n)]
    const { changed } = await store.merge(entries, { peer: 'there' })
    expect(changed).toBe(1)
    expect(seen(await store.list('s/*'))).toEqual({ 's/2': '"theirs"' })
    await store.digest('**')
    expect(seen(await store.list('s/*'))).toEqual({ 's/2': '"theirs"' })
  })

  test('is refused entirely if one path is refused, even a path written during its scan', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const store = await open(engine)
    await fill(store, 10)
    const refuse = (refused: string) => (path: string) => {
      if (path === refused) throw new Error(`not ${path}`)
    }
    await expect(store.deleteAll('s/*', refuse('s/7'))).rejects.toThrow('not s/7')
    const deleting = store.deleteAll('s/*', refuse('s/late'))
    await Promise.all([
      store.write([put('s/late', '1')]),
      expect(deleting).rejects.toThrow('not s/late'),
    ])
    expect((await store.list('s/*')).entries).toHaveLength(11)
    expect(await store.deleteAll('s/*', allowed)).toBe(11)
  })

  test('continues after a failed write', async () => {
    const engine = new GatedEngine(new MemoryEngine())
    const env = new VirtualEnv(1)
    const store = await LocalStore.open(engine, env, { deletesPerStep: PER_STEP })
    await fill(store, 10)
    await store.deleteAll('s/*', allowed)
    engine.fail(new Error('the disk is full'))
    await expect(store.write([put('a', '1')])).rejects.toThrow('full')
    engine.fail(undefined)
    let live: number | undefined
    void store.digest('**').then((digest) => (live = digest.count(0, 0, 'live')))
    // It may fail, and wait to be tried again, only now.
    while (live === undefined) {
      env.advance(1000)
      await new Promise((resolve) => setImmediate(resolve))
    }
    expect(live).toBe(2)
  })

  test('is included in a backup, and completed after a restore', async () => {
    const store = await open(new MemoryEngine())
    await fill(store, 10)
    const engine = new MemoryEngine()
    const { backupPieces } = await import('../../src/store/backup/reader.ts')
    const bytes = store.deleteAll('s/*', allowed).then(() => store.backup())
    for await (const [, items] of backupPieces(await bytes)) {
      await engine.write(stepsOf(items))
    }
    expect(await keysOf(engine, 'r')).toBe(1)
    const restored = await open(engine)
    expect(seen(await restored.list('s/*'))).toEqual({})
    expect((await restored.digest('**')).count(0, 0, 'live')).toBe(2)
  })
})

/** An engine that takes so many writes more, and then none. */
class EndingEngine extends GatedEngine {
  #left = Infinity
  #ended = (): void => undefined

  /** Resolves once a write was not taken. */
  endAfter(writes: number): Promise<void> {
    this.#left = writes
    return new Promise((resolve) => (this.#ended = resolve))
  }

  override write(steps: readonly StoreStep[], shown?: () => void): Promise<void> {
    if (this.#left-- > 0) return super.write(steps, shown)
    this.#ended()
    return Promise.reject(new Error('it has ended'))
  }
}

test('a range delete is all or nothing after a crash at any step, and is completed at the next start', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'skerry-ranges-'))
  const steps: number[] = []
  try {
    for (let isDone = false; !isDone;) {
      const at = join(dir, `${steps.length}`)
      const engine = new EndingEngine(await openEngine(at))
      const store = await open(engine)
      await fill(store, 10)
      const ended = engine.endAfter(steps.length).then(() => false)
      const deleting = store.deleteAll('s/*', allowed).then(
        () => store.digest('**').then(() => true),
        () => false,
      )
      isDone = await Promise.race([ended, deleting])
      await store.close()
      const again = await open(await openEngine(at))
      const left = (await again.list('s/*')).entries.length
      steps.push(left)
      expect((await again.digest('**')).count(0, 0, 'live')).toBe(2 + left)
      await again.close()
    }
    expect(steps).toEqual([10, 0, 0, 0, 0, 0, 0])
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
})

/** What a path may hold at most: the model is the data that readers see. */
type Model = Map<string, string>

test.for(Array.from({ length: 20 }, (_, at) => at + 1))(
  'during range deletes and concurrent operations, reads match a simple map (seed %i)',
  async (seed) => {
    const chance = new VirtualEnv(seed)
    const pick = <T>(of: readonly T[]): T => of[Math.floor(chance.random() * of.length)]!
    const paths = Array.from({ length: 12 }, (_, i) => `${pick(['s', 'x'])}/${i}`)
    const engine = new MemoryEngine()
    const replica = await open(new MemoryEngine(), PER_STEP, 'b')
    let store = await open(engine)
    let model: Model = new Map()
    let told: Model = new Map()
    const watch = (of: Store) =>
      of.watch(({ changes, deleted = [] }) => {
        for (const glob of deleted) told = without(told, glob)
        for (const { entry, after } of changes) {
          if (after === undefined) told.delete(entry.path)
          else told.set(entry.path, after.data!)
        }
      })
    watch(store)
    let seq = 0
    for (let step = 0; step < 80; step++) {
      const dice = chance.random()
      const path = pick(paths)
      if (dice < 0.5) {
        const data = chance.random() < 0.8 ? `${step}` : null
        await store.write([put(path, data)])
        if (data === null) model.delete(path)
        else model.set(path, data)
      } else if (dice < 0.65) {
        const glob = pick(['s/*', 'x/*'])
        const count = await store.deleteAll(glob, allowed)
        const left = without(model, glob)
        expect(count).toBe(model.size - left.size)
        model = left
      } else if (dice < 0.8) {
        seq = await follow(store, replica, seq)
      } else if (dice < 0.9) {
        const stale = { path, created: 1n, updated: 0n, origin: 'b', data: '"stale"' }
        if ((await store.newest(path)) !== undefined) await store.merge([stale], { peer: 'b' })
      } else if (dice < 0.95) {
        await store.close()
        store = await open(engine)
        watch(store)
      }
      expect(seen(await store.list('**'))).toEqual(sorted(model))
      expect(sorted(told)).toEqual(sorted(model))
      expect((await store.read(path))?.data).toBe(model.get(path))
    }
    expect((await store.digest('**')).count(0, 0, 'live')).toBe(model.size)
    await follow(store, replica, seq)
    expect(seen(await replica.list('**'))).toEqual(sorted(model))
    expect((await replica.digest('**')).root()).toBe((await store.digest('**')).root())
  },
)

function without(model: Model, glob: string): Model {
  return new Map([...model].filter(([path]) => !matches(glob, path)))
}

function sorted(model: Model): Record<string, string> {
  return Object.fromEntries([...model].sort(([a], [b]) => (a < b ? -1 : 1)))
}

test('few large entries are deleted in several commits, by glob or one by one', async () => {
  const store = await LocalStore.open(new MemoryEngine(), new VirtualEnv())
  const large = JSON.stringify('x'.repeat(9 * 1024 * 1024))
  const paths = ['a/1', 'a/2', 'a/3', 'b/1', 'b/2', 'b/3']
  for (const path of paths) await store.write([{ path, decide: () => large }])
  const sizes: number[] = []
  store.watch(({ changes }) => sizes.push(changes.length))
  expect(await store.deleteAll('a/*', () => undefined)).toBe(3)
  await store.digest('**')
  await Promise.all(paths.slice(3).map((path) => store.write([{ path, decide: () => null }])))
  expect(sizes).toEqual([0, 1, 1, 1, 1, 1, 1])
  await store.close()
})
