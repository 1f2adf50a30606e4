import type { Peer } from './peers.ts'
import type { ProgressCall, ProgressReply } from './progress-call.ts'
import type { ReplicaPage, ReplicaRange, StoredReplica } from './storage.ts'

export interface Replica extends StoredReplica {
  /**
   * The id of the unavailable peer that this replica was meant for, if it is sent to a substitute.
   */
  readonly onBehalfOf?: string | undefined
}

/**
 * Sends replicas to peers and reads them back. A call to a silent peer must fail eventually; the coordinator applies
 * its own, shorter timeouts.
 */
export interface PeerTransport {
  /**
   * Resolves once the peer has stored the event durably.
   * @throws SKERRY_EVENTS_CONFLICT if the peer has a different event under the key
   */
  put(peer: Peer, replica: Replica): Promise<void>
  /**
   * Sends a batch of replicas. Absent if the transport can't batch.
   * @returns a result for each replica, in order: an error, or undefined for success
   */
  putMany?(peer: Peer, replicas: readonly Replica[]): Promise<readonly unknown[]>
  /** The event's JSON text, if the peer has it. */
  get(peer: Peer, key: string): Promise<string | undefined>
  /** Reads an event like {@link get}. If it has over `most` bytes, the peer may return its size instead. */
  peek?(peer: Peer, key: string, most: number): Promise<string | number | undefined>
  range(peer: Peer, range: ReplicaRange): Promise<ReplicaPage>
  /** Passes a call to the peer's `answerProgress`. Only shared consumers need it. */
  progress?(peer: Peer, call: ProgressCall): Promise<ProgressReply>
}
