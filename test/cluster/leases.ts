import { onTestFinished } from 'vitest'
import { Cluster } from '../../src/cluster/cluster.ts'
import { HttpProber } from '../../src/cluster/health/http-prober.ts'
import { resolveClusterOptions } from '../../src/cluster/options.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { isRegistry, registryClient } from '../../src/cluster/server/registries.ts'
import type { ClusterOptions, RedisOptions, Registry } from '../../src/cluster.ts'
import { randomId } from '../../src/core/env.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

/** The lease of a test that is not about leases. It never runs out. */
export const LONG_LEASE_MS = 3_600_000

const TICK_MS = 5

export type PacedOptions = Omit<ClusterOptions, 'registry'> & {
  registry?: string | RedisOptions | Registry
}

/**
 * Simulated time for a test of leases over real sockets. It passes by itself, one tick in each turn of the event loop
 * at most, and stands still while a registry owes an answer. So a busy machine makes no lease run out.
 */
export class PacedEnv extends VirtualEnv {
  readonly nextSlice = machineEnv.nextSlice
  #calls = 0

  constructor() {
    super()
    const ticking = setInterval(() => this.#calls === 0 && this.advance(TICK_MS), TICK_MS)
    onTestFinished(() => clearInterval(ticking))
  }

  override now(): bigint {
    return machineEnv.now()
  }

  /** Makes a cluster as `createCluster` does, but in this time. */
  cluster({ registry: given, probe, ...rest }: PacedOptions): Cluster {
    const options = resolveClusterOptions(rest, randomId(this))
    const chosen = given ?? new EmbeddedRegistry(this)
    const registry = this.#awaited(isRegistry(chosen) ? chosen : registryClient(chosen, options))
    return new Cluster({ env: this, registry, prober: new HttpProber(probe), options })
  }

  #awaited(registry: Registry): Registry {
    const counted = (answer: unknown) => {
      if (!(answer instanceof Promise)) return answer
      this.#calls++
      return answer.finally(() => this.#calls--)
    }
    return new Proxy(registry, {
      get(target, name) {
        const found: unknown = Reflect.get(target, name)
        if (typeof found !== 'function') return found
        return (...given: unknown[]) => counted(Reflect.apply(found, target, given))
      },
    })
  }
}
