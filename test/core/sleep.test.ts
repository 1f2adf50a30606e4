import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../src/cluster/cluster.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { resolveClusterOptions } from '../../src/cluster/options.ts'
import type { Env } from '../../src/core/env.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('a worker whose machine slept for longer than its lease owns no work when it wakes up', async () => {
  const virtual = new VirtualEnv(1)
  let sleptMs = 0
  const env: Env = {
    now: () => virtual.now(),
    monotonicMs: () => virtual.monotonicMs(),
    sleptMs: () => sleptMs,
    setTimer: (...given) => virtual.setTimer(...given),
    random: () => virtual.random(),
    hash: virtual.hash,
  }
  const cluster = new Cluster({
    env,
    registry: new EmbeddedRegistry(env),
    prober: { probe: () => Promise.reject(new Error('nobody asks')), close: () => undefined },
    options: resolveClusterOptions({ monitor: false, slots: 4, leaseMs: 10_000 }, 'here'),
  })
  onTestFinished(() => cluster.destroy())
  await cluster.start()
  await cluster.join({ id: 'a', address: 'localhost', port: 1 })
  const worker = cluster.worker('a')
  await worker.start()
  expect(worker.rights()).toHaveLength(4)
  const reasons: string[] = []
  worker.on('revoked', ({ reason }) => reasons.push(reason))

  sleptMs = 60_000
  expect(worker.rights()).toEqual([])
  virtual.advance(250)
  expect(reasons).toEqual(['lost'])
})
