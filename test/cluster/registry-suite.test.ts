import { expect, test } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { registrySuite } from '../../src/testing.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

/** Creates a registry that accepts the checkpoint of a released key. */
async function create() {
  const registry = new EmbeddedRegistry(new VirtualEnv())
  const save = registry.saveCheckpoint.bind(registry)
  registry.saveCheckpoint = async (session, right, checkpoint) => {
    await registry.addKeys(new Map([[right.slot, [checkpoint.key]]]))
    return save(session, right, checkpoint)
  }
  return { registry }
}

test('the suite fails a registry that accepts the checkpoint of a released key', async () => {
  const tests = new Map<string, () => Promise<void>>()
  registrySuite({ test: (name, body) => tests.set(name, body), create })
  const [, body] = [...tests].find(([name]) => name.startsWith('checkpoints'))!
  await expect(body()).rejects.toMatchObject({ actual: 'done', expected: 'moved' })
})
