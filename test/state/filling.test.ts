import { expect, test, vi } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ManualEnv } from './manual-env.ts'

test('a deferred version that is released while a view fills shows in it', async () => {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'here' })
  await store.write([{ path: 'box/a', decide: () => '"first"' }])
  const ahead = { path: 'box/a', created: 0n, updated: env.now() + 120_000_000_000n, origin: 'x' }
  await store.merge([{ ...ahead, data: '"later"' }], { peer: 'x' })
  let hand: () => void = () => undefined
  const handed = new Promise<void>((resolve) => (hand = resolve))
  let isListed = false
  vi.spyOn(store, 'visit').mockImplementation(async (...asked) => {
    const listedTo = await LocalStore.prototype.visit.apply(store, asked)
    isListed = true
    await handed
    return listedTo
  })
  const watcher = new Watcher()
  new State({ store, env }).watch('box/*', watcher)
  await expect.poll(() => isListed).toBe(true)
  const { seq } = store
  env.advance(61_000)
  await expect.poll(() => store.readNow('box/a')?.data).toBe('"later"')
  // It keeps the place in the feed that it had: the listing has that number, and not this version.
  expect(store.seq).toBe(seq)
  hand()
  await watcher.frames(1)
  expect(watcher.copy).toMatchObject([{ path: 'box/a', data: 'later' }])
})
