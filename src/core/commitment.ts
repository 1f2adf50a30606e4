/** The consistency level of a write: one, a majority or all of the path's replicas must store it durably. */
export type CommitLevel = 'ONE' | 'QUORUM' | 'ALL'

export const COMMIT_LEVELS: readonly CommitLevel[] = ['ONE', 'QUORUM', 'ALL']

/** The connection over which a client sent a write. */
export interface Connection {
  /** An id of the client on this connection, used as the key for per-client resource limits. */
  readonly caller: string
  /** Callbacks to run when the connection closes. */
  readonly ended: Set<() => void>
}

/** A write's request to wait for other nodes: how many, and for how long. */
export interface CommitAsked {
  /** The connection that sent the write; undefined for a call within this process. */
  readonly from?: Connection | undefined
  readonly level: CommitLevel
  readonly timeoutMs: number
}

/** The nodes that have durably stored a write, or a newer version of its path. */
export interface Commitment {
  /** True if the commit level was reached. */
  readonly reached: boolean
  readonly committed: readonly string[]
  /** Nodes that have not acknowledged the write: by id, or by address if never reached. */
  readonly missing: readonly string[]
}

/** A reservation that lets one write wait for other nodes' acknowledgements. Only so many may wait at once. */
export interface CommitPlace {
  /**
   * Waits until enough nodes have these changes, or time runs out. Never rejects.
   * @param changes the sequence number of the change at each written path
   */
  wait(changes: ReadonlyMap<string, number>): Promise<Commitment>
  /** Releases the reservation. Call it instead of `wait` if nothing was written. */
  release(): void
}

/** Tracks the acknowledgements of writes by other nodes. */
export interface Committer {
  /**
   * Reserves a place for a write among those waiting for acknowledgements from other nodes.
   * @throws SKERRY_COMMITS_TOO_MANY, SKERRY_CLIENT_COMMITS_TOO_MANY if too many writes are waiting
   */
  reserve(asked: CommitAsked): Promise<CommitPlace>
}

/** Computes the acknowledgements that a commit level needs from `nodes` nodes; always at least one. */
export function neededFor(level: CommitLevel, nodes: number): number {
  if (level === 'ONE') return 1
  return level === 'QUORUM' ? Math.floor(nodes / 2) + 1 : Math.max(1, nodes)
}
