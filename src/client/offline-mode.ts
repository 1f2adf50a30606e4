import type { Count } from '../core/query/options.ts'
import type { Value } from '../core/value.ts'
import type { Hello } from './connection.ts'
import type { SharedWatch } from './shared-watch.ts'
import type { SyncStatus } from './status.ts'
import type { Draft, WriteOptions, Written } from './writes.ts'

/** The interface for a client's offline support: caching reads and queueing writes on the device. */
export interface OfflineMode {
  /**
   * Switches to the offline storage of the user identified by `token`. Each user of a device has a separate storage.
   * @param token the access token; empty for an anonymous client. Pass undefined to keep the last user's storage while
   * the token is unavailable.
   */
  identify(token: string | undefined): void
  /** Starts sending queued writes. It may switch to another user's storage, so await it before subscribing. */
  opened(hello: Hello): Promise<void>
  lost(): void
  /**
   * Reads a path, glob or query from the cache, and applies pending writes. Returns undefined on a cache miss.
   * @param whole for a query, all entries of its glob from an open watch; they replace the older cache
   */
  read(target: string, whole?: Value): Promise<Value | undefined>
  count(target: string, whole?: Value): Promise<Count | undefined>
  /** Caches a value read from the server, and returns that value with this client's pending writes applied. */
  cacheRead(target: string, value: Value): Promise<Value>
  /** Caches the value that a watch has just received. */
  cacheWatch(shared: SharedWatch): void
  /** Fills a new watch with the locally cached value, then subscribes the watch at the node. */
  openWatch(shared: SharedWatch): Promise<void>
  write(drafts: readonly Draft[], options: WriteOptions): Promise<Written[]>
  /** Counts undelivered writes in the storage. The count in the sync state can be stale, as when tabs share it. */
  unsent(): Promise<number>
  /** Retries or discards the refused writes at a path or glob. */
  decide(what: 'retry' | 'dismiss', pattern: string): Promise<void>
  /** Stops offline mode. With `erase`, also removes all data of the signed-in user from this device. */
  close(erase: boolean): Promise<void>
}

/** The options and parts of a client that its offline mode uses. */
export interface OfflineUser {
  /** The base name of the offline storage. The device's first user gets this name; later users get it numbered. */
  readonly name: string
  readonly directory: string
  /** True to also deliver the writes of earlier users of this device. */
  readonly device: boolean
  readonly status: SyncStatus
  /** The open watches, by path, glob or query. */
  readonly watches: ReadonlyMap<string, SharedWatch>
  subscribe(shared: SharedWatch): void
  /** Sends a request to the node and returns the JSON result. `members` is the request's JSON without its braces. */
  ask(members: string): Promise<string>
  reconnect(): void
}
