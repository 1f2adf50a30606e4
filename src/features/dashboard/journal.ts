// The journal of a node, as the node stores it and the dashboard reads it. Times are milliseconds since the epoch.

export const SAMPLE_MS = 600_000

/** Samples are kept for three days, so that Monday morning shows the whole weekend. */
export const SAMPLES_KEPT_MS = 3 * 86_400_000

/** An outage, restart or disk problem of a node. */
export interface Incident {
  /**
   * The type of incident. `stopped`, `crashed`: the recording node was down, with or without a clean shutdown.
   * `restarted`: another node started. `left`: a node was removed from the fleet. The last two have no duration.
   */
  readonly kind: 'away' | 'stopped' | 'crashed' | 'restarted' | 'left' | 'disk-full' | 'disk-failed'
  readonly node: string
  readonly fromMs: number
  /** The end of the incident, in milliseconds since the Unix epoch; omitted while the incident lasts. */
  readonly toMs?: number
}

/**
 * The metrics of a node over ten minutes: the number of its writes, and the worst value of each other
 * metric. Null means unknown.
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
  /** The number of events that this node acknowledged during the sample. */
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
  /** The conflicts of the period. A path is left out if the caller may not read it. */
  readonly conflicts: readonly { readonly atMs: number; readonly path?: string }[]
}
