// The journal of a node, as the node stores it and the dashboard reads it. Times are milliseconds since the epoch.

/** The time that one sample covers. */
export const SAMPLE_MS = 600_000

/** Samples are kept for three days, so that Monday morning shows the whole weekend. */
export const SAMPLES_KEPT_MS = 3 * 86_400_000

/** A period in which a node did not work as it should. */
export interface Incident {
  /**
   * `stopped` and `crashed` are the downtime of the journal's own node, after an orderly stop or without one.
   * `restarted` is the start of another node, and `left` the moment when it was forgotten: both have no length.
   */
  readonly kind: 'away' | 'stopped' | 'crashed' | 'restarted' | 'left' | 'disk-full' | 'disk-failed'
  readonly node: string
  readonly fromMs: number
  /** Left out while it lasts. */
  readonly toMs?: number
}

/** The figures of a node in one sample: its writes, and the worst of the other values. Null is "not known". */
export type Figures = readonly [
  node: string,
  writes: number | null,
  missingChanges: number | null,
  diskPercent: number | null,
  clockOffsetSeconds: number | null,
]

export interface Sample {
  /** A multiple of {@link SAMPLE_MS}. */
  readonly fromMs: number
  readonly nodes: readonly Figures[]
  /** Events that this node has acknowledged. */
  readonly events: number
}

/** The answer of `GET /?api=journal`. */
export interface JournalPage {
  readonly fromMs: number
  readonly toMs: number
  /** Each node with the time since which the journal has all its incidents. */
  readonly nodes: readonly (readonly [node: string, sinceMs: number])[]
  readonly incidents: readonly Incident[]
  readonly samples: readonly Sample[]
  /** The path is left out where the caller may not read it. */
  readonly conflicts: readonly { readonly atMs: number; readonly path?: string }[]
}
