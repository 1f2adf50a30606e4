import { vi } from 'vitest'
import { Cluster } from '../../src/cluster/cluster.ts'
import type { Prober } from '../../src/cluster/health/prober.ts'
import { type ClusterOptions, resolveClusterOptions } from '../../src/cluster/options.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import type { Job } from '../../src/cluster/work/jobs.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'

export const at = (id: string) => ({ id, address: id, port: 1 })

/** A started cluster in simulated time, whose members all answer their probes. */
export async function started(
  given: ClusterOptions = {},
  env = new VirtualEnv(),
  shared?: EmbeddedRegistry,
) {
  const registry = shared ?? new EmbeddedRegistry(env)
  const probe = vi.fn<Prober['probe']>(() => Promise.resolve({ outcome: 'alive', tookMs: 0 }))
  const prober = { probe, close: vi.fn() }
  const options = resolveClusterOptions({ slots: 4, leaseMs: 1000, ...given }, 'own')
  const cluster = new Cluster({ env, registry, prober, options })
  const errors: string[] = []
  cluster.on('error', ({ error }) => errors.push(error.message))
  await cluster.start()
  return { env, registry, prober, cluster, errors, pass: (ms: number) => passTime(env, ms, 50) }
}

/** A cluster whose only worker runs the job `k`. */
export async function working(given: ClusterOptions = {}) {
  const scene = await started(given)
  await scene.cluster.join(at('a'))
  await scene.cluster.distribute(['k'])
  const [worker, jobs] = [scene.cluster.worker('a'), [] as Job[]]
  await worker.run((_, job) => jobs.push(job))
  return { ...scene, worker, jobs, job: jobs[0]! }
}
