import type { Route } from '../files/transport.ts'
import type { DeviceSchemas } from './device-schemas.ts'
import type { DeviceEncryption } from './encryption-option.ts'
import type { Identity } from '../identity.ts'
import type { Platform } from '../platform.ts'
import type { SharedWatch } from '../shared-watch.ts'
import type { SyncStatus } from '../status.ts'
import type { OpenEngine } from './storage/engine.ts'
import type { KeptTarget } from './storage/schema.ts'
import type { Requester } from './node-requests.ts'
import type { Migrations } from '../../core/migration.ts'
import type { Translator } from '../../core/merge/migration/translation.ts'

/** The options and parts of a client that its offline mode uses. */
export interface OfflineHost extends Requester {
  readonly platform: Platform
  readonly identity: Identity
  /** The base name of the offline storage. The device's first user gets this name; later users get it numbered. */
  readonly name: string
  readonly directory: string
  readonly appVersion?: string | undefined
  readonly storage: OpenEngine | undefined
  readonly encryption: DeviceEncryption | undefined
  readonly migrations?: Migrations | undefined
  /** Applies `migrations`. Set once its code is loaded, before a storage opens. */
  translator?: Translator | undefined
  readonly model?: DeviceSchemas | undefined
  /** The lists of the option `keep`. */
  readonly keep: readonly KeptTarget[]
  /** True if the client has the addresses of several nodes. */
  readonly roams: boolean
  /** True if the option `token` is set. An app without it may identify its user by a cookie. */
  readonly usesTokens: boolean
  /** True to also deliver the writes of earlier users of this device. */
  readonly device: boolean
  readonly status: SyncStatus
  /** Logs each message once. */
  readonly warn: (message: string) => void
  /** The open watches, by path, glob or query. */
  readonly watches: ReadonlyMap<string, SharedWatch>
  subscribe(shared: SharedWatch): void
  /** Shows the entries of a new user in a watch, and subscribes it again. */
  reopenWatch(shared: SharedWatch): void
  /** Subscribes after a pause. */
  resubscribe(shared: SharedWatch): void
  /** Sends a request that has many answers. Returns a function that ends it. */
  follow(fields: string, listener: (fields: ReadonlyMap<string, string>) => void): () => void
  readonly route: Route
  isConnected(): boolean
  /** Lists the patterns where the connected node can't tell yet whether an entry is missing. */
  unsynced?(): readonly string[] | undefined
  /** True while the client connects anew because its permissions may have changed. */
  isReauthenticating?(): boolean
  /** True if there is no connection, and the first try to get one is over. */
  isUnreachable(): boolean
  /** Sends a read, which waits for a connection and is repeated after a lost one. */
  read(fields: string): Promise<string>
  /** Reconnects to the node, which makes the client correct its clock by the node's. */
  reconnect(): void
  /** Called when another tab has erased the storage in use. */
  erased(): void
}
