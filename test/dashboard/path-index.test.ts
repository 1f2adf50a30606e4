import { expect, onTestFinished, test, vi } from 'vitest'
import { PathIndex } from '../../src/features/dashboard/server/path-index.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ManualEnv } from '../state/manual-env.ts'

async function indexed(maxCharacters?: number) {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'here' })
  const write = (paths: readonly string[], data: string | null = '1') =>
    store.write(paths.map((path) => ({ path, decide: () => data })))
  const visit = vi.fn(store.visitPaths.bind(store))
  const index = new PathIndex(
    { visitPaths: visit, watch: store.watch.bind(store) },
    env,
    maxCharacters,
  )
  onTestFinished(async () => {
    index.close()
    await store.close()
  })
  const read = async () => (await index.read())?.slice(0, 100)
  return { env, store, write, read, visit }
}

test('only the first page of paths goes through the store, and later ones show every change', async () => {
  const { env, store, write, read, visit } = await indexed()
  await write(['b', 'box/1', 'box/2', 'c'])
  expect(await read()).toEqual(['b', 'box/1', 'box/2', 'c'])
  await write(['c'], null)
  await write(['a', 'b'])
  expect(await read()).toEqual(['a', 'b', 'box/1', 'box/2'])
  await store.deleteAll('box/*', () => undefined)
  await write(['box/3'])
  expect(await read()).toEqual(['a', 'b', 'box/3'])
  expect(visit).toHaveBeenCalledTimes(1)
  env.advance(60_000)
  expect(await read()).toEqual(['a', 'b', 'box/3'])
  expect(visit).toHaveBeenCalledTimes(2)
})

test('what changes while the paths are gathered is in them, or not, as readers see it', async () => {
  const { store, write, read, visit } = await indexed()
  await write(['a', 'b', 'box/1'])
  visit.mockImplementation(async (...asked) => {
    await store.visitPaths(...asked)
    await write(['a'], null)
    await store.deleteAll('box/*', () => undefined)
    await write(['box/2'])
  })
  expect(await read()).toEqual(['b', 'box/2'])
})

test('more paths than may be kept are not kept', async () => {
  const { write, read } = await indexed(10)
  await write(['12345', '67890'])
  expect(await read()).toEqual(['12345', '67890'])
  const crowded = await indexed(9)
  await crowded.write(['12345', '67890'])
  expect(await crowded.read()).toBeUndefined()
})
