import fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HistoryRetention } from '../../src/state/rules/history-retention.ts'
import { State } from '../../src/state/state.ts'
import { indexKey, unpackIndex } from '../../src/store/archive/record.ts'
import type { TroubleListener } from '../../src/store/engine.ts'
import { KIND, recordsAt } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { WriterThread } from '../../src/store/sqlite/writer.ts'
import { type Chores, isHeldStep, type StoreEngine } from '../../src/store/store-engine.ts'
import type { Write } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing.ts'
import { put, version } from '../../tools/testing/store/scene.ts'
import { directory } from '../server/directory.ts'
import { GatedEngine } from './gate.ts'

const MEBI = 1024 * 1024
const text = (length: number, letter = 'x') => `"${letter.repeat(length)}"`
const RULE = { keys: [], linked: false, waitFor: [], expired: 2n ** 62n }

async function scene(engine: StoreEngine = new MemoryEngine()) {
  const history = new HistoryRetention({ 'box/*': 2 }, {})
  const env = new VirtualEnv()
  const store = await LocalStore.open(engine, env, { nodeId: 'here', history })
  onTestFinished(() => store.close())
  /** The paths of each commit. */
  const commits: string[] = []
  store.watch(({ changes }) => commits.push(changes.map(({ entry }) => entry.path).join()))
  const earlier = async (path: string) =>
    (await store.history(path, { limit: 10 })).versions.map(({ entry }) => entry.data)
  return { env, engine, store, commits, earlier }
}

/** Calls `act` whenever a write to the engine is under way, at most `count` times. */
function duringWrites(engine: StoreEngine, count: number, act: (at: number) => unknown) {
  const write = engine.write.bind(engine)
  let at = 0
  return vi.spyOn(engine, 'write').mockImplementation((...values) => {
    if (at < count) act(at++)
    return write(...values)
  })
}

test('a light write waits for one heavy commit at most, and joins none', async () => {
  const { engine, store, commits } = await scene()
  duringWrites(engine, 3, (at) => at !== 1 && store.write([put(`light${at}`, '1')]))
  await Promise.all([
    store.write([put('a', '1')], MEBI),
    store.deliver('client', [{ ...put('b', '1'), path: 'b', stamp: 1n }], MEBI),
    store.merge([version('c', 1, text(MEBI))], { peer: 'peer' }),
  ])
  expect(commits).toEqual(['a', 'light0', 'b', 'light2', 'c'])
})

test('a heavy write overtakes no earlier write, and nothing overtakes a write without a size', async () => {
  const { engine, store, commits } = await scene()
  const later: Promise<unknown>[] = []
  duringWrites(engine, 1, () => {
    // Each of these fills its group.
    for (const path of 'ab') later.push(store.write([put(path, text(3 * MEBI))]))
    later.push(store.write([put('b', '"last"')], MEBI))
  })
  await store.write([put('first', '1')])
  await Promise.all(later)
  expect([commits, store.readNow('b')?.data]).toEqual([['first', 'a', 'b', 'b'], '"last"'])
})

test('a large merge takes several commits, and only other senders go between them', async () => {
  const { engine, store, commits } = await scene()
  const position = { epoch: 'e', run: 'r', seq: 4 }
  const checkpoint = { peer: 'peer', key: '**', position, ownEpoch: store.epoch }
  const later: Promise<unknown>[] = []
  duringWrites(engine, 1, () =>
    later.push(
      store.merge([version('same', 1, '1')], { peer: 'peer' }),
      store.saveCheckpoints([checkpoint]).then(() => commits.push('checkpoint')),
      store.merge([version('other', 1, '1')], { peer: 'other' }),
    ),
  )
  const entries = [version('a', 1, '1'), version('b', 1, text(9 * MEBI)), version('c', 1, '1')]
  await store.merge(entries, { peer: 'peer' })
  await Promise.all(later)
  expect(commits).toEqual(['a', 'other', 'b', 'c', 'same', 'checkpoint'])
})

test("a peer's entries with many counters take several commits, though they are short", async () => {
  const [peer, { store, commits }] = [await scene(), await scene()]
  const state = new State({ store: peer.store, env: peer.env })
  const amounts = JSON.stringify(
    Object.fromEntries(Array.from({ length: 400 }, (_, at) => [`n${at}`, 1])),
  )
  const paths = Array.from({ length: 40 }, (_, at) => `stock/${at}`)
  for (const path of paths) {
    await state.set(path, '{}')
    await state.perform({ op: 'patch', form: 'add', path, data: amounts })
  }
  await store.merge(
    paths.map((path) => peer.store.readNow(path)!),
    { peer: 'peer' },
  )
  expect([commits.length > 1, commits.join()]).toEqual([true, paths.join()])
})

test.each<[string, (store: LocalStore) => Promise<unknown>]>([
  ['a purge', (store) => store.collect(RULE)],
  ['a raised horizon', (store) => store.raiseHorizons([{ key: '**', stamp: 1n }])],
  ['a save of checkpoints', (store) => store.saveCheckpoints([])],
])('%s overtakes no merge', async (_, act) => {
  const { store, commits } = await scene()
  await store.merge([version('gone', 1, null)], { peer: 'peer' })
  const entries = Array.from({ length: 10_000 }, (_, at) => version(`a/${at}`, 1, '1'))
  const merged = store.merge(entries, { peer: 'peer' })
  await act(store)
  expect(commits.at(-1)).toMatch(/a\/9999$/)
  await merged
})

