import { resolveClusterOptions } from '../options.ts'
import type { ClusterOptions, ResolvedClusterOptions } from '../options.ts'
import type { ProbeOptions } from '../health/http-prober.ts'
import type { RedisOptions } from '../redis/connection.ts'
import { skerryError } from '../../core/errors.ts'
import type { Registry } from '../registry/registry.ts'
import { assertRegistryUrl } from './registries.ts'
import { refuseRegistryList } from './registry-list.ts'

/** The cluster options of a server node. They extend those of `createCluster`. */
export interface ServerClusterOptions extends Omit<ClusterOptions, 'id'> {
  /**
   * The location of the cluster's shared state. Give the `http://host:port` of the node that hosts it, a URL of
   * PostgreSQL or Redis, {@link RedisOptions}, or a `Registry` of your own, which the node opens and closes.
   * Default: this node hosts it.
   */
  readonly registry?: string | RedisOptions | Registry
  /**
   * The address at which other nodes reach this one: `host:port` or `http(s)://host:port`. Default: the listening
   * address.
   */
  readonly advertise?: string
  /** The zone of this node within its region. Default none. */
  readonly zone?: string
  /** The region of this node. Default none. */
  readonly region?: string
  /** This node's relative share of the work, from 0 (none) to 1,000. Default 1. */
  readonly weight?: number
  /** Application metadata: any JSON value, shown with the member. Default none. */
  readonly meta?: unknown
  /**
   * Options of the health checks that this node runs. Default: a plain GET, with the node's
   * certificate.
   */
  readonly probe?: ProbeOptions
  /**
   * Whether this node leaves the cluster when it shuts down, instead of staying as a stopped member. Set it if each
   * deploy starts its workers under new ids. A node with `events` or `restartGraceMs` can't have it. Default false.
   */
  readonly leaveOnShutdown?: boolean
}

export interface ResolvedServerCluster {
  readonly cluster: ResolvedClusterOptions
  readonly registry: string | RedisOptions | Registry | undefined
  readonly advertise: string | undefined
  readonly zone: string
  readonly region: string
  readonly weight: number
  readonly meta: unknown
  readonly probe: ProbeOptions | undefined
  readonly leaveOnShutdown: boolean
}

/** Matches `host:port` with an optional scheme. */
const ADVERTISED = /^((?:https?:\/\/)?(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)):(\d{1,5})$/

/**
 * Validates the options and fills in defaults.
 * @param id the node's id, also used as its member id and monitor id
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID, SKERRY_OPTION_REMOVED
 */
export function resolveServerCluster(
  options: ServerClusterOptions,
  id: string,
): ResolvedServerCluster {
  const { registry, advertise, probe, leaveOnShutdown = false, ...member } = options
  const { zone = '', region = '', weight = 1, meta = null, ...rest } = member
  if ('id' in rest) throw skerryError('OPTION_UNKNOWN', 'cluster.id')
  if (advertise !== undefined) addressOf(advertise)
  refuseRegistryList(registry)
  if (typeof registry === 'string') assertRegistryUrl(registry)
  const cluster = resolveClusterOptions({ ...rest, id }, id)
  if (typeof leaveOnShutdown !== 'boolean') {
    throw skerryError('OPTION_INVALID', 'leaveOnShutdown', leaveOnShutdown, 'give true or false')
  }
  if (leaveOnShutdown && cluster.restartGraceMs > 0) {
    const why = 'a node that leaves keeps no work for a restart, so leave out restartGraceMs'
    throw skerryError('OPTION_INVALID', 'leaveOnShutdown', true, why)
  }
  const place = { zone, region, weight, meta }
  return Object.freeze({ cluster, registry, advertise, ...place, probe, leaveOnShutdown })
}

/**
 * Splits the option `advertise` into host and port.
 * @throws SKERRY_OPTION_INVALID
 */
export function addressOf(advertise: string): { address: string; port: number } {
  const [, address, port] = ADVERTISED.exec(advertise) ?? []
  if (address === undefined || Number(port) < 1 || Number(port) > 65_535) {
    throw skerryError('OPTION_INVALID', 'advertise', advertise, 'give host:port')
  }
  return { address: address.replace(/^http:\/\//, ''), port: Number(port) }
}
