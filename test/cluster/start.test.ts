import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster, type Registry } from '../../src/cluster.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { RedisRegistry } from '../../src/cluster/redis/registry.ts'
import { silentServer } from './silent.ts'

const CLOSED = { code: 'SKERRY_CLUSTER_CLOSED' }

/** A registry that never answers one verb, until it is closed. */
function hangingAt(verb: string) {
  const registry = new EmbeddedRegistry(machineEnv)
  let asked: () => void = () => undefined
  const reached = new Promise<void>((resolve) => (asked = resolve))
  let close: () => void = () => undefined
  const hang = () =>
    new Promise((_, reject) => {
      close = () => reject(new Error('closed'))
      asked()
    })
  const proxy = new Proxy(registry, {
    get(target, name) {
      if (name === verb) return hang
      if (name === 'close') return async () => close()
      const found: unknown = Reflect.get(target, name)
      return typeof found === 'function' ? (found.bind(target) as unknown) : found
    },
  })
  return { registry: proxy as Registry, reached }
}

test.each(['open', 'head', 'read', 'campaign'])(
  'destroy() during start() ends both, while the registry does not answer: %s',
  async (verb) => {
    const { registry, reached } = hangingAt(verb)
    const cluster = createCluster({ registry })
    const started = expect(cluster.start()).rejects.toMatchObject(CLOSED)
    await reached
    await cluster.destroy()
    await started
  },
)

test.each(['redis', 'http'])(
  'destroy() during start() ends both, while a server takes connections and says nothing: %s',
  async (protocol) => {
    const { port, called } = await silentServer()
    const url = `${protocol}://127.0.0.1:${port}`
    const registry = protocol === 'redis' ? { url, timeoutMs: 3_600_000 } : url
    const cluster = createCluster({ registry })
    const started = expect(cluster.start()).rejects.toMatchObject(CLOSED)
    await called()
    await cluster.destroy()
    await started
  },
)

test('a registry on Redis that is closed ends its attempts to connect', async () => {
  const { port, called } = await silentServer(true)
  const options = { url: `redis://127.0.0.1:${port}`, timeoutMs: 3_600_000 }
  const registry = new RedisRegistry(options, 'skerry', 'closed')
  const opened = expect(registry.open(16)).rejects.toMatchObject({
    code: 'SKERRY_REGISTRY_UNAVAILABLE',
  })
  // Two clients, each of which tried more than once.
  await called(5)
  await registry.close()
  await opened
})

test('a directory is free again after destroy() during start()', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'skerry-start-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const first = createCluster({ registry: { directory } })
  const started = expect(first.start()).rejects.toMatchObject(CLOSED)
  await first.destroy()
  await started
  const second = createCluster({ registry: { directory } })
  await second.start()
  await second.destroy()
})