test('each long entry that a batch replaces goes to the history in a commit of its own', async () => {
  const dir = await directory()
  const paths = ['box/a', 'box/b', 'box/c']
  const first = await scene(await openEngine(dir))
  await first.store.write(paths.map((path) => put(path, text(MEBI, 'é'))))
  await first.store.close()
  const { engine, store, commits, earlier } = await scene(await openEngine(dir))
  await store.list('**')
  const writes = duringWrites(engine, 5, (at) => at % 2 === 0 && store.write([put('light', '1')]))
  await store.write(
    paths.map((path) => put(path, '1')),
    3,
  )
  expect(commits).toEqual(['light', 'light', 'light', paths.join()])
  const long = writes.mock.calls.map(
    ([steps]) =>
      steps.filter((step) => !isHeldStep(step) && (step.value?.length ?? 0) > MEBI).length,
  )
  expect(long).toEqual([1, 0, 1, 0, 1, 0, 0])
  for (const path of paths) expect((await earlier(path)).join() === text(MEBI, 'é')).toBe(true)
})

test.each([
  ['light', 'read', ['light', 'copy', 'box/a'], ['"old"']],
  ['light', 'encoded', ['light', 'copy', 'box/a'], ['"old"']],
  ['box/a', 'encoded', ['box/a', 'box/a'], ['"light"', '"old"']],
] as const)(
  'a write to %s that comes while a long entry is %s goes before its copy to the history',
  async (path, stage, order, history) => {
    // The store reads the index of the history just before it encodes the entry.
    const reading = stage === 'read' ? 'walk' : 'get'
    const memory = Object.assign(new MemoryEngine(), { lengthOf: () => MEBI })
    const { store, earlier } = await scene(memory)
    await store.write([put('box/a', '"old"')])
    store.pages.clearCache()
    const reads: Record<typeof reading, (key: never) => unknown> = memory
    const read = reads[reading].bind(memory)
    vi.spyOn(reads, reading).mockImplementationOnce((key) => {
      void store.write([put(path, '"light"')])
      return read(key)
    })
    const writes = vi.spyOn(memory, 'write')
    await store.write([put('box/a', '"heavy"')], 0)
    const written = writes.mock.calls.map(([steps]) => steps.find(isHeldStep)?.path ?? 'copy')
    expect([written, await earlier('box/a')]).toEqual([order, history])
  },
)

test('the many tombstones that a range delete owes to a heavy batch get commits of their own', async () => {
  const { engine, store, earlier } = await scene()
  const paths = Array.from({ length: 1200 }, (_, at) => `box/${1000 + at}`)
  const writesOf = (some: string[], data: string) => some.map((path) => put(path, data))
  await store.write(writesOf(paths, '"old"'))
  const commits: string[] = []
  store.watch(({ changes }) => {
    const data = new Set(changes.map(({ entry }) => String(entry.data)))
    commits.push(`${changes.length} × ${[...data].join()}`)
  })
  let batch: Promise<unknown> | undefined
  duringWrites(engine, 2, (at) => {
    if (at === 0) batch = store.write(writesOf(paths.slice(600), '"new"'), 0)
    else void store.write([put('light', '1')])
  })
  await store.deleteAll('box/*', () => undefined)
  await batch
  expect(commits.slice(1, 5)).toEqual(['512 × null', '1 × 1', '88 × null', '600 × "new"'])
  expect(await earlier(paths.at(-1)!)).toEqual([null, '"old"'])
})

test('the commit of a heavy batch reads nothing from the disk', async () => {
  const { engine, store } = await scene(await openEngine(await directory()))
  const paths = Array.from({ length: 1000 }, (_, at) => `box/${at}`)
  for (const data of '123') await store.write(paths.slice(500).map((path) => put(path, data)))
  store.pages.clearCache()
  const reads = (['held', 'get', 'sizeOf'] as const).map((name) => vi.spyOn(engine, name))
  const decide = () => void reads.forEach((read) => read.mockClear())
  await store.write([{ path: 'first', decide }, ...paths.map((path) => put(path, '4'))], 0)
  expect(reads.map((read) => read.mock.calls.length)).toEqual([0, 0, 0])
})

test('a write that waits goes before the checkpoint of a large one', async () => {
  const { engine, store } = await scene(await openEngine(await directory(), { reserve: true }))
  const call = vi.spyOn(WriterThread.prototype, 'call')
  onTestFinished(() => call.mockRestore())
  const methods = () => call.mock.calls.map(([method]) => method).filter((name) => name !== 'get')
  duringWrites(engine, 1, () => store.write([put('light', '1')]))
  await store.write([put('large', text(17 * MEBI))], 17 * MEBI)
  await expect.poll(() => methods().slice(0, 3)).toEqual(['commit', 'commit', 'checkpoint'])
})

