import type { Env } from '../core/env.ts'
import { skerryError } from '../core/errors.ts'
import { isCommitLevel, type CommitLevel } from './placement/commit.ts'
import type { Engine } from '../store/engine.ts'
import type { ReplicationStrategy } from './placement/placement.ts'
import type { Interval } from './log/interval.ts'
import type { PeerTransport } from './peers/transport.ts'

export interface CoordinatorOptions {
  /** Id of this node among its peers; default `local`. */
  readonly id?: string | undefined
  /** Number of replicas of each event, including the local one; default 1. */
  readonly replicationFactor?: number | undefined
  /** Commit level of puts that specify none; default `QUORUM`. */
  readonly commitLevel?: CommitLevel | undefined
  /**
   * Number of replicas in other zones and in other regions, both 0 by default. The remaining replicas stay in this
   * node's zone.
   */
  readonly replicationStrategy?: Partial<ReplicationStrategy> | undefined
  /**
   * True refuses every put while fewer nodes are known than `replicationFactor`, as alldata-coordinator does. Default
   * false: a put is accepted if it can reach its commit level.
   */
  readonly requireReplicationFactor?: boolean | undefined
  /** Timeout of a put in milliseconds; default 5,000. */
  readonly putTimeoutMs?: number | undefined
  /**
   * Timeout for a replica's reply, in milliseconds, after which a substitute node is tried. A late reply still
   * counts. Also applies to reads. Default 1,000, at most `putTimeoutMs`.
   */
  readonly replicaTimeoutMs?: number | undefined
  /** Maximum number of puts in flight; further puts are refused. Default 100,000. */
  readonly maxInFlight?: number | undefined
  /**
   * Maximum number of writes kept for hinted handoff; further ones are left to repair. Default
   * 100,000.
   */
  readonly maxHints?: number | undefined
  /**
   * Maximum number of under-replicated events; at the limit, puts are refused. Default: no limit if their list is on a
   * disk, and 1,000,000 if it is in memory.
   */
  readonly maxUnderReplicated?: number | undefined
  /**
   * Maximum time that a write is kept for an absent peer (hinted handoff), in milliseconds; default 3 hours. Older
   * writes reach the peer by repair.
   */
  readonly hintWindowMs?: number | undefined
  /** Rate limit of hinted handoff, per second and peer; default 2,000. */
  readonly hintsPerSecond?: number | undefined
  /**
   * Delay before retrying hints and under-replicated events, in milliseconds; default 10,000. Without progress, the
   * delay doubles, up to a factor of 32.
   */
  readonly retryIntervalMs?: number | undefined
  /** Interval between full anti-entropy repairs, in milliseconds. Default 0: only on request. */
  readonly sweepIntervalMs?: number | undefined
  /** Rows fetched from each node per page of a scan or repair; default 500. */
  readonly pageRows?: number | undefined
  /**
   * Age at which events are deleted, as an ISO 8601 duration such as `P400D` or `PT36H`; default:
   * never. Only whole time partitions are deleted, and only once all nodes agree. Requires an event
   * log.
   */
  readonly retention?: string | undefined
  /**
   * Called before a time partition is deleted, for instance to export it. The deletion waits for
   * the returned promise. After a restart, the same partition may be passed again.
   */
  readonly beforeDrop?: ((interval: Interval) => unknown) | undefined
  /**
   * The JSON field that scans can filter by, such as `vehicle`. The event log must index the same
   * field.
   */
  readonly subject?: string | undefined
  /** Storage for hinted handoff and for the list of under-replicated events. Default: in memory. */
  readonly engine?: Engine | undefined
  /**
   * Sends replicas to peers and reads them back. Without it, listeners of the `_put` event must
   * send them, and reading is not possible.
   */
  readonly transport?: PeerTransport | undefined
  /** Clocks, timers and randomness. `createCoordinator` supplies the system's. */
  readonly env: Env
}

export type ResolvedOptions = Readonly<
  Required<
    Omit<
      CoordinatorOptions,
      'replicationStrategy' | 'engine' | 'transport' | 'retention' | 'beforeDrop' | 'subject'
    >
  >
> & {
  readonly retentionMs: number | undefined
  readonly beforeDrop: ((interval: Interval) => unknown) | undefined
  readonly replicationStrategy: ReplicationStrategy
  readonly engine: Engine | undefined
  readonly transport: PeerTransport | undefined
  readonly subject: string | undefined
}

/** The most under-replicated events that are listed in memory, unless `maxUnderReplicated` is set. */
export const MAX_LISTED_IN_MEMORY = 1_000_000

