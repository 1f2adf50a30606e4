import type { ChainableCommander, Cluster, Redis, RedisOptions as DriverOptions } from 'ioredis'
import type { ConnectionOptions } from 'node:tls'
import { backoffSpanMs } from '../../core/backoff.ts'
import { skerryError, SkerryError } from '../../core/errors.ts'
import { decodeCredential, severalNodesIn, withoutPassword } from './address.ts'
import { guarded } from './tls.ts'
import { reasonOf } from '../../core/reason.ts'

/** The options of ioredis, without its named TLS profiles. */
export type ClientOptions = Omit<DriverOptions, 'tls'> & { tls?: ConnectionOptions | undefined }

/** The address of a Redis or Valkey server, and the settings for connecting to it. */
export interface RedisOptions {
  /**
   * `redis://[user:password@]host:port[/database]`, `redis+sentinel://host:port,host:port/master` or
   * `redis+cluster://host:port,host:port`; `rediss` for TLS. Default localhost.
   */
  url?: string
  username?: string
  password?: string
  /** The database number; default 0. Redis Cluster has only database 0. */
  database?: number
  /** Enables TLS: true, or Node's TLS options such as `ca`. */
  tls?: boolean | ConnectionOptions
  /** Seed nodes of a Redis Cluster, as `host:port`. */
  cluster?: readonly string[]
  /** Redis Sentinel: the sentinels' addresses as `host:port`, and the name of their master. */
  sentinel?: {
    readonly name: string
    readonly nodes: readonly string[]
    readonly password?: string
    /** TLS for connections to the sentinels. Default: the outer `tls` option. */
    readonly tls?: boolean | ConnectionOptions
  }
  /** Timeout of a connection attempt or a command, in milliseconds; default 5,000. */
  timeoutMs?: number
}

interface ClientSettings {
  readonly common: ClientOptions
  /** The seeds of a cluster, or the sentinels. */
  readonly nodes: { host: string; port: number }[]
  readonly isCluster: boolean
  readonly sentinel: RedisOptions['sentinel']
}

export type Client = Redis | Cluster
export type { ChainableCommander }

const TIMEOUT_MS = 5_000
const RECONNECT_MAX_MS = 1_000

const OPTIONS = [
  'url',
  'username',
  'password',
  'database',
  'tls',
  'cluster',
  'sentinel',
  'timeoutMs',
]

/**
 * Checks the options, and turns them into those of ioredis. Commands fail while a client is offline instead of queuing,
 * so none is executed late.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 */
export function clientSettings(given: RedisOptions): ClientSettings {
  const options: RedisOptions = { ...given, ...severalNodesIn(given.url ?? '') }
  for (const name of Object.keys(options)) {
    if (!OPTIONS.includes(name)) throw skerryError('OPTION_UNKNOWN', name)
  }
  const { cluster, sentinel } = options
  const common = { ...fromUrl(options.url), ...credentials(options), ...behaviour(options) }
  if (cluster && common.db) {
    throw skerryError('OPTION_INVALID', 'database', common.db, 'Redis Cluster has only number 0')
  }
  const nodes = (cluster ?? sentinel?.nodes ?? []).map(endpoint)
  return { common, nodes, isCluster: Boolean(cluster), sentinel }
}

/**
 * Connects, retrying until the timeout.
 * @param closed aborts the wait; ioredis emits no event if closed between two attempts
 * @throws an error with the latest reason
 */
export async function connect(
  client: Client,
  timeoutMs = TIMEOUT_MS,
  closed?: AbortSignal,
): Promise<void> {
  let reason: unknown = new Error(`no connection within ${timeoutMs} ms`)
  const onError = (error: unknown): void => {
    // A refusal by Redis says more than the closed connection that follows it.
    if (isRefusal(error) || !isRefusal(reason)) reason = error
  }
  client.on('error', onError)
  try {
    await new Promise<void>((resolve, reject) => {
      const fail = (): void => {
        clearTimeout(timer)
        reject(new Error(reasonOf(reason)))
      }
      const timer = setTimeout(fail, timeoutMs)
      closed?.addEventListener('abort', fail)
      client.once('ready', () => {
        clearTimeout(timer)
        resolve()
      })
      client.connect().catch(onError)
    })
  } catch (error) {
    client.disconnect()
    throw error
  }
}

/**
 * Subscribes to a Redis channel, and resubscribes after each reconnect. This replaces the automatic resubscription of
 * ioredis, which can crash the process if the connection breaks again.
 * @param resubscribed called after each resubscription, since messages may have been missed
 */
