import type { Peer } from './peers/peers.ts'
import type { Answer } from './peers/storage.ts'
import type { UnderReplicated } from './repair/under-replicated.ts'
import type { PutCounts } from './put/puts.ts'
import type { RepairCounts } from './repair/anti-entropy.ts'
import type { RetentionStatus } from './retention/retention.ts'

/** The events a coordinator emits, with their arguments. */
export interface CoordinatorEvents {
  /** A replica is to be carried to a peer: call back, or return a promise. */
  _put: [peer: Peer, key: string, event: unknown, callback: Answer]
  /** An event was recorded as having too few replicas. */
  underReplicated: [event: UnderReplicated]
  /** Nodes hold different contents under one key. */
  conflict: [key: string, nodes: readonly string[]]
  /** Hinted events were delivered to a peer that had been unavailable. */
  handedOff: [peer: string, events: number]
  /** Work in the background failed; it is tried again. */
  error: [error: unknown]
}

/** The state of a coordinator. */
export interface CoordinatorStatus {
  readonly peers: number
  readonly inFlight: number
  readonly hints: number
  readonly underReplicated: number
  /** Counts of put outcomes since startup. */
  readonly puts: PutCounts
  /** Counts of anti-entropy repairs since startup, both requested and automatic. */
  readonly repair: RepairCounts
  /** The number of hints delivered since startup. */
  readonly handedOff: number
  /** Different contents found under one key, since the start. */
  readonly conflicts: number
  /** Failures of work in the background since the start. */
  readonly errors: number
  /** The log's retention status; absent if the storage never drops events. */
  readonly log?: RetentionStatus | undefined
}
