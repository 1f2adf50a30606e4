// The journal of a node, as the node stores it and the dashboard reads it. Times are milliseconds since the epoch.

export const SAMPLE_MS = 600_000

/** Samples are kept for three days, so that Monday morning shows the whole weekend. */
export const SAMPLES_KEPT_MS = 3 * 86_400_000

/** An outage, restart or disk problem of a node. */
export interface Incident {
  /**
   * The type of incident:
   * - `away`: a peer was unreachable.
   * - `stopped`, `crashed`: this node was down, after a clean or an unclean shutdown.
   * - `restarted`: another node restarted.
   * - `left`: a node was removed from the fleet.
   */
  readonly kind:
    | 'away'
    | 'stopped'
    | 'crashed'
    | 'restarted'
    | 'left'
    | 'disk-full'
    | 'disk-failed'
    | 'disk-locked'
  readonly node: string
  readonly fromMs: number
  /** The end of the incident, in milliseconds since the Unix epoch; omitted while the incident lasts. */
  readonly toMs?: number
}

/**
 * The metrics of one node over ten minutes. `writes` is a count; the other metrics are the worst values seen in that
 * period. Null means unknown.
 */
export type Figures = readonly [
  node: string,
  writes: number | null,
  missingChanges: number | null,
  diskPercent: number | null,
  clockOffsetSeconds: number | null,
]

export interface Sample {
  /** The start time of the sampled interval, in milliseconds; a multiple of {@link SAMPLE_MS}. */
  readonly fromMs: number
  readonly nodes: readonly Figures[]
  /** The number of writes to the event log that this node acknowledged in the sampled interval. */
  readonly events: number
}

/** The answer of `GET /?api=journal`. */
export interface JournalPage {
  readonly fromMs: number
  readonly toMs: number
  /** Each node's id, with the time at which recording of its incidents began. */
  readonly nodes: readonly (readonly [node: string, sinceMs: number])[]
  readonly incidents: readonly Incident[]
  readonly samples: readonly Sample[]
  /** The write conflicts of the period. A path is left out if the caller may not read it. */
  readonly conflicts: readonly { readonly atMs: number; readonly path?: string }[]
}
