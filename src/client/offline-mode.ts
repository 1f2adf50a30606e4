import type { Count } from '../core/query/options.ts'
import type { Value } from '../core/value.ts'
import type { Hello } from './connection.ts'
import type { SharedWatch } from './shared-watch.ts'
import type { SyncStatus } from './status.ts'
import type { Draft, WriteOptions, Written } from './writes.ts'

/** The port through which a client caches reads and queues writes on its device. */
export interface OfflineMode {
  /**
   * Switches to the offline storage of the token's user. Each user of a device has a separate storage.
   * @param token empty if the client uses no token; undefined if the token is unavailable, which keeps the last user's
   * storage
   */
  identify(token: string | undefined): void
  /** Starts delivering queued writes on a new connection. Watches wait for it, as the local storage may change. */
  opened(hello: Hello): Promise<void>
  lost(): void
  /**
   * Reads a path, glob or query from the cache, with pending writes applied; undefined if it is not cached.
   * @param whole for a query: all entries of its glob, taken from an open watch and so newer than the cache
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
  /** Counts undelivered writes by reading the storage. A cached count may be stale at startup or with many tabs. */
  unsent(): Promise<number>
  /** Retries or discards the refused writes at a path or glob. */
  decide(what: 'retry' | 'dismiss', pattern: string): Promise<void>
  /** Stops offline mode. With `erase`, also removes all data of the signed-in user from this device. */
  close(erase: boolean): Promise<void>
}

/** The options and parts of a client that its offline mode uses. */
export interface OfflineUser {
  /** The name of the first user's offline storage on this device. Later users get it with a number appended. */
  readonly name: string
  readonly directory: string
  /** True to also deliver the writes of earlier users of this device. */
  readonly device: boolean
  readonly status: SyncStatus
  /** The open watches, by path, glob or query. */
  readonly watches: ReadonlyMap<string, SharedWatch>
  subscribe(shared: SharedWatch): void
  /** Sends a request to the node, and resolves to the result as JSON. `members` is its JSON text without braces. */
  ask(members: string): Promise<string>
  reconnect(): void
}
