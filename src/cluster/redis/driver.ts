// Only this file and its imports load ioredis, so that programs without Redis never do.
import { Cluster, Redis } from 'ioredis'
import {
  backoff,
  type Client,
  type ClientOptions,
  clientSettings,
  type RedisOptions,
} from './connection.ts'
import { NamingSentinelConnector } from './sentinel.ts'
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
    ...(tls || common.tls ? { Connector: NamingSentinelConnector } : {}),
    name,
    sentinels,
    sentinelRetryStrategy: backoff,
    // A silent sentinel must leave time to ask the next one.
    sentinelCommandTimeout: common.commandTimeout! / Math.min(sentinels.length, 3),
  })
}
