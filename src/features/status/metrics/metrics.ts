import type { FastifyInstance } from 'fastify'
import type { Socket } from 'node:net'
import { type ELDHistogram, monitorEventLoopDelay } from 'node:perf_hooks'
import { Counter, Gauge, type Registry } from '@prometheus-io/client'
import { MAX_NAMED_PEERS, type NodeParts } from '../../../server/feature.ts'
import type { KeyLag } from '../../../sync/peers/lag.ts'
import { MONITORS } from '../../../server/access/policy.ts'
import { EVERYTHING } from '../../../core/path.ts'
import { APP_PATH } from '../../../core/rollout.ts'
import type { Principal } from '../../../server/access/access.ts'
import { VERSION } from '../../../server/version.ts'
import { addFleetMetrics, type Series, worstOf } from './fleet.ts'
import type { NodeStatus } from '../../../server/health/health.ts'
import { RequestFigures } from './requests.ts'

/** Interval at which the delay of the event loop is sampled. Each sample wakes an idle node. */
const LOOP_RESOLUTION_MS = 100

const NS_PER_SECOND = 1e9

/** The Prometheus metrics of a node. */
export class Metrics {
  readonly registry: Registry
  readonly requests: RequestFigures
  readonly refusals: Counter<'code'>
  readonly #parts: NodeParts
  readonly #loop: ELDHistogram = monitorEventLoopDelay({ resolution: LOOP_RESOLUTION_MS })
  readonly #connections = new Set<Socket>()
  readonly #unwatch: () => void
  #changes = 0
  #closedBytes = 0
  #cachedStatus: NodeStatus | undefined

  constructor(parts: NodeParts) {
    this.#parts = parts
    this.registry = parts.node.metrics
    this.requests = new RequestFigures(this.registry)
    this.refusals = new Counter({
      name: 'skerry_refusals_total',
      help: 'Requests over HTTP and sockets that ended in an error.',
      labelNames: ['code'],
      registers: [this.registry],
    })
    this.#follow(parts.app)
    this.#loop.enable()
    this.#unwatch = parts.node.store.watch((commit) => (this.#changes += commit.changes.length))
    const stored = 'Changes stored, own and of peers.'
    this.#counter('skerry_changes_total', stored, () => this.#changes)
    this.#storeGauges()
    this.#clientGauges()
    this.#linkGauges()
    this.#processGauges()
    addFleetMetrics(this.registry, () => this.#status())
  }

  #follow(app: FastifyInstance): void {
    this.requests.follow(app)
    app.server.on('connection', (socket) => {
      this.#connections.add(socket)
      socket.once('close', () => {
        this.#connections.delete(socket)
        this.#closedBytes += socket.bytesWritten
      })
    })
  }

  serve(app: FastifyInstance): void {
    const config = { access: MONITORS, showsNoData: true }
    app.get('/metrics', { config }, async ({ principal }, reply) => {
      await this.#parts.fresh()
      void reply.type(this.registry.contentType)
      return redactedMetrics(await this.registry.metrics(), principal)
    })
  }

  close(): void {
    this.#unwatch()
    this.#loop.disable()
  }

  /**
   * Returns the node's status, cached for the duration of one scrape. So all metrics are consistent, and the costly
   * status is computed only once.
   */
  #status(): NodeStatus {
    if (this.#cachedStatus === undefined) queueMicrotask(() => (this.#cachedStatus = undefined))
    this.#cachedStatus ??= this.#parts.node.status()
    return this.#cachedStatus
  }

