import { expect, test } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import { entryJson } from '../../src/core/entry.ts'
import type { Filter } from '../../src/state/rules/filters.ts'
import { State } from '../../src/state/state.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { ManualEnv } from './manual-env.ts'

test.each<[string, Filter]>([
  ['no filter', {}],
  ['a read filter', { read: (_, entry) => entry }],
  ['a list filter', { readList: (_, entries) => entries }],
])('a change of only one time, or only the data, is sent under %s', async (_, filter) => {
  const env = new ManualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'here' })
  const state = new State({ store, env, filters: { 'box/*': filter } })
  let entry = { path: 'box/a', created: 1n, updated: 5n, origin: 'x', data: '1' }
  await store.merge([entry], { peer: 'x' })
  const watcher = new Watcher()
  state.watch('box/*', watcher)
  await watcher.frames(1)
  for (const change of [{ created: 2n }, { updated: 6n }, { origin: 'y', data: '2' }]) {
    entry = { ...entry, ...change }
    await store.merge([entry], { peer: 'x' })
    expect(watcher.copy).toEqual([JSON.parse(entryJson(entry))])
  }
})
