import { expect, onTestFinished, test, vi } from 'vitest'
import { Imports, PART_ENTRIES } from '../../../src/features/transfer/parts.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { put, version } from '../../store/suite/scene.ts'
import { runningNode } from '../../server/running.ts'
import { openVolume } from '../../support/volume.ts'

const ENTRIES = Array.from({ length: 2 * PART_ENTRIES + 1 }, (_, at) => version(`a/${at}`, 1, '1'))

async function scene(engine = new MemoryEngine()) {
  const env = new VirtualEnv()
  const store = await LocalStore.open(engine, env)
  const imports = new Imports(store, env)
  onTestFinished(() => imports.close())
  const stored = async () => [
    (await store.list('a/*')).entries.length,
    (await store.notes('import')).length,
  ]
  return { engine, env, store, imports, stored }
}

test('a long import takes several commits, and a node finishes all or none of it after a crash at each', async () => {
  const { engine, store, imports, stored } = await scene()
  const disks: MemoryEngine[] = []
  const write = engine.write.bind(engine)
  vi.spyOn(engine, 'write').mockImplementation(async (...values) => {
    await write(...values)
    disks.push(engine.copy())
  })
  const sizes: number[] = []
  store.watch(({ changes }) => sizes.push(changes.length))
  expect(await imports.merge(ENTRIES, undefined)).toBe(ENTRIES.length)
  expect([sizes, await stored()]).toEqual([
    [2000, 2000, 1],
    [4001, 0],
  ])
  const found = []
  for (const disk of disks) {
    const opener = { openVolume, open: () => LocalStore.open(disk, new VirtualEnv()) }
    const { store: again } = await runningNode({ memory: false, store: opener })
    found.push((await again.list('a/*')).entries.length)
    expect(await again.notes('import')).toEqual([])
  }
  expect(found).toEqual([0, 0, ...Array<number>(8).fill(4001)])
})

test.each([
  [2, 'SKERRY_WRITE_FAILED', 0],
  [4, 'SKERRY_WRITE_UNSETTLED', 4001],
])(
  'if the disk fails after %d commits, the answer is %s and %d entries come',
  async (count, code, entries) => {
    const { engine, env, imports, stored } = await scene()
    const write = engine.write.bind(engine)
    const writes = vi
      .spyOn(engine, 'write')
      .mockImplementation((...values) =>
        writes.mock.calls.length > count ? Promise.reject(new Error('broken')) : write(...values),
      )
    await expect(imports.merge(ENTRIES, undefined)).rejects.toMatchObject({ code })
    expect((await stored())[1]).toBeGreaterThan(0)
    writes.mockRestore()
    await expect.poll(() => (env.advance(1000), stored())).toEqual([entries, 0])
  },
)

test('an import that keeps failing is reported once, tried ever less often, and keeps its writer', async () => {
  const { env, store, imports, stored } = await scene()
  const merge = vi.spyOn(store, 'merge').mockRejectedValue(new Error('broken'))
  const by = { name: 'ada', may: () => true }
  await expect(imports.merge(ENTRIES, by)).rejects.toThrow('broken')
  const reported: unknown[] = []
  for (let second = 0; second < 60; second++) {
    try {
      env.advance(1000)
    } catch (error) {
      reported.push(error)
    }
    await new Promise(setImmediate)
  }
  expect(reported).toMatchObject([{ code: 'SKERRY_WRITE_UNSETTLED' }])
  expect(merge.mock.calls.length).toBe(8)
  merge.mockRestore()
  const writers = new Set<unknown>()
  store.watch(({ changes }) => changes.forEach((change) => writers.add(change.by)))
  await expect.poll(() => (env.advance(30_000), stored())).toEqual([4001, 0])
  expect([...writers]).toEqual([by])
})

test('a part that replaces too much for one commit is merged in smaller ones', async () => {
  const { store, imports } = await scene(
    Object.assign(new MemoryEngine(), { maxLoadedCharacters: 200_000 }),
  )
  for (const { path } of ENTRIES) void store.write([put(path, '0')])
  await store.write([put('last', '0')])
  expect(await imports.merge(ENTRIES, undefined)).toBe(ENTRIES.length)
})
