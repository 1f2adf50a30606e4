import { expect, onTestFinished, test, vi } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { HeldKeys } from '../../src/cluster/work/held-keys.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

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
