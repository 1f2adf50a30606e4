import { expect, test, vi } from 'vitest'
import { Unshared } from '../../../src/features/status/server/unshared.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { passTime } from '../../rules/time.ts'

test('unshared entries are counted in a hundred groups, again after a range delete, and not after the stop', async () => {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'n', deletesPerStep: 2 })
  const write = (paths: string[]) => store.write(paths.map((path) => ({ path, decide: () => '1' })))
  const unshared = new Unshared(store, ['ab/*', 'salads/*', 'sales/*'])
  unshared.start(vi.fn())
  await write([
    'salas/1',
    'salas/2',
    'salas/3',
    'xy/1',
    ...Array.from({ length: 100 }, (_, n) => `z${n}`),
  ])
  await passTime(env, 0)
  expect(unshared.status().at(-1)).toMatchObject({ below: '', count: 2 })
  await store.deleteAll('salas/*', vi.fn())
  await passTime(env, 1)
  unshared.stop()
  await write(['xy/2'])
  const groups = unshared.status()
  expect(groups.map(({ count }) => count)).toEqual(Array.from({ length: 101 }, () => 1))
})
