import { expect, test } from 'vitest'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ManualEnv } from './manual-env.ts'

test('a watch that ends makes room for another, and so does its view once it is dropped', async () => {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  const state = new State({ store, env, maxWatchBytes: 10_000 })
  const fill = (path: string) => {
    const subscriptions: { close(): void }[] = []
    const subscriber = { bufferedBytes: 0, frame() {}, ended() {} }
    expect(() => {
      while (subscriptions.length < 100) subscriptions.push(state.watch(path, subscriber))
    }).toThrow(expect.objectContaining({ code: 'SKERRY_WATCH_TOO_LARGE' }))
    for (const subscription of subscriptions) subscription.close()
    return subscriptions.length
  }
  expect([fill('a'), fill('a'), fill('b')]).toEqual([8, 8, 6])
  env.advance(30_000)
  expect(fill('c')).toBe(8)
})

test('one caller gets half of the memory for watches, and its views count until they are dropped', async () => {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  const state = new State({ store, env, maxWatchBytes: 20_000 })
  const open: { close(): void }[] = []
  const fill = (caller: string, path: string) => {
    const [before, subscriber] = [open.length, { caller, bufferedBytes: 0, frame() {}, ended() {} }]
    expect(() => {
      while (open.length < 100) open.push(state.watch(path, subscriber))
    }).toThrow(expect.objectContaining({ code: 'SKERRY_WATCH_TOO_LARGE' }))
    return open.length - before
  }
  expect([fill('one', 'a'), fill('two', 'a'), fill('three', 'a')]).toEqual([8, 10, 0])
  for (const subscription of open.splice(0)) subscription.close()
  expect(fill('one', 'b')).toBe(6)
  env.advance(30_000)
  expect(fill('one', 'b')).toBe(2)
})

test('a watch that exceeds the memory for watches is refused for any caller, also when it grows later', async () => {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  // About 100 characters an entry.
  const state = new State({ store, env, maxWatchedCharacters: 1000 })
  const nine = Array.from({ length: 9 }, (_, i) => `s/${i}`)
  for (const path of [...nine, 'x/1', 'x/2']) await state.set(path, '1')
  const ended: string[] = []
  const watch = (pattern: string) =>
    new Promise<string>((resolve) => {
      state.watch(pattern, {
        bufferedBytes: 0,
        frame: () => resolve('shown'),
        ended: (reason) => {
          ended.push(pattern)
          resolve(reason)
        },
      })
    })
  expect(await watch('s/*')).toBe('shown')
  expect(await watch('x/*')).toBe('large')
  expect(await watch('x/1')).toBe('shown')
  await state.set('s/9', '1')
  await state.set('s/10', '1')
  expect(ended).toEqual(['x/*', 's/*'])
})
