import type { Member } from '../member.ts'
import type { SlotMove } from '../ring/table.ts'

/**
 * The shared state of a cluster: members, slot table, work keys, leader and slot leases. Each method is atomic.
 * `registrySuite` of `skerry/testing` defines the contract.
 *
 * Every method settles within a few seconds. After SKERRY_REGISTRY_UNAVAILABLE, the operation may or may not have taken
 * effect.
 *
 * Leases use no wall clock. The holder of a lease keeps incrementing a counter. Another process may end the lease after
 * seeing that counter unchanged for a whole lease period, by its own monotonic clock.
 *
 * A restart or failover may lose the latest changes. The registry then reports a new `run` id, drops all sessions and
 * slot leases, and is `recovering`. During recovery, processes write their newer data back, workers re-register their
 * slots, and no slot is granted. The leader ends the recovery after one lease period.
 */
export interface Registry extends Partial<Checkpoints> {
  /**
   * Connects to the registry. The first process stores the number of hash slots; later ones must pass the same number.
   * A node calls it again until it has joined.
   * @throws SKERRY_CLUSTER_MISMATCH
   */
  open(slots: number): Promise<void>
  /** Disconnects, and fails all pending calls, including `open`. May be called more than once. */
  close(): Promise<void>

  head(): Promise<Head>
  read(): Promise<Snapshot>
  /**
   * Returns the registry's changes after `version`, in order. Returns undefined if those changes are no longer in the
   * log, or if the registry has restarted.
   * @param run the registry's id as last seen by the caller; each restart changes it
   */
  changesAfter(run: string, version: number): Promise<Change[] | undefined>
  commit(proposal: Proposal): Promise<CommitAnswer>
  /**
   * Restores a registry that lost changes in a restart, from a process's cached copy. Does nothing unless `snapshot` is
   * newer than the registry's data.
   */
  restore(snapshot: Snapshot): Promise<void>

  /**
   * Adds work keys (names of jobs), grouped by hash slot. Skerry keeps a few markers of its own in the slot after the
   * last one.
   * @returns the number of new keys
   */
  addKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number>
  /**
   * Removes work keys (names of jobs), and the saved progress of their jobs.
   * @returns the number of keys removed
   */
  removeKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number>
  /** Lists the work keys (names of jobs) in these hash slots. Empty slots may be left out. */
  keysIn(slots: readonly number[]): Promise<Map<number, string[]>>

  /**
   * Tries to make `monitor` the leader by compare-and-set: the stored leader record must still equal `seen`. Resolves
   * to the new term, or undefined on failure.
   */
  campaign(monitor: string, seen: Leadership): Promise<number | undefined>
  /**
   * Records the leader's heartbeat.
   * @returns false if the caller no longer leads
   */
  lead(term: number): Promise<boolean>
  resign(term: number): Promise<void>
  /**
   * Ends the recovery period after a registry restart, so that workers can claim hash slots again. Call it only when
   * all earlier worker leases have been re-registered or have expired.
   */
  endRecovery(term: number, run: string): Promise<void>

  openSession(session: string, worker: string): Promise<void>
  /** Records a worker's heartbeat, which renews its lease. The lease period counts from when the worker sent it. */
  beatSession(session: string): Promise<SessionAnswer>
  sessions(): Promise<Session[]>
  /**
   * Ends a worker's session and frees its hash slots. Does nothing if the worker has sent a heartbeat since the caller
   * read `session`.
   */
  fence(term: number, session: Session): Promise<boolean>
  closeSession(session: string): Promise<void>
  /**
   * Acquires hash slots for a worker's session. The slot table at `version` must assign the slots to that worker. A
   * slot is not granted while another session holds it.
   */
  claim(session: string, version: number, slots: readonly number[]): Promise<ClaimAnswer>
  /**
   * Releases a worker's leases on hash slots. Does nothing if slots were reassigned after `version`.
   * @returns false if slots were reassigned
   */
  release(session: string, version: number, slots: readonly number[]): Promise<boolean>
  /**
   * Registers a worker's leases on hash slots again, after a registry restart has erased them. If two workers claim a
   * slot, the higher fencing token wins.
   * @returns the slots that the worker still holds, or `closed` if the time for re-registering is over
   */
  reassert(session: Omit<Session, 'beat'>, rights: readonly Right[]): Promise<number[] | 'closed'>

  /** Maps each leased hash slot to the worker session that holds it. The result is not an atomic snapshot. */
  rights(): Promise<Map<number, string>>

