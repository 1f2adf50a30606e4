import type { Hash } from '../core/entry.ts'
import type { TimeSlice } from '../core/time-slice.ts'
import type { CreationRange } from './creation-index.ts'
import type { DamageListener, Engine, EngineOp, Extent } from './engine.ts'
import type { StoredVersion } from './stored-version.ts'

/** The length from which the data of an entry takes milliseconds to read or copy. */
export const LONG_CHARACTERS = 256 * 1024

/** An operation that sets or removes a path's record. A transaction has at most one per path. */
export interface VersionStep {
  readonly path: string
  /** The path's new record; absent to remove the path. */
  readonly held?: StoredVersion
  /** The path's record before this operation. The engine may trust this value instead of reading the record. */
  readonly old: StoredVersion | undefined
}

export type StoreStep = EngineOp | VersionStep

/**
 * The selection and order of a scan:
 *
 * - `path`: all paths that match `pattern`, and possibly others. Sorted by depth, then by path. Starts after `after`.
 *   With `visibleOnly`, the engine may skip tombstones.
 * - `change`: changes after the sequence number `after`, in feed order
 * - `creation`: visible entries of a glob `<parent>/*`, by creation time; both bounds are inclusive
 * - `creations`: the same for several such globs, as one list. Only an engine with `collections` is asked for it.
 * - `hash`: by the hash of the path, `from` ≤ hash < `to`
 * - `deletion`: tombstones after the sequence number `after`, in feed order. With `newest`, only that many of the
 *   store's newest tombstones are considered.
 * - `due`: future-dated versions, soonest first
 */
export type Order =
  | {
      readonly by: 'path'
      readonly pattern: string
      readonly after?: string | undefined
      readonly visibleOnly?: boolean
    }
  | { readonly by: 'change'; readonly after: number }
  | { readonly by: 'deletion'; readonly after: number; readonly newest?: number }
  | ({ readonly by: 'creation'; readonly glob: string } & CreationRange)
  | ({ readonly by: 'creations'; readonly globs: readonly string[] } & CreationRange)
  | { readonly by: 'hash'; readonly hash: Hash; readonly from: string; readonly to: string }
  | { readonly by: 'due' }

export type Walk = Order &
  Extent & {
    /** Called with the storage key of each damaged record that the scan skips. */
    readonly damaged?: DamageListener | undefined
  }

/** Hears all that changes a database from its opening on. */
export interface CommitObserver {
  /** @param position differs for each commit of the database, whichever release has made it */
  committed(steps: readonly StoreStep[], position: string): void
  /** The disk has lost acknowledged writes. */
  lost(): void
}

/** Receives other servers' changes to a shared engine. No local group commit runs meanwhile. */
export interface Follower {
  /** Applies another server's commit. `write` stores it, and calls `shown` when readers begin to see it. */
  follow(steps: readonly StoreStep[], write: (shown: () => void) => Promise<void>): Promise<void>
  /** Reads everything anew, since any record may have changed. */
  reload(): Promise<void>
}

/** The part of an engine that lets several servers, each with a store of its own, act as one node. */
export interface Sharing {
  readonly medium: 'postgres'
  /** The settings of the medium that may lose data. */
  readonly risks: readonly string[]
  /** Says where this server keeps writes that its database has lost. Unlike a loss, that outlasts a restart. */
  readonly unrescued?: string | undefined
  /**
   * Runs a task that may write once. The follower has all earlier commits by then, and no other server's comes between.
   * The task must not wait for {@link catchUp}. If there is no turn to be had, the engine reports trouble and rejects.
   */
  readonly inTurn: <T>(task: () => Promise<T>) => Promise<T>
  /** Resolves once the follower has every commit that was acknowledged before the call. */
  readonly catchUp: () => Promise<void>
  /**
   * Reports whether this server runs replication: at once, and on each change. Each new leader begins a run of the
   * feed.
   */
  readonly lead: (listener: (leads: boolean) => void) => () => void
  attach(follower: Follower): void
}

/** A store's interface to its disk: a key-value {@link Engine} for metadata, plus one indexed record per path. */
export interface StoreEngine extends Engine {
  /** Absent if the engine belongs to one process. */
  readonly sharing?: Sharing
  /** The most characters of stored entries that one atomic write may read into memory. Default: any number. */
  readonly maxLoadedCharacters?: number | undefined
  held(path: string): StoredVersion | undefined
  /** Estimates an entry's length without reading it. Returns 0 if unknown, or below `least` (default: a long entry). */
  lengthOf?(path: string, least?: number): number
  /** Returns the size of a record in bytes without reading it; 0 if there is none. */
  sizeOf?(key: string): number
  /**
   * Lists the keys and stored checksums of the first `limit` records from `from` to `last`, each joined by commas. It
   * is much faster than a scan, but notices no damage. Undefined if there is no record, or a long one.
   */
  checksums?(from: string, last: string, limit: number): { keys: string; sums: string } | undefined
  /** Returns a function that builds the path-hash index, if that is missing. No write may run during the build. */
  indexingByHash?(hash: Hash): ((slice: TimeSlice) => Promise<void>) | undefined
  /**
   * Lists the folders with records that may match a glob, each as `<folder>/*`; possibly others too.
   * @returns undefined if there are more than `limit`
   */
  collections?(glob: string, limit: number): string[] | undefined
  /**
   * Streams the paths of a pattern's visible entries, and possibly others, from a snapshot taken at the time of the
   * call. It skips and reports damaged records like a walk. Absent if a walk is as fast.
   */
  readonly paths?: ((pattern: string) => AsyncIterable<readonly string[]>) | undefined
  /** Streams the stored records that `walk` selects, in chunks. Reads a snapshot taken at the time of the call. */
  walk(walk: Walk): AsyncIterable<readonly StoredVersion[]>
  /**
   * Applies the steps atomically, and calls `shown` when they become visible to readers.
   * @param slice lets a long write yield to the event loop
   */
  write(steps: readonly StoreStep[], shown?: () => void, slice?: TimeSlice): Promise<void>
}

export function isVersionStep(step: StoreStep): step is VersionStep {
  return 'path' in step
}
