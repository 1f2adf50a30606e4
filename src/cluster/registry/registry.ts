import type { Member } from '../member.ts'
import type { SlotMove } from '../ring/table.ts'

/**
 * The data that all processes of a cluster share: members, the table of slots, keys, the leader, and
 * the holder of each slot. Every verb is one atomic step. Embedded in this process or on Redis;
 * `registrySuite` in the tests says what both must do.
 *
 * A verb settles within a few seconds: it rejects (SKERRY_REGISTRY_UNAVAILABLE) rather than hang, and
 * then may or may not have happened.
 *
 * Nothing here reads a wall clock to end a lease: a lease is a counter that its holder raises, and
 * whoever wants to end it must have seen the same count for a whole lease on its own monotonic
 * clock. Stepping clocks can't make two holders.
 *
 * A registry that restarts or fails over may have lost its latest changes. It then shows a new
 * `run`, forgets all sessions and rights, and is `recovering`: processes that know more restore it,
 * workers reassert what they hold, nothing new is granted. The leader ends that after one lease.
 */
export interface Registry extends Partial<Checkpoints> {
  /** Connects, and agrees on the number of slots. @throws SKERRY_CLUSTER_MISMATCH */
  open(slots: number): Promise<void>
  /** Fails all pending calls, `open` included. May be called again. */
  close(): Promise<void>

  head(): Promise<Head>
  read(): Promise<Snapshot>
  /** The changes after `version` of `run`, in order; undefined if they are no longer all there. */
  changesAfter(run: string, version: number): Promise<Change[] | undefined>
  commit(proposal: Proposal): Promise<CommitAnswer>
  /** Writes back what a recovering registry lost. Does nothing unless `snapshot` is newer. */
  restore(snapshot: Snapshot): Promise<void>

  /** Adds work; what is there already stays. @returns how many keys are new */
  addKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number>
  /** @returns how many keys were there */
  removeKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number>
  /** The keys of some slots, by slot; a slot without keys may be missing. */
  keysIn(slots: readonly number[]): Promise<Map<number, string[]>>

  /** Takes over from a leader whose term and beat stood still. @returns the new term if it did */
  campaign(monitor: string, seen: Leadership): Promise<number | undefined>
  /** The leader's sign of life. @returns false if somebody else leads by now */
  lead(term: number): Promise<boolean>
  resign(term: number): Promise<void>
  /** Ends the recovery, once all earlier rights are reasserted or expired. */
  endRecovery(term: number, run: string): Promise<void>

  openSession(session: string, worker: string): Promise<void>
  /** The worker's sign of life; its lease counts from when it *sent* this. */
  beatSession(session: string): Promise<SessionAnswer>
  sessions(): Promise<Session[]>
  /** Ends a session whose beat stood still for a lease. @returns whether it did */
  fence(term: number, session: Session): Promise<boolean>
  closeSession(session: string): Promise<void>
  /**
   * The right to slots that the session's worker found assigned to it in the table of `version`.
   * Slots that somebody else still holds are left out of the answer.
   */
  claim(session: string, version: number, slots: readonly number[]): Promise<ClaimAnswer>
  /**
   * Gives rights back, if the table is still that of `version`; what the session doesn't hold is left
   * alone. @returns false if the table has changed
   */
  release(session: string, version: number, slots: readonly number[]): Promise<boolean>
  /**
   * Holds rights through a recovery. The higher epoch wins.
   * @returns the slots that are still held, or `closed` after the end of the recovery
   */
  reassert(session: Omit<Session, 'beat'>, rights: readonly Right[]): Promise<number[] | 'closed'>

  /** The session that holds each slot. Not read in one atomic step, so only for status. */
  rights(): Promise<Map<number, string>>

  /** Tells all processes of the cluster, at most once each; may be lost. */
  publish(notice: Notice): Promise<void>
  subscribe(listener: (notice: Notice) => void): () => void
}

/** The progress of jobs, by key. Optional for a custom registry. */
export interface Checkpoints {
  /** JSON text; undefined if there is none. */
  checkpoint(key: string): Promise<string | undefined>
  /** Keeps the checkpoint of a key for a session that holds its slot with this epoch. */
  saveCheckpoint(session: string, right: Right, checkpoint: Checkpoint): Promise<CheckpointAnswer>
}

export interface Checkpoint {
  readonly key: string
  /** JSON. */
  readonly text: string
}

/** `moved`: the session does not hold the slot. `unknown`: see {@link SessionAnswer}. */
export type CheckpointAnswer = 'done' | 'moved' | 'unknown'

/** The fields that every process polls. */
export interface Head {
  /** Changes whenever the registry's history could have been lost or rewound. */
  readonly run: string
  /** Grows by one with every change of members or table. */
  readonly version: number
  readonly recovering: boolean
  /** Set while it recovers without having lost any member or slot: it takes changes, but grants nothing new. */
  readonly isWhole?: boolean
  /** Changes whenever the registry lost everything. Missing from nodes of version 0.1. */
  readonly life?: string
  /** Differs after each change of the keys. Missing from nodes of version 0.1. */
  readonly keysStamp?: string
  readonly leadership: Leadership
}

export interface Leadership {
  /** Empty after the leader resigned, and before the first one. */
  readonly monitor: string
  /** The fencing epoch of leadership: grows with every change of leader. */
  readonly term: number
  readonly beat: number
}

export interface Snapshot {
  readonly run: string
  readonly version: number
  readonly members: readonly Member[]
  /** Slot → id, `''` for nobody. */
  readonly owners: readonly string[]
  /** Rows that could not be read; they are left alone. */
  readonly faults: readonly Error[]
}

/** One change of members and table, as it was committed. */
export interface Change {
  readonly version: number
  /** New and changed members. */
  readonly members: readonly Member[]
  /** Ids of members that left. */
  readonly left: readonly string[]
  readonly moves: readonly SlotMove[]
}

export interface Proposal extends Omit<Change, 'version'> {
  /** The version this was computed from. */
  readonly base: number
  /** The term of the leader, for changes that only the leader may make. */
  readonly term?: number
  /** The whole table after the moves. */
  readonly owners: readonly string[]
}

/** `stale`: the version is no longer `base`. `deposed`: the term is over. */
export type CommitAnswer = 'done' | 'stale' | 'deposed' | 'recovering'

/** `unknown`: fenced, closed, or lost in a restart. */
export type SessionAnswer = 'held' | 'unknown' | 'recovering'

export interface Session {
  readonly session: string
  readonly worker: string
  readonly beat: number
}

/** A slot, and the epoch it is held with: higher than that of any holder before. */
export interface Right {
  readonly slot: number
  readonly epoch: number
}

export type ClaimAnswer =
  { readonly granted: readonly Right[] } | 'stale' | 'unknown' | 'recovering'

export type Notice =
  | { readonly type: 'changed' }
  | { readonly type: 'ask'; readonly id: string; readonly incarnation: number }
  | { readonly type: 'vouch'; readonly id: string; readonly incarnation: number }

/** Number of changes that a registry keeps for processes that follow it. */
export const LOG_LENGTH = 1_000
