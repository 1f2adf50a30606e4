import { Gauge, type Registry } from '@prometheus-io/client'
import { type Verdict, verdictOf } from '../verdict.ts'
import { MAX_NAMED_PEERS } from '../../../server/feature.ts'
import type { NodeStatus } from '../../../server/health/health.ts'

/** The maximum number of time series in a metric that is labelled by peer, or by peer and replicated glob. */
const MAX_NAMED_PAIRS = 1000

/** One value of a metric with its labels. */
export type Series = readonly [labels: Readonly<Record<string, string>>, value: number]

/**
 * Limits a metric's cardinality by keeping the series with the largest absolute values. Series are picked round-robin
 * across peers, so that one peer can't crowd out the others.
 */
export function worstOf(all: readonly Series[]): Series[] {
  const counts = new Map<string | undefined, number>()
  const ranked: { series: Series; rank: number }[] = []
  for (const series of all.toSorted(([, a], [, b]) => Math.abs(b) - Math.abs(a))) {
    const { peer } = series[0]
    const rank = counts.get(peer) ?? 0
    if (rank === 0 && counts.size === MAX_NAMED_PEERS) continue
    counts.set(peer, rank + 1)
    ranked.push({ series, rank })
  }
  ranked.sort((a, b) => a.rank - b.rank)
  return ranked.slice(0, MAX_NAMED_PAIRS).map(({ series }) => series)
}

interface FleetGauge {
  readonly name: string
  readonly help: string
  readonly labelNames: readonly string[]
  readonly read: (status: NodeStatus, verdict: Verdict) => readonly Series[]
}

const GAUGES: readonly FleetGauge[] = [
  {
    name: 'skerry_peer_away_seconds',
    help: 'How long a node has been out of reach of another one; 0 while it is linked.',
    labelNames: ['peer', 'from'],
    read: (_, { overview: { nodes, nowMs } }) =>
      nodes
        .filter(({ state, sinceMs, replacedBy }) => sinceMs && state !== 'far' && !replacedBy)
        .map(({ id, via, state, sinceMs }) => [
          { peer: id, from: via! },
          state === 'away' ? Math.max(0, nowMs - sinceMs!) / 1000 : 0,
        ]),
  },
  {
    name: 'skerry_peer_clock_offset_seconds',
    help: 'The clock of a linked node, or of this one, minus that of most nodes.',
    labelNames: ['peer'],
    read: (_, { overview }) =>
      overview.nodes
        .filter(({ state, clockOffsetMs }) => state === 'linked' && clockOffsetMs !== undefined)
        .map(({ id, clockOffsetMs }) => [{ peer: id }, clockOffsetMs! / 1000]),
  },
  {
    name: 'skerry_link_recent_losses',
    help: 'How often the link with a peer was lost in the last 15 minutes.',
    labelNames: ['peer'],
    read: ({ sync }) =>
      sync.peers
        .filter(({ forgotten }) => !forgotten)
        .map(({ peer, recentLosses }) => [{ peer }, recentLosses]),
  },
  {
    name: 'skerry_link_late_seconds',
    help: 'How long a linked peer has lacked changes that are older than 30 s.',
    labelNames: ['peer'],
    read: ({ sync }) =>
      sync.peers
        .filter(({ linked }) => linked)
        .map(({ peer, lateMs }) => [{ peer }, lateMs / 1000]),
  },
  {
    name: 'skerry_space_bytes',
    help: 'Used and free room on the disk of the data.',
    labelNames: ['state'],
    read: ({ space }) =>
      space === undefined
        ? []
        : [
            [{ state: 'used' }, space.usedBytes],
            [{ state: 'free' }, space.freeBytes],
          ],
  },
  {
    name: 'skerry_links_running',
    help: '1 on the server that runs the links of a node; 0 on the other servers of its store.',
    labelNames: ['node'],
    read: ({ id, leads }) => [[{ node: id }, Number(leads)]],
  },
  {
    name: 'skerry_findings',
    help: 'The findings of skerry status --check: 2 if urgent, else 1.',
    labelNames: ['kind', 'peer', 'from'],
    read: ({ id }, { items }) =>
      items.map(({ kind, urgency, node = id, from }) => [
        { kind, peer: node === id ? '' : node, ...(from !== undefined && { from }) },
        urgency === 'now' ? 2 : 1,
      ]),
  },
]

/**
 * Registers the gauges meant for alerting. They report the same problems as `skerry status --check`.
 * @param status must return the same object throughout one scrape
 */
export function addFleetMetrics(registry: Registry, status: () => NodeStatus): void {
  const verdicts = new WeakMap<NodeStatus, Verdict>()
  for (const { read, ...about } of GAUGES) {
    const collect = (): void => {
      const now = status()
      const verdict = verdicts.getOrInsertComputed(now, () => verdictOf(now, String))
      gauge.reset()
      // Of two values with the same labels, the worse one is set last.
      for (const series of worstOf(read(now, verdict)).reverse()) gauge.set(...series)
    }
    const gauge = new Gauge({ ...about, registers: [registry], collect })
  }
}