  #storeGauges(): void {
    const info = { name: 'skerry_info', help: 'Always 1: the version of Skerry that runs.' }
    new Gauge({ ...info, labelNames: ['version'], registers: [this.registry] }).set(
      { version: VERSION },
      1,
    )
    this.#gauge('skerry_store_seq', 'The newest durable sequence number.', (gauge) =>
      gauge.set(this.#status().seq),
    )
    this.#gauge('skerry_disk_writable', '1 while the disk takes all writes.', (gauge) =>
      gauge.set(this.#status().disk === 'ok' ? 1 : 0),
    )
    this.#gauge(
      'skerry_deferred_versions',
      'Versions that wait until their time has come.',
      (gauge) => gauge.set(this.#status().deferred),
    )
    this.#gauge('skerry_damaged_records', 'Records on the disk that are damaged.', (gauge) =>
      gauge.set(this.#status().damagedCount),
    )
    const lost = '1 if the disk had lost acknowledged writes, until the next start.'
    this.#gauge('skerry_lost_writes', lost, (gauge) =>
      gauge.set(this.#status().lostWrites === undefined ? 0 : 1),
    )
    const read = '1 while all files of tokens, keys, secrets and certificates could be read.'
    this.#gauge('skerry_access_files_ok', read, (gauge) =>
      gauge.set(this.#status().accessErrors.length === 0 ? 1 : 0),
    )
    this.#gauge('skerry_uptime_seconds', 'Since the node was made.', (gauge) =>
      gauge.set(this.#status().uptimeMs / 1000),
    )
    this.#gauge('skerry_ready', '1 while the node serves.', (gauge) =>
      gauge.set(this.#status().ready ? 1 : 0),
    )
  }

  #clientGauges(): void {
    this.#gauge('skerry_sockets', 'Open WebSockets, links of nodes included.', (gauge) =>
      gauge.set(this.#status().sockets),
    )
    this.#gauge('skerry_connections', 'Open connections.', (gauge) =>
      gauge.set(this.#connections.size),
    )
    this.#gauge('skerry_watched', 'Paths and globs that are watched.', (gauge) =>
      gauge.set(this.#status().watched),
    )
    this.#gauge(
      'skerry_watch_memory_ratio',
      'The part of the memory for watches that is in use.',
      (gauge) => gauge.set(this.#parts.node.state.text.watchMemory.usedShare),
    )
    this.#counter(
      'skerry_quota_delays_total',
      "Requests that a user's quota has delayed.",
      () => this.#parts.node.state.text.parts.quota?.delays ?? 0,
    )
    this.#gauge(
      'skerry_quota_limited_users',
      'Users whom a quota has delayed in the last day.',
      (gauge) => gauge.set(this.#parts.node.state.text.parts.quota?.limited.length ?? 0),
    )
    this.#gauge('skerry_subscribers', 'Subscriptions, all paths and globs together.', (gauge) =>
      gauge.set(this.#parts.node.state.text.subscribers),
    )
    this.#counter(
      'skerry_subscriber_collapses_total',
      'Times that a slow subscriber got a snapshot in the place of patches.',
      () => this.#parts.node.state.text.collapses,
    )
    const sent = 'Bytes written to connections, sockets and links that clients and peers opened.'
    this.#counter('skerry_sent_bytes_total', sent, () => this.#sentBytes())
  }

  #linkGauges(): void {
    this.#gauge('skerry_links', 'Links with peers on which changes flow.', (gauge) =>
      gauge.set(this.#status().sync.links.filter(({ open }) => open).length),
    )
    this.#gauge('skerry_links_waiting', 'Addresses that no link reaches now.', (gauge) =>
      gauge.set(unreachedIn(this.#status())),
    )
    this.#counter(
      'skerry_conflicts_total',
      'Versions overruled by others whose writers did not know of them.',
      () => this.#status().sync.conflicts,
    )
    this.#gauge('skerry_commits_waiting', 'Writes that wait for other nodes.', (gauge) =>
      gauge.set(this.#status().sync.waitingCommits),
    )
    const entries = 'Paths with a change that a peer has yet to make durable, linked or away.'
    this.#lagGauge('skerry_link_lag_changes', entries, (lag) => lag.entries)
    const seconds = 'How long ago the oldest change was written that a peer lacks.'
    this.#lagGauge('skerry_link_lag_seconds', seconds, (lag) => lag.seconds)
    this.#cloneGauge()
    this.#trafficGauge()
  }

  #trafficGauge(): void {
    const gauge = new Gauge({
      name: 'skerry_link_today_bytes',
      help: 'Bytes of frames between this node and a peer since midnight UTC.',
      labelNames: ['peer', 'key', 'way'] as const,
      registers: [this.registry],
      collect: () => {
        gauge.reset()
        for (const { peer, today } of this.#status().sync.traffic.slice(0, MAX_NAMED_PEERS)) {
          for (const { key, sent, received } of today) {
            gauge.set({ peer, key, way: 'sent' }, sent)
            gauge.set({ peer, key, way: 'received' }, received)
          }
        }
      },
    })
  }

  /** Registers a gauge of the processes that wrongly run under the same node id, by their IP address. */
  #cloneGauge(): void {
    const gauge = new Gauge({
      name: 'skerry_cloned_nodes',
      help: 'Processes under the id of a node that runs more than once, by where they are.',
      labelNames: ['peer', 'address'] as const,
      registers: [this.registry],
      collect: () => {
        gauge.reset()
        for (const { peer, holders } of this.#status().sync.clones.slice(0, MAX_NAMED_PEERS)) {
          for (const { address = 'unknown' } of holders) {
            gauge.inc({ peer, address: address.replace(/:\d+$/, '') })
          }
        }
      },
    })
  }

  #lagGauge(name: string, help: string, figure: (lag: KeyLag) => number): void {
    const gauge = new Gauge({
      name,
      help,
      labelNames: ['peer', 'key'] as const,
      registers: [this.registry],
      collect: () => {
        gauge.reset()
        const unlinked = this.#parts.features.flatMap(({ protocol }) => protocol?.lags() ?? [])
        const peers = [...this.#status().sync.peers, ...unlinked]
        const all = peers.flatMap(({ peer, lag }) =>
          lag.map((one): Series => [{ peer, key: one.key }, figure(one)]),
        )
        for (const series of worstOf(all)) gauge.set(...series)
      },
    })
  }

  #processGauges(): void {
    this.#gauge('skerry_resident_memory_bytes', 'Memory of the process.', (gauge) =>
      gauge.set(process.memoryUsage.rss()),
    )
    const lag = new Gauge({
      name: 'skerry_event_loop_lag_seconds',
      help: 'How late the event loop was, since the last time this was asked for.',
      labelNames: ['quantile'] as const,
      registers: [this.registry],
      collect: () => {
        for (const percent of [50, 99, 100]) {
          // The histogram has the time between two samples, the interval included.
          const seconds = this.#loop.percentile(percent) / NS_PER_SECOND
          const late = Math.max(0, seconds - LOOP_RESOLUTION_MS / 1000)
          lag.set({ quantile: String(percent / 100) }, late)
        }
        this.#loop.reset()
      },
    })
  }

  #sentBytes(): number {
    let bytes = this.#closedBytes
    for (const { bytesWritten } of this.#connections) bytes += bytesWritten
    return bytes
  }

  #gauge(name: string, help: string, set: (gauge: Gauge) => void): void {
    const gauge: Gauge = new Gauge({
      name,
      help,
      registers: [this.registry],
      collect: () => set(gauge),
    })
  }

  /** Registers a Prometheus counter that reads its value from `total` at each scrape. */
  #counter(name: string, help: string, total: () => number): void {
    let reported = 0
    const counter: Counter = new Counter({
      name,
      help,
      registers: [this.registry],
      collect: () => {
        const now = total()
        counter.inc(Math.max(0, now - reported))
        reported = Math.max(reported, now)
      },
    })
  }
}

/**
 * Counts the configured peer addresses that this node can't reach. A peer that has connected to this node counts as
 * reached. Returns 0 on a server that leaves replication to another server on the same store.
 */
function unreachedIn({ leads, sync }: NodeStatus): number {
  const linked = new Set(sync.links.filter(({ open }) => open).map(({ peer }) => peer))
  return leads ? sync.waiting.filter(({ peer }) => !linked.has(peer)).length : 0
}

/** The label `path` of a built-in metric, in the text format of Prometheus. */
const PATH_LABEL = /(?<=^skerry_\w+\{path=)"(?:[^"\\]|\\.)*"/gm

/** Replaces `path` labels that the caller may not read with `(hidden N)`. The number keeps the series distinct. */
function redactedMetrics(metrics: string, principal: Principal): string {
  if (principal.may('read', EVERYTHING)) return metrics
  const numbers = new Map<string, number>()
  return metrics.replace(PATH_LABEL, (label) => {
    const path = JSON.parse(label) as string
    if (path === APP_PATH || principal.may('read', path)) return label
    return `"(hidden ${numbers.getOrInsert(path, numbers.size + 1)})"`
  })
}
