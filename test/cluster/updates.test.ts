import { expect, onTestFinished, test, vi } from 'vitest'
import { Ballot } from '../../src/cluster/keepers/ballot.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { HeldKeys } from '../../src/cluster/work/held-keys.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('an election reports the latest contact of any voter with the old leader', async () => {
  const ballot = new Ballot({ voters: 5, needed: 3 }, 500)
  for (const silentMs of [100, 900]) {
    ballot.count({
      term: 1,
      isGranted: true,
      isCatchingUp: false,
      position: { term: 0, index: 0 },
      silentMs,
    })
  }
  expect(await ballot.result).toBe(100)
})

test('a late reply of the registry does not replace the newer keys of a slot', async () => {
  const env = new VirtualEnv()
  const registry = new EmbeddedRegistry(env)
  await registry.open(4)
  onTestFinished(() => registry.close())
  const keys = new HeldKeys(env, registry, 1000)
  let reply = (): void => undefined
  const delayed = new Promise<Map<number, string[]>>((resolve) => {
    reply = () => resolve(new Map())
  })
  vi.spyOn(registry, 'keysIn').mockReturnValueOnce(delayed)
  const early = keys.read([3])
  await registry.addKeys(new Map([[3, ['job']]]))
  await keys.read([3])
  reply()
  await early
  expect(keys.of(3)).toEqual(['job'])
})
