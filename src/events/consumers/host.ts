import type { Env } from '../../core/env.ts'
import type { Records } from '../log/records.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import type { ProgressCall, ProgressReply } from '../peers/progress-call.ts'
import type { ScanOptions, StoredText } from '../reading/reader.ts'
import type { Poll } from '../reading/walk.ts'
import type { LinkedDatabase } from './progress-copy.ts'

/**
 * Passes the keys of a range to `handle` in pages, except those of parts that have not changed since `handle` resolved
 * to true for them. Resolves to true if all nodes answered, and `handle` always resolved to true.
 * @param isFinal returns false for keys that the next search must pass again all the same
 */
export type ChangeSearch = (
  range: { readonly from: string; readonly to: string },
  handle: (keys: readonly string[]) => Promise<boolean>,
  signal: AbortSignal,
  isFinal?: (keys: readonly string[]) => boolean,
) => Promise<boolean>

/** The coordinator, as its consumers see it. */
export interface ConsumerHost {
  /** The id of this node. */
  readonly id: string
  readonly env: Env
  /** Stores the consumers' positions and the keys of handled events. */
  readonly records: Records
  readonly peers: PeerBook
  readonly database?: LinkedDatabase | undefined
  /** @param pageRows the number of events to fetch at a time, if that is more than usual */
  scan(options: ScanOptions, poll?: Poll, pageRows?: number): AsyncIterable<readonly StoredText[]>
  getText(key: string): Promise<string | undefined>
  newSearch(): ChangeSearch
  /** Returns the key below which the event log accepts no new events. */
  closedUpTo(): string
  /** Returns the retention cutoff. */
  start(): string
  failed(error: unknown): void
  stuck(name: string, key: string, error: unknown): void
  missed(name: string, events: number): void
  duplicate(name: string, peer: string): void
  waiting(name: string, owner: string): void
  replay(name: string, key: string): void
  slowClose?(name: string): void
  deadLettered(name: string, key: string, error: unknown): void
  fewMembers(name: string, members: number): void
  fieldMissing(name: string, by: string): void
  callProgress(peer: PlacedPeer, call: ProgressCall): Promise<ProgressReply>
  runInBackground(work: () => Promise<unknown>): void
}