test('a full disk gets no copy for a write that it refuses', async () => {
  const memory = Object.assign(new MemoryEngine(), { lengthOf: () => MEBI })
  const { engine, store } = await scene(memory)
  await store.write([put('box/a', '1')])
  Object.assign(memory, { trouble: { kind: 'full', why: 'full' } })
  await expect(store.write([put('box/a', '2')], 0)).rejects.toMatchObject({
    code: 'SKERRY_STORE_FULL',
  })
  expect(await recordsAt(engine, KIND.earlierVersion)).toEqual([])
})

test('a write that was given up in an early stage does not go on when the disk recovers', async () => {
  let report!: TroubleListener
  const watchTrouble = (listener: TroubleListener) => void (report = listener)
  const engine = Object.assign(new GatedEngine(new MemoryEngine()), {
    lengthOf: () => MEBI,
    watchTrouble,
  })
  const { env, store } = await scene(engine)
  await store.write([put('box/a', '1')])
  const arrived = engine.hold()
  const written = store.write([put('box/a', '2')], 0)
  await arrived
  report({ kind: 'failed', why: 'broken' })
  env.advance(2000)
  await expect(written).rejects.toMatchObject({ code: 'SKERRY_WRITE_UNSETTLED' })
  report(undefined)
  engine.letGo()
  await store.write([put('box/b', '1')], MEBI)
  expect(store.readNow('box/a')?.data).toBe('1')
})

test('heavy writes wait while readers give up their snapshots, and light ones go on', async () => {
  let chores!: Chores
  const leaveChoresTo = (given: Chores) => void (chores = given)
  const { store, commits } = await scene(Object.assign(new MemoryEngine(), { leaveChoresTo }))
  let end!: () => void
  chores.pause(new Promise((resolve) => (end = resolve)))
  const heavy = store.write([put('heavy', '1')], MEBI)
  await store.raiseHorizons([{ key: '**', stamp: 0n }])
  for (const path of 'ab') await store.write([put(path, '1')])
  end()
  await heavy
  expect(commits).toEqual(['a', 'b', 'heavy'])
})

test('the history has exactly the replaced versions, whatever comes between the stages of a write', async () => {
  const path = fc.constantFrom('box/a', 'box/b')
  const act = fc.record({
    does: fc.constantFrom('heavy', 'heavy', 'refused', 'light', 'delete', 'clear'),
    paths: fc.array(path, { minLength: 1, maxLength: 3 }),
  })
  const check = fc.asyncProperty(fc.array(fc.array(act, { maxLength: 3 })), async (rounds) => {
    const memory = Object.assign(new MemoryEngine(), { lengthOf: () => MEBI })
    const { engine, store, earlier } = await scene(memory)
    const written = new Map<string, (string | null)[]>([
      ['box/a', []],
      ['box/b', []],
    ])
    store.watch(({ changes }) =>
      changes.forEach(({ entry }) => written.get(entry.path)!.unshift(entry.data)),
    )
    let count = 0
    const refused: Write = { path: 'last', decide: () => expect.fail('refused') }
    const start = async ({ does, paths }: { does: string; paths: string[] }) => {
      const writes = paths.map((at) => put(at, does === 'delete' ? null : text(++count)))
      if (does === 'refused') await expect(store.write([...writes, refused], 0)).rejects.toThrow()
      else if (does !== 'clear') await store.write(writes, does === 'heavy' ? 0 : undefined)
    }
    for (const [first, ...others] of rounds) {
      if (first?.does === 'clear') {
        await store.clearHistory('**')
        for (const versions of written.values()) versions.splice(1)
        expect(await recordsAt(engine, KIND.earlierVersion)).toEqual([])
      }
      const started: Promise<void>[] = []
      const writes = duringWrites(engine, others.length, (at) => started.push(start(others[at]!)))
      if (first) await start(first)
      while (started.length > 0) await started.shift()
      writes.mockRestore()
    }
    for (const [at, versions] of written) {
      expect(await earlier(at)).toEqual(versions.slice(1, 3))
      const index = engine.get(indexKey(at))
      const { first = 0, next = 0, bytes = 0 } = index ? unpackIndex(index) : {}
      const kept = await recordsAt(engine, KIND.earlierVersion + at, next - first)
      expect(kept.reduce((sum, [, value]) => sum + value.length, 0)).toBe(bytes)
    }
  })
  await fc.assert(check, { numRuns: 300 })
})

test('the copy that a refused write leaves is not shown, and is cleared with the history', async () => {
  const { engine, store, earlier } = await scene(
    Object.assign(new MemoryEngine(), { lengthOf: () => MEBI }),
  )
  await store.write([put('box/a', '1')])
  const refused: Write = { path: 'last', decide: () => expect.fail('refused') }
  await expect(store.write([put('box/a', '2'), refused], 0)).rejects.toThrow('refused')
  expect([await earlier('box/a'), (await recordsAt(engine, KIND.earlierVersion)).length]).toEqual([
    [],
    1,
  ])
  await store.clearHistory('box/a')
  await store.write([put('box/a', '3')])
  expect(await earlier('box/a')).toEqual(['1'])
})