export async function subscribe(
  client: Client,
  channel: string,
  resubscribed: () => void = () => undefined,
): Promise<void> {
  const { socketTimeout } = isCluster(client) ? client.options.redisOptions! : client.options
  // The connection on which Redis Cluster subscribes has no timeout of its own.
  const ask = () =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error('Command timed out')), socketTimeout).unref()
      void client
        .subscribe(channel)
        .then(resolve, reject)
        .finally(() => clearTimeout(timer))
    })
  let heartbeat: NodeJS.Timeout | undefined
  // A subscriber sends nothing, so it would never notice a silent server. `PING` may go to another node of a cluster.
  const beatLater = (): void => {
    clearTimeout(heartbeat)
    heartbeat = setTimeout(() => void ask().then(beatLater, reconnect), socketTimeout).unref()
  }
  const reconnect = (): void => {
    if (client.status === 'ready') client.disconnect(true)
  }
  await ask()
  beatLater()
  client.on('close', () => clearTimeout(heartbeat))
  client.on('ready', () => void ask().then(beatLater).then(resubscribed, reconnect))
}

/** Names a channel for the client's database. Unlike keys, channels are shared by all databases of a Redis. */
export function channelOf(client: Client, name: string): string {
  return isCluster(client) || !client.options.db ? name : `${name}@${client.options.db}`
}

function isCluster(client: Client): client is Cluster {
  return client.isCluster
}

export function mastersOf(client: Client): Redis[] {
  return isCluster(client) ? client.nodes('master') : [client]
}

/** True if Redis replied with an error, so the command changed nothing. */
export function isRefusal(error: unknown): boolean {
  const cause = error instanceof SkerryError ? error.cause : error
  return cause instanceof Error && cause.name === 'ReplyError'
}

function fromUrl(url = 'redis://127.0.0.1:6379'): ClientOptions {
  const why = 'give redis://[user:password@]host:port[/database], or rediss:// for TLS'
  if (!URL.canParse(url)) throw skerryError('OPTION_INVALID', 'url', withoutPassword(url), why)
  const { protocol, hostname, port, username, password, pathname } = new URL(url)
  const database = pathname.replace(/^\//, '')
  if (!/^rediss?:$/.test(protocol) || !/^\d*$/.test(database)) {
    throw skerryError('OPTION_INVALID', 'url', withoutPassword(url), why)
  }
  return {
    host: hostname.replace(/^\[|\]$/g, '') || '127.0.0.1',
    port: Number(port || 6379),
    db: Number(database || 0),
    ...(username === '' ? {} : { username: decodeCredential(username, url) }),
    ...(password === '' ? {} : { password: decodeCredential(password, url) }),
    ...(protocol === 'rediss:' ? { tls: guarded(true) } : {}),
  }
}

function credentials({ username, password, database, tls }: RedisOptions): ClientOptions {
  if (database !== undefined && (!Number.isInteger(database) || database < 0)) {
    throw skerryError('OPTION_INVALID', 'database', database, 'give a whole number from 0')
  }
  return {
    ...(username === undefined ? {} : { username }),
    ...(password === undefined ? {} : { password }),
    ...(database === undefined ? {} : { db: database }),
    ...(tls === undefined || tls === false ? {} : { tls: guarded(tls) }),
  }
}

function behaviour({ timeoutMs = TIMEOUT_MS }: RedisOptions): ClientOptions {
  return {
    lazyConnect: true,
    enableOfflineQueue: false,
    autoResendUnfulfilledCommands: false,
    autoResubscribe: false,
    maxRetriesPerRequest: 0,
    connectTimeout: timeoutMs,
    commandTimeout: timeoutMs,
    // A machine without power closes no connection. Only a new one finds its successor.
    socketTimeout: 2 * timeoutMs,
    retryStrategy: backoff,
    // READONLY means that the master was demoted, so reconnect to find the new one.
    reconnectOnError: (error) => error.message.startsWith('READONLY'),
  }
}

export function backoff(attempt: number): number {
  return backoffSpanMs(attempt, 50, RECONNECT_MAX_MS)
}

function endpoint(text: string): { host: string; port: number } {
  const [, host, port] = /^(?:rediss?:\/\/)?\[?(.+?)\]?:(\d+)$/.exec(text) ?? []
  if (host === undefined) {
    throw skerryError('OPTION_INVALID', 'registry', text, 'give host:port for each node')
  }
  return { host, port: Number(port) }
}
