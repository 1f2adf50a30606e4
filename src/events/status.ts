import type { Peer } from './peers/peers.ts'
import type { Answer } from './peers/storage.ts'
import type { UnderReplicated } from './repair/under-replicated.ts'
import type { ConsumerStatus } from './peers/consumer-status.ts'
import type { PutCounts } from './put/puts.ts'
import type { RepairCounts } from './repair/anti-entropy.ts'
import type { RetentionStatus } from './retention/retention.ts'

/** A peer as it was given to `addPeer`. Programs for alldata give it a `hostname`, and perhaps a `port`. */
type AddedPeer = Peer & { readonly hostname?: string; readonly port?: number }

export interface CoordinatorEvents {
  /** Asks the application's listener to send an event to a peer. It must call `callback` or return a promise. */
  _put: [peer: AddedPeer, key: string, event: unknown, callback: Answer]
  /** Emitted when an event is added to the list of under-replicated events. */
  underReplicated: [event: UnderReplicated]
  /** Emitted when nodes have different events under one key. */
  conflict: [key: string, nodes: readonly string[]]
  /** Emitted when hinted handoff has delivered missed events to a peer. */
  handedOff: [peer: string, events: number]
  /** Emitted when a consumer's handler has failed three times at one event. It is still retried. */
  consumerStuck: [consumer: string, key: string, error: unknown]
  /** Emitted when retention has dropped events that a consumer had not handled, or at that consumer's next start. */
  consumerMissed: [consumer: string, events: number]
  /** Emitted when a peer is found to run a consumer of the same name. */
  consumerDuplicate: [consumer: string, peer: string]
  /** Emitted when an unshared consumer leaves the events to that of its name on another member. */
  consumerWaiting: [consumer: string, owner: string]
  /** Emitted when a consumer without saved progress or `from` starts at an old event, as it does on a new disk. */
  consumerReplay: [consumer: string, key: string]
  /** Emitted when a consumer's `close()` has waited 30 s for its handler. It keeps waiting. */
  consumerSlowClose: [consumer: string]
  /** Emitted when a consumer's `deadLetter` has taken an event. */
  consumerDeadLetter: [consumer: string, key: string, error: unknown]
  /** Emitted when a consumer starts with the option `worker`. */
  consumerShared: [consumer: string]
  /** Emitted if fewer than three members run a shared consumer, once it and all members have been up for 30 s. */
  consumerFewMembers: [consumer: string, members: number]
  /** Emitted if none of the first 20 events that a shared consumer reads here has a value for its option `by`. */
  consumerFieldMissing: [consumer: string, by: string]
  /** Emitted when a background task fails. The task is retried. */
  error: [error: unknown]
}

export interface CoordinatorStatus {
  readonly peers: number
  /** True while reads are refused, because this node has yet to learn of the other members. */
  readonly awaitsMembers?: boolean
  /** True while a new or restored disk may lack events, so that this node can't stand in for an unreachable one. */
  readonly refilling?: boolean
  /** Ids of the peers that are refilling; absent if there are none. */
  readonly refillingPeers?: readonly string[]
  /** Ids of the peers that count as up, but have not said whether they are refilling; absent if there are none. */
  readonly uncheckedPeers?: readonly string[]
  /** True from the removal of a peer until its replicas have been replaced, and while a sweep copies events here. */
  readonly restoring?: boolean
  /** True once a decommission of this node has begun. It then accepts neither puts nor replicas. */
  readonly leaving?: boolean
  /** Ids of the peers that are known to be leaving; absent if there are none. */
  readonly leavingPeers?: readonly string[]
  readonly inFlight: number
  readonly hints: number
  readonly underReplicated: number
  /** The value of `underReplicated` at which puts are refused; absent without a limit, or while that is 0. */
  readonly maxUnderReplicated?: number
  /** How many members the cluster is short of `replicationFactor`; absent if none, or while `underReplicated` is 0. */
  readonly missingMembers?: number
  readonly puts: PutCounts
  /** Counts of anti-entropy repairs since startup, both requested and automatic. */
  readonly repair: RepairCounts
  readonly handedOff: number
  /** The number of times that different events were found under one key, since startup. */
  readonly conflicts: number
  /** The number of failed background tasks since startup. */
  readonly errors: number
  /** The log's retention status; absent if the storage never drops events. */
  readonly log?: RetentionStatus | undefined
  /** The consumers that run on this node; absent if there are none. */
  readonly consumers?: readonly ConsumerStatus[]
  /** The consumers of the peers that are up, as those last reported them; absent if there are none. */
  readonly peerConsumers?: readonly (ConsumerStatus & { readonly node: string })[]
  /** The consumers with saved progress that don't run, here or on a peer that is up; absent if there are none. */
  readonly stoppedConsumers?: readonly (ConsumerStatus & { readonly node: string })[]
}