const COUNTS = {
  replicationFactor: { preset: 1, least: 1 },
  putTimeoutMs: { preset: 5_000, least: 1 },
  replicaTimeoutMs: { preset: 1_000, least: 1 },
  maxInFlight: { preset: 100_000, least: 1 },
  maxHints: { preset: 100_000, least: 0 },
  maxUnderReplicated: { preset: MAX_LISTED_IN_MEMORY, least: 0 },
  hintWindowMs: { preset: 3 * 3_600_000, least: 0 },
  hintsPerSecond: { preset: 2_000, least: 1 },
  retryIntervalMs: { preset: 10_000, least: 1 },
  sweepIntervalMs: { preset: 0, least: 0 },
  pageRows: { preset: 500, least: 1 },
} as const

const OTHERS = [
  ...['id', 'commitLevel', 'replicationStrategy', 'engine', 'transport', 'env'],
  ...['retention', 'beforeDrop', 'subject', 'requireReplicationFactor'],
]

/**
 * Validates options and fills in defaults, without changing the argument.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 */
export function resolveOptions(options: CoordinatorOptions): ResolvedOptions {
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(COUNTS, name) && !OTHERS.includes(name)) {
      throw skerryError('OPTION_UNKNOWN', name)
    }
  }
  const { id = 'local', commitLevel = 'QUORUM', engine, transport, env, beforeDrop } = options
  if (typeof id !== 'string' || id === '') {
    throw skerryError('OPTION_INVALID', 'id', id, 'it names this node among its peers')
  }
  if (!isCommitLevel(commitLevel)) {
    throw skerryError('OPTION_INVALID', 'commitLevel', commitLevel, 'it is no commit level')
  }
  const { subject, requireReplicationFactor = false } = options
  if (typeof requireReplicationFactor !== 'boolean') {
    throw skerryError(
      'OPTION_INVALID',
      'requireReplicationFactor',
      requireReplicationFactor,
      'give true or false',
    )
  }
  if (subject !== undefined && (typeof subject !== 'string' || subject === '')) {
    throw skerryError(
      'OPTION_INVALID',
      'subject',
      subject,
      'give the name of a field of the events',
    )
  }
  const counts = resolveCounts(options)
  if (engine?.durable) counts.maxUnderReplicated = options.maxUnderReplicated ?? Infinity
  return Object.freeze({
    ...{ id, commitLevel, engine, transport, env, beforeDrop, subject, ...counts },
    requireReplicationFactor,
    retentionMs: resolveRetention(options.retention),
    replicaTimeoutMs: Math.min(counts.replicaTimeoutMs, counts.putTimeoutMs),
    replicationStrategy: resolveStrategy(options.replicationStrategy),
  })
}

function resolveRetention(retention: string | undefined): number | undefined {
  const ms = durationMs(retention)
  if (retention === undefined || ms !== undefined) return ms
  throw skerryError('OPTION_INVALID', 'retention', retention, 'give one such as P400D or PT36H')
}

function resolveCounts(options: CoordinatorOptions): Record<keyof typeof COUNTS, number> {
  const names = Object.keys(COUNTS) as (keyof typeof COUNTS)[]
  const resolved = names.map((name) => {
    const { preset, least } = COUNTS[name]
    return [name, count(name, options[name], preset, least)]
  })
  return Object.fromEntries(resolved) as Record<keyof typeof COUNTS, number>
}

function resolveStrategy(strategy: Partial<ReplicationStrategy> = {}): ReplicationStrategy {
  for (const name of Object.keys(strategy)) {
    if (name !== 'otherZoneReplicas' && name !== 'otherRegionReplicas') {
      throw skerryError('OPTION_UNKNOWN', `replicationStrategy.${name}`)
    }
  }
  return Object.freeze({
    otherZoneReplicas: count('otherZoneReplicas', strategy.otherZoneReplicas, 0, 0),
    otherRegionReplicas: count('otherRegionReplicas', strategy.otherRegionReplicas, 0, 0),
  })
}

function count(name: string, value: number | undefined, preset: number, least: number): number {
  const chosen = value ?? preset
  if (!Number.isSafeInteger(chosen) || chosen < least) {
    throw skerryError('OPTION_INVALID', name, chosen, `a whole number from ${least} is expected`)
  }
  return chosen
}

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

const DURATION = /^P(?:([1-9]\d{0,4})(D|W)|T([1-9]\d{0,5})H)$/

/** Parses a duration such as `P400D`, `P52W` or `PT36H` into milliseconds; undefined if invalid. */
function durationMs(text: unknown): number | undefined {
  const match = typeof text === 'string' ? DURATION.exec(text) : null
  if (!match) return undefined
  const [, days, unit, hours] = match
  if (hours !== undefined) return Number(hours) * HOUR_MS
  return Number(days) * (unit === 'W' ? 7 : 1) * DAY_MS
}
