import type { Entry } from '../../core/entry.ts'
import type { FeatureMessage } from '../protocol/messages.ts'
import type { SessionExtension } from '../protocol/peering.ts'
import type { RetentionStatus, UnrecoveredEntry } from '../retention/status.ts'
import type { Link } from './link.ts'
import type { Session } from './session.ts'

/** A mechanism or feature that takes part in replication. A rejection of a call for a link closes that link. */
export interface SyncExtension {
  start?(): void
  stop?(): void
  /** Called before each link is admitted, with the metadata records loaded. */
  prepare?(): Promise<void>
  /** Called while a link's session is made. Returns the hooks for that session. */
  attach?(session: Session): SessionExtension
  /** Called when the handshake of a link is complete. */
  opened?(link: Link): Promise<void>
  /** Handles a peer's non-replication message. That peer's later messages wait until the promise settles. */
  receive?(link: Link, message: FeatureMessage): Promise<void>
  ended?(link: Link): void
  /** Called once a node is forgotten. */
  forgot?(): Promise<void>
  /** Adds fields to the status, from which the findings are made. Empty lists are left out. */
  retention?(): RetentionStatus
  findUnrecovered?(): Promise<UnrecoveredEntry | undefined>
  /** Ends the extension's findings of lost data. Resolves to false if there were none. */
  acceptLosses?(): Promise<boolean>
  /** Checks whether this node has all files that an entry refers to. If absent, the node has no files. */
  readonly hasFiles?: (entry: Entry) => Promise<boolean>
  /** Begins to fetch the files of a recovery over the link. */
  readonly recoverFiles?: (link: Link) => FileRecovery
}

/** Fetches the files of one recovery from the follower. */
export interface FileRecovery {
  /** Fetches the files that these entries refer to, as far as the follower has them. */
  fetch(entries: readonly Entry[]): Promise<void>
  /** Requests the files that were already missing under these patterns. Resolves to the paths that still lack one. */
  finish(keys: readonly string[]): Promise<string[]>
}
