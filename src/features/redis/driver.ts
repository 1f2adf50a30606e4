// The only file that loads ioredis, so that programs without Redis never do.
import {
  Cluster,
  Redis,
  type RedisOptions as ClientOptions,
  type SentinelAddress,
  SentinelConnector,
} from 'ioredis'
import { backoff, type Client, clientSettings, type RedisOptions } from './connection.ts'
import { guarded, named } from './tls.ts'

type Nodes = { host: string; port: number }[]

/**
 * Makes an unconnected client.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 */
export function newClient(given: RedisOptions): Client {
  const { common, nodes, isCluster, sentinel } = clientSettings(given)
  if (isCluster) return clusterClient(nodes, common)
  const client = sentinel
    ? sentinelClient(sentinel, nodes, common)
    : new Redis({ ...common, tls: common.tls && named(common.tls, common.host) })
  // End a handshake at its first error. After a refused `SELECT`, ioredis would go on in database 0.
  return client.on('error', () => {
    if (client.status === 'connect') client.disconnect(true)
  })
}

function clusterClient(seeds: Nodes, common: ClientOptions): Cluster {
  const { tls } = common
  const cluster = new Cluster(seeds, {
    redisOptions: common,
    lazyConnect: true,
    enableOfflineQueue: false,
    clusterRetryStrategy: backoff,
    // Disables ioredis's resend after a lost reply, since the command may have been executed.
    retryDelayOnFailover: 0,
    // Keeps host names unresolved, since TLS checks certificates against names.
    ...(tls ? { dnsLookup: (host, callback) => callback(null, host) } : {}),
  })
  if (tls) cluster.on('+node', ({ options }: Redis) => (options.tls = named(tls, options.host)))
  return cluster
}

function sentinelClient(
  sentinel: Required<RedisOptions>['sentinel'],
  sentinels: Nodes,
  common: ClientOptions,
): Redis {
  const { name, password, tls = common.tls } = sentinel
  return new Redis({
    ...common,
    ...(password === undefined ? {} : { sentinelPassword: password }),
    // ioredis needs these to use TLS for the sentinels and for their master.
    ...(tls ? { sentinelTLS: guarded(tls) } : {}),
    enableTLSForSentinelMode: true,
    Connector: NamingSentinelConnector,
    name,
    sentinels,
    sentinelRetryStrategy: backoff,
    // A silent sentinel must leave time to ask the next one.
    sentinelCommandTimeout: common.commandTimeout! / Math.min(sentinels.length, 3),
  })
}

/** The methods of ioredis's connector that learn each host. Its types declare them private. */
const Connector = SentinelConnector as unknown as new (options: unknown) => {
  readonly options: ClientOptions
  connectToSentinel(address: SentinelAddress, options?: ClientOptions): Redis
  resolveMaster(sentinel: Redis): Promise<SentinelAddress | null>
}

/** Sends each sentinel and each master its own server name. The options of ioredis have only one for all. */
const NamingSentinelConnector = class extends Connector {
  override connectToSentinel(address: SentinelAddress, options?: ClientOptions): Redis {
    const { sentinelTLS } = this.options
    const tls = sentinelTLS && named(sentinelTLS, address.host)
    return super.connectToSentinel(address, { ...options, tls })
  }

  override async resolveMaster(sentinel: Redis): Promise<SentinelAddress | null> {
    const master = await super.resolveMaster(sentinel)
    return master && { ...named({}, master.host), ...master }
  }
} as unknown as ClientOptions['Connector']
