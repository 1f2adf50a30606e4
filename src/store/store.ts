import type { EntryStore } from './entry-store.ts'
import type { HistoryStore } from './history.ts'
import type { ReplicationStore } from './replication.ts'

export type {
  Change,
  Commit,
  Decide,
  Delivered,
  Delivery,
  FeedPage,
  Listing,
  Write,
  Writer,
  Written,
} from './entry-store.ts'
export type { HistoryPage, HistoryRange, KeptVersion } from './history.ts'
export {
  HIGH_WATERMARK,
  MAX_OVERRULED,
  type AckRange,
  type Acknowledgement,
  type Beaten,
  type Checkpoint,
  type HashedEntry,
  type HashedPage,
  type Horizon,
  type MergeSource,
  type Merged,
  type OrderedPage,
  type OrderedReads,
  type Position,
  type SequencedEntry,
  type StoredConflict,
  type Withheld,
} from './replication.ts'

/** A small durable record beside the entries, such as how far another protocol has come. */
export interface Note {
  /** 1 to 2,048 printable ASCII characters without spaces at the ends; no peer ever sees it. */
  readonly name: string
  /** Left out: the note is to be removed. */
  readonly value?: Uint8Array
}

/** The size at which a page ends, in characters of paths and data. */
export const MAX_PAGE_CHARACTERS = 256 * 1024

/** A step that only the server with the links can take. */
export interface LeaderRequest {
  /** The id of a node that won't come back. */
  readonly forget: string
}

/** Carries requests from any server of a shared store to the one that leads. */
export interface LeaderRelay {
  /** Answers requests; set only while this server leads. */
  handler: ((request: LeaderRequest) => Promise<void>) | undefined
  /** @throws the error of the handler, or SKERRY_LEASE_LOST if no server answers */
  ask(request: LeaderRequest): Promise<void>
}

/**
 * The port to a store of entries: merges, feed, digests and checkpoints. Each call commits atomically; its promise, readers
 * and listeners follow the commit. `local.ts` implements it in one process, `src/redis` on Redis.
 */
export interface Store extends EntryStore, ReplicationStore, HistoryStore {
  /**
   * For a store that several servers share as one node: tells whether this one is to run links and collection,
   * at once and at each change. Returns how to stop it.
   */
  lead?(listener: (leads: boolean) => void): () => void
  /** Left out by a store that has one server. */
  readonly relay?: LeaderRelay
  /** The notes whose names begin with `prefix`, in order of their names. */
  notes(prefix: string): Promise<Required<Note>[]>
  /** Keeps notes, all or none; of two with one name the later counts. */
  saveNotes(notes: readonly Note[]): Promise<void>
  /**
   * Everything it holds at this moment, as the bytes of a backup. Left out by a store that another
   * system keeps, which has backups of its own.
   */
  backup?(): AsyncIterable<Uint8Array>
  /** Finishes pending writes and releases the disk. Later calls throw SKERRY_STORE_CLOSED. */
  close(): Promise<void>
}
