import { type Figures, type Sample, SAMPLE_MS, SAMPLES_KEPT_MS } from '../../journal.ts'
import { type FleetNode, isBehind, type FleetOverview } from '../../../status/overview.ts'
import type { Commit } from '../../../../store/store.ts'
import { RecordLog, type MetadataStore, sortable } from './record-log.ts'

/** Limit on the nodes whose metrics are recorded. This node comes first, then the others in name order. */
const MAX_SAMPLED_NODES = 250

/**
 * Aggregates writes, lag, disk use and clock offset of each node into one record per ten minutes.
 */
export class Samples extends RecordLog<Sample> {
  /** The number of writes since the last poll of the fleet, keyed by the node that accepted them. */
  #writes = new Map<string, number>()
  #events = 0
  readonly #nodeId: string

  constructor(store: MetadataStore, nodeId: string) {
    super(store, 'samples')
    this.#nodeId = nodeId
  }

  count({ changes }: Commit): void {
    for (const { entry, from } of changes) {
      // Counts the writes of an offline client for the node that delivered them.
      const node = this.#writes.has(entry.origin) ? entry.origin : from || this.#nodeId
      this.#writes.set(node, (this.#writes.get(node) ?? 0) + 1)
    }
  }

  /** Adds node metrics to the current sampling period. `events` counts the acknowledged events since startup. */
  observe({ nodes, nowMs }: FleetOverview, events: number): void {
    const fromMs = nowMs - (nowMs % SAMPLE_MS)
    const before = this.records.get(sortable(fromMs))
    const figures = new Map(before?.nodes.map((one) => [one[0], one]))
    this.set(sortable(fromMs), {
      fromMs,
      events: (before?.events ?? 0) + events - this.#events,
      nodes: nodes
        .slice(0, MAX_SAMPLED_NODES)
        .map((node) => merged(node, this.#writes.get(node.id) ?? 0, figures.get(node.id))),
    })
    this.trim(SAMPLES_KEPT_MS / SAMPLE_MS)
    this.#events = events
    this.#writes = new Map(nodes.map(({ id }) => [id, 0]))
  }

  between(fromMs: number, toMs: number): Sample[] {
    return [...this.records.values()]
      .filter((sample) => sample.fromMs <= toMs && sample.fromMs + SAMPLE_MS > fromMs)
      .sort((a, b) => a.fromMs - b.fromMs)
  }
}

function merged(node: FleetNode, newWrites: number, before: Figures | undefined): Figures {
  const [, writes = null, missing = null, disk = null, clock = null] = before ?? []
  const { id, state, clockOffsetMs = NaN } = node
  if (state !== 'linked') {
    const all = newWrites > 0 ? (writes ?? 0) + newWrites : writes
    return [id, all, worst(missing, node.missing), disk, clock]
  }
  return [
    id,
    (writes ?? 0) + newWrites,
    worst(missing, isBehind(node) ? node.missing : 0),
    worst(disk, Math.round((node.disk?.used ?? NaN) * 100)),
    worst(clock, Math.trunc(clockOffsetMs / 1000)),
  ]
}

/** Returns whichever of two metric readings is further from zero. An unknown one (null or NaN) is ignored. */
function worst(before: number | null, now = NaN): number | null {
  if (Number.isNaN(now)) return before
  return before === null || Math.abs(now) > Math.abs(before) ? now : before
}
