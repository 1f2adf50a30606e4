import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HistoryRetention } from '../../src/state/rules/history-retention.ts'
import { indexKey, unpackIndex } from '../../src/store/history/record.ts'
import { FairQueue } from '../../src/store/commit/fair-queue.ts'
import { GATHER_MS } from '../../src/store/commit/queue.ts'
import { KIND, recordsAt } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { StoreEngine } from '../../src/store/store-engine.ts'
import type { Write } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { put, version } from './suite/scene.ts'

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

test('the history has exactly the replaced versions, whatever comes during a commit', async () => {
  const path = fc.constantFrom('box/a', 'box/b')
  const act = fc.record({
    does: fc.constantFrom('write', 'write', 'refused', 'delete', 'clear'),
    paths: fc.array(path, { minLength: 1, maxLength: 3 }),
  })
  const check = fc.property(fc.array(fc.array(act, { maxLength: 3 })), async (rounds) => {
    const { engine, store, earlier } = await scene()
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
      if (does === 'refused') await expect(store.write([...writes, refused])).rejects.toThrow()
      else if (does !== 'clear') await store.write(writes)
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
  await fc.assert(check, { numRuns: 50 })
})

test.each([
  ['large', () => text(3 * MEBI)],
  ['slow', (env: VirtualEnv) => (env.advance(GATHER_MS), '1')],
  ['slow and refused', (env: VirtualEnv) => (env.advance(GATHER_MS), expect.fail('refused'))],
])(
  'a caller with many %s writes keeps their order, and does not block another caller',
  async (_, work) => {
    const { store, env } = await scene()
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

test('only writes of other callers run between the commits of a large merge', async () => {
  const { engine, store, commits } = await scene()
  await store.write([put('a', text(17 * MEBI))])
  const later: Promise<unknown>[] = []
  duringWrites(engine, 1, () =>
    later.push(
      store.merge([version('same', 1, '1')], { peer: 'peer' }),
      store.write([{ ...put('other', '1'), caller: 'other' }]),
    ),
  )
  await store.merge([version('a', 1, '1'), version('b', 1, '1')], { peer: 'peer' })
  await Promise.all(later)
  expect(commits.slice(1)).toEqual(['a', 'other,b,same'])
})

test('callers take turns across group commits, and each caller’s writes stay in order', async () => {
  const callers = fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 30, size: 'max' })
  const check = fc.property(callers, fc.integer({ min: 1, max: 8 }), (names, most) => {
    const queue = new FairQueue<{ caller: string; round: number }>()
    const rounds = names.map((caller, at) => {
      const round = names.slice(0, at).filter((name) => name === caller).length
      queue.push({ caller, round })
      return round
    })
    const served: number[] = []
    while (queue.size > 0) served.push(...queue.take(most).map(({ round }) => round))
    expect(served).toEqual(rounds.sort((a, b) => a - b))
  })
  await fc.assert(check)
})
