import { Cluster } from '../cluster.ts'
import { EmbeddedRegistry } from '../registry/embedded.ts'
import { HttpProber, type ProbeOptions } from '../health/http-prober.ts'
import { resolveClusterOptions } from '../options.ts'
import type { ClusterOptions as Options } from '../options.ts'
import { warnOfAddress } from '../../features/postgres/server/warnings.ts'
import type { RedisOptions } from '../redis/connection.ts'
import type { Registry } from '../registry/registry.ts'
import { randomId } from '../../core/env.ts'
import { isRegistry, registryClient } from './registries.ts'
import { machineEnv } from '../../server/machine/env.ts'
import { openRegistryStore } from './directory.ts'
import { refuseRegistryList } from './registry-list.ts'

export interface ClusterOptions extends Options {
  /**
   * The registry that all processes of the cluster share. Default: in this process's memory. `{ directory }` keeps it
   * in this process, on disk. `http://host:port` uses the registry of that Skerry server. A `redis://…` or `rediss://…`
   * URL, or {@link RedisOptions}, uses Redis or Valkey, and `postgres://…` PostgreSQL.
   * You can also pass your own `Registry`.
   */
  registry?: string | RedisOptions | { readonly directory: string } | Registry
  /** Options of health checks. Default: a plain GET. */
  probe?: ProbeOptions
}

/**
 * Creates this process's view of a cluster: its members, their health, and their work. Call `start()` to connect it.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID, SKERRY_OPTION_REMOVED
 * @example
 * const cluster = createCluster()
 * cluster.on('died', ({ nodeId }) => console.log(`${nodeId} died`))
 * await cluster.start()
 * await cluster.join({ id: 'node-1', address: '10.0.0.1', port: 8080, path: '/health' })
 * await cluster.distribute(['feed-1', 'feed-2'])
 * cluster.getKeyNode('feed-1') // 'node-1'
 */
export function createCluster({ registry, probe, ...options }: ClusterOptions = {}): Cluster {
  const resolved = resolveClusterOptions(options, randomId(machineEnv))
  return new Cluster({
    env: machineEnv,
    registry: registryOf(registry, resolved.prefix, resolved.name),
    prober: new HttpProber(probe),
    options: resolved,
  })
}

function registryOf(given: ClusterOptions['registry'], prefix: string, name: string): Registry {
  refuseRegistryList(given)
  if (given === undefined) return new EmbeddedRegistry(machineEnv)
  if (typeof given === 'string') {
    warnOfAddress(given, 'registry')
    return registryClient(given, { prefix, name })
  }
  if ('directory' in given) {
    const { directory } = given
    const openStore = () => openRegistryStore(directory, machineEnv)
    return new EmbeddedRegistry(machineEnv, { openStore })
  }
  return isRegistry(given) ? given : registryClient(given, { prefix, name })
}
