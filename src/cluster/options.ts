import { skerryError } from '../core/errors.ts'
import { assertBalanceFactor, assertCount, BALANCE_FACTOR_DEFAULT } from './ring/create.ts'
import { SLOTS_MAX, VIRTUAL_NODES_MAX } from './ring/create.ts'
import type { RingAlgorithm } from './ring/create.ts'

/** Options of a cluster. All processes of one cluster should use the same values. */
export interface ClusterOptions {
  /** The cluster's name. Clusters with different names share nothing. Default `my-cluster`. */
  name?: string
  /** Prefix of all Redis keys; default `skerry`. */
  prefix?: string
  /** This process's id in leader elections; default random. */
  id?: string
  /** Whether this process may be elected to run the members' health checks; default true. */
  monitor?: boolean
  /** Time between two health checks of one member, in milliseconds; default 30,000. */
  heartbeatIntervalMs?: number
  /** Timeout of a health check, in milliseconds; default 5,000. */
  heartbeatTimeoutMs?: number
  /** Maximum number of concurrent health checks, not counting slow ones; default 16. */
  heartbeatConcurrency?: number
  /** Number of consecutive failed health checks after which a member is dead; default 3. */
  heartbeatMaxFailures?: number
  /**
   * Lease period in milliseconds: a leader or worker keeps its role for this long without a heartbeat. Default 10,000.
   */
  leaseMs?: number
  /**
   * The hashing algorithm that assigns work to members. The default `slots` moves the fewest keys
   * when members change.
   */
  ring?: RingAlgorithm
  /** Virtual nodes per member on the hash rings `ketama` and `crc32`; default 160. */
  virtualNodes?: number
  /** Number of hash slots for keys; use at least 20 per member. Can't be changed later; default 4,096. */
  slots?: number
  /**
   * Allowed imbalance: a member may hold this multiple of its fair share of slots before they are
   * rebalanced; default 1.05.
   */
  balanceFactor?: number
  /** Maximum number of hash slots that a worker hands over to other workers at a time; default 64. */
  moveConcurrency?: number
  /** Maximum wait for a job to end before it moves to another worker anyway, in milliseconds; default 30,000. */
  handoverTimeoutMs?: number
  /**
   * Time for which a member keeps its work after a graceful shutdown, to allow a restart, in
   * milliseconds; default 0.
   */
  restartGraceMs?: number
}

export type ResolvedClusterOptions = Readonly<Required<ClusterOptions>>

const defaults = {
  name: 'my-cluster',
  prefix: 'skerry',
  monitor: true,
  heartbeatIntervalMs: 30_000,
  heartbeatTimeoutMs: 5_000,
  heartbeatConcurrency: 16,
  heartbeatMaxFailures: 3,
  leaseMs: 10_000,
  ring: 'slots',
  virtualNodes: 160,
  slots: 4_096,
  balanceFactor: BALANCE_FACTOR_DEFAULT,
  moveConcurrency: 64,
  handoverTimeoutMs: 30_000,
  restartGraceMs: 0,
} as const

const RINGS: readonly RingAlgorithm[] = ['slots', 'ketama', 'crc32', 'maglev', 'rendezvous']
const DAY_MS = 86_400_000

/**
 * Validates the options and fills in defaults.
 * @param randomId the id of this process, if the options specify none
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 */
export function resolveClusterOptions(
  options: ClusterOptions,
  randomId: string,
): ResolvedClusterOptions {
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(defaults, name) && name !== 'id') throw skerryError('OPTION_UNKNOWN', name)
  }
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  const resolved = { ...defaults, id: randomId, ...Object.fromEntries(given) }
  check(resolved)
  return Object.freeze(resolved)
}

function check(options: ResolvedClusterOptions): void {
  assertName('name', options.name, /^[\w.-]+$/)
  assertName('prefix', options.prefix, /^[\w.:-]+$/)
  assertName('id', options.id, /^[\w.:-]+$/)
  if (typeof options.monitor !== 'boolean') {
    throw skerryError('OPTION_INVALID', 'monitor', options.monitor, 'give true or false')
  }
  if (!RINGS.includes(options.ring)) {
    throw skerryError('OPTION_INVALID', 'ring', options.ring, `give one of ${RINGS.join(', ')}`)
  }
  for (const name of ['heartbeatIntervalMs', 'heartbeatTimeoutMs', 'leaseMs'] as const) {
    assertCount(name, options[name], DAY_MS)
  }
  assertCount('handoverTimeoutMs', options.handoverTimeoutMs, DAY_MS)
  if (options.restartGraceMs !== 0) assertCount('restartGraceMs', options.restartGraceMs, DAY_MS)
  assertCount('heartbeatConcurrency', options.heartbeatConcurrency, 10_000)
  assertCount('heartbeatMaxFailures', options.heartbeatMaxFailures, 1_000)
  assertCount('virtualNodes', options.virtualNodes, VIRTUAL_NODES_MAX)
  assertCount('slots', options.slots, SLOTS_MAX)
  assertCount('moveConcurrency', options.moveConcurrency, SLOTS_MAX)
  assertBalanceFactor(options.balanceFactor)
}

function assertName(name: string, value: unknown, shape: RegExp): void {
  if (typeof value === 'string' && value.length <= 100 && shape.test(value)) return
  throw skerryError(
    'OPTION_INVALID',
    name,
    value,
    `give at most 100 characters like ${shape.source}`,
  )
}