  /** Broadcasts a notice to all processes of the cluster, with at-most-once delivery. */
  publish(notice: Notice): Promise<void>
  subscribe(listener: (notice: Notice) => void): () => void
}

export type Given<V extends keyof Registry> = Parameters<Required<Registry>[V]>
export type Result<V extends keyof Registry> = Awaited<ReturnType<Required<Registry>[V]>>

/** Stores the saved progress of jobs, by work key. Optional for a custom registry. */
export interface Checkpoints {
  checkpoint(key: string): Promise<string | undefined>
  /** Saves a job's progress, provided that the session still holds its slot, and the key is not released. */
  saveCheckpoint(session: string, right: Right, checkpoint: Checkpoint): Promise<CheckpointAnswer>
}

export interface Checkpoint {
  readonly key: string
  readonly text: string
}

/**
 * The result of saving a job's checkpoint. `done`: saved. `moved`: the job's hash slot now belongs to another worker,
 * or its key was released. `unknown`: the worker's session has ended.
 */
export type CheckpointAnswer = 'done' | 'moved' | 'unknown'

/** A small summary of the registry. Every process polls it to detect changes. */
export interface Head {
  /** A random id that changes whenever the registry restarts and may have lost changes. */
  readonly run: string
  /** A counter that grows with each change of the members or slot owners. */
  readonly version: number
  readonly recovering: boolean
  /**
   * True if a restart lost only the workers' leases. Members can then join and leave even while the registry is
   * `recovering`.
   */
  readonly isWhole?: boolean
  /**
   * A random id that changes whenever the registry has lost its data, or knows of a partial loss. Without it,
   * processes don't report such a loss.
   */
  readonly life?: string
  /**
   * A value that changes whenever work keys (names of jobs) are added or removed. If it ends in a space and a
   * number, that number must count those changes; workers then reload only the slots that changed. Without it,
   * they reload all their keys regularly.
   */
  readonly keysStamp?: string
  readonly leadership: Leadership
}

export interface Leadership {
  readonly monitor: string
  /**
   * The election term. Grows with every change of leader, so that writes of a former leader can be
   * rejected.
   */
  readonly term: number
  readonly beat: number
}

export interface Snapshot {
  readonly run: string
  readonly version: number
  readonly members: readonly Member[]
  /** The id of the member that owns each hash slot; `''` if unassigned. */
  readonly owners: readonly string[]
  /**
   * One error for each record that could not be parsed. Such records stay in the registry
   * unchanged.
   */
  readonly faults: readonly Error[]
}

/** One entry of the cluster's change log: updated members, removed members, and the hash slots that moved. */
export interface Change {
  readonly version: number
  readonly members: readonly Member[]
  readonly left: readonly string[]
  readonly moves: readonly SlotMove[]
}

export interface Proposal extends Omit<Change, 'version'> {
  readonly base: number
  /** The election term of the leader proposing this change. Omitted if the change does not require leadership. */
  readonly term?: number
  readonly owners: readonly string[]
}

/**
 * The result of a commit. `stale`: another change came first. `deposed`: the caller is no longer
 * leader. `recovering`: try again later.
 */
export type CommitAnswer = 'done' | 'stale' | 'deposed' | 'recovering'

/**
 * The reply to a worker's heartbeat. `unknown`: its session has ended. `recovering`: the registry
 * has restarted, so leases must be re-registered.
 */
export type SessionAnswer = 'held' | 'unknown' | 'recovering'

export interface Session {
  readonly session: string
  readonly worker: string
  readonly beat: number
}

/** A worker's lease on a slot. The epoch is a fencing token, higher than that of any earlier holder. */
export interface Right {
  readonly slot: number
  readonly epoch: number
}

export type ClaimAnswer =
  { readonly granted: readonly Right[] } | 'stale' | 'unknown' | 'recovering'

/** Says that the keys of no other hash slots changed between two values of {@link Head.keysStamp}. */
export interface KeyChange {
  readonly from: string
  readonly to: string
  readonly slots: readonly number[]
}

export type Notice =
  | { readonly type: 'changed'; readonly keys?: KeyChange }
  | { readonly type: 'ask'; readonly id: string; readonly incarnation: number }
  | { readonly type: 'vouch'; readonly id: string; readonly incarnation: number }

/** Number of recent changes kept, so that processes can catch up without a snapshot. */
export const LOG_LENGTH = 1_000
