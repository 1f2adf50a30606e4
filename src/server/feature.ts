import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Registry } from '@prometheus-io/client'
import type { Env } from '../core/env.ts'
import type { Audit, Diagnosis, OnlyHere } from '../core/fleet/findings.ts'
import type { BackupReport, MigrationReport } from '../core/fleet/report.ts'
import type { StateOptions } from '../state/options.ts'
import type { State } from '../state/state.ts'
import type { ValueState } from '../state/values.ts'
import type { Changes } from '../store/backup/changes.ts'
import type { PartDamage } from '../store/disk-health.ts'
import type { StoreEngine } from '../store/store-engine.ts'
import type { Store } from '../store/store.ts'
import type { Conflict, SyncOptions } from '../sync/options.ts'
import type { KeyLag } from '../sync/peers/lag.ts'
import type { Sync } from '../sync/sync.ts'
import type { FirstSync } from '../sync/first-sync.ts'
import type { Principal, TokenAuthenticator } from './access/access.ts'
import type { AccessControl } from './access-control.ts'
import type { Devices } from './devices/devices.ts'
import type { RecoveryFiles } from './devices/copies/uploads.ts'
import type { NodeStatus } from './health/health.ts'
import type { TimeBudget } from './http/budget.ts'
import type { Links } from './links/links.ts'
import type { Recovery } from './recovery/recovery.ts'
import type { JoinRoom } from './sockets/room-channel.ts'
import type { SocketOperation } from './sockets/live.ts'
import type { Operation } from './operation.ts'
import type { Table } from './options/option.ts'
import type { AllOptions, ResolvedOptions, ServerConfig, ServerOptions } from './options/resolve.ts'
import type { PeerHeaders } from './trust/credentials.ts'

/** The maximum number of peers that get their own time series in one metric. */
export const MAX_NAMED_PEERS = 100

/** The API of a node for its features (plug-ins). Built-in features add their own members to this interface. */
export interface FeatureNode {
  readonly id: string
  readonly url: string
  readonly state: ValueState
  readonly store: Store
  readonly metrics: Registry
  status(): NodeStatus
}

/**
 * A plug-in, added to a node by `node.use(feature)`. Features start in the order added, and stop in reverse order.
 * @example
 * node.use({ name: 'printer', status: () => ({ paper: printer.paper }), stop: () => printer.close() })
 */
export interface Feature {
  /** Names the feature in the status and the log. */
  readonly name: string
  /** Runs as soon as the feature is added to a node, for instance to register metrics. */
  setup?(node: FeatureNode): void
  /** Adds routes. They need the permission `admin` unless their `config.access` names other permissions. */
  routes?(app: FastifyInstance, node: FeatureNode): void
  /** OpenAPI descriptions of the feature's routes for `/openapi.json`, keyed by HTTP method and URL pattern. */
  readonly operations?: Readonly<Record<string, Operation>>
  /** Returns JSON for the status of the node, which shows it under `name`. */
  status?(): unknown
  /**
   * Says what is wrong with the feature, and which of its data has yet to reach another node. The answer is part of
   * `skerry status` on all nodes, of the dashboard and of the alerts. It is asked often, so it must be quick. If it
   * throws, the node counts as not known.
   * @example
   * diagnose: () => ({
   *   findings: paper ? [] : [{ kind: 'other', urgency: 'now', says: 'The printer has no paper.', advice: 'Fill it.'
   *   }],
   * })
   */
  diagnose?(): Diagnosis
  /** Lists what else would be lost with this node, such as data that never leaves it. Only `skerry retire` asks. */
  audit?(): Promise<readonly OnlyHere[]>
  /** Runs once the server is listening. The server's `listen()` awaits this hook, and rejects if the hook fails. */
  start?(node: FeatureNode): unknown
  /** Runs as the first step of a node's shutdown, while requests are still in flight. The node waits up to 2 s. */
  leave?(): unknown
  /** Runs at shutdown after the last response, before replication and the store close. The node waits up to 2 s. */
  stop?(): unknown
}

/** A feature (plug-in) that ships with Skerry. Only such features have access to the node's internals. */
export interface BuiltInFeature extends Feature {
  /** Required, so that the health check covers every component. A feature that can't fail uses `nothingToReport`. */
  diagnose(): Diagnosis
  /** Refreshes what `diagnose` knows of other nodes. `skerry status` waits for it. */
  inquire?(): Promise<void>
  /** The getters and methods that this feature adds to the node's public object. */
  readonly members?: Partial<FeatureNode>
  /** Gives the feature the node's internals. Runs once before routes are added, so its hooks cover all routes. */
  attach?(parts: NodeParts): void
  /**
   * Ends the application's work at a shutdown, after `leave` and before any `stop`. The node waits for it without a
   * limit, so the feature must have its own.
   */
  finish?(): Promise<void>
  /** Runs at a shutdown once all databases are closed. The node waits for it, so it must keep to the budget. */
  afterClose?(budget: TimeBudget): Promise<void>
  /** Wraps the result of each call of `close`, so that `finish` can skip work that awaits it. */
  awaitShutdown?(shutdown: Promise<void>): Promise<void>
  /** Runs after each HTTP response, with the time since the headers of its request. */
  answered?(request: IncomingMessage, response: ServerResponse, elapsedMs: number): void
  /** Called for each error response to a client. `request` is undefined if the error answers a WebSocket message. */
  refused?(code: string, request?: FastifyRequest): void
  /** Runs for each version that lost to a concurrent write. */
  conflict?(conflict: Conflict): void
  /** Runs for each version in which a device's write has replaced a value unseen, or has lost in a sync. */
  deviceConflict?(conflict: Conflict): void
  /** Returns the feature's top-level fields of the node status. `caller` is undefined for an in-process call. */
  statusFields?(caller?: Principal): Partial<NodeStatus>
  /** Handlers for the WebSocket API operations that this feature adds, by operation name. */
  readonly socketOperations?: Readonly<Record<string, SocketOperation>>
  /** Handles the WebSocket API operation `presence`. */
  readonly joinRoom?: JoinRoom
  /**
   * Audits a node that is not a peer of this one, for `skerry retire`. Resolves to undefined if the feature doesn't
   * know that node.
   */
  auditMember?(id: string): Promise<Audit | undefined>
  readonly recoveryFiles?: RecoveryFiles
  /** Removes the unused files that a deleted user has sent, without the usual wait. */
  collectFilesOf?(user: string): Promise<void>
  /** Lists those of the users who have sent a file, or a part of one, that the node still has. */
  findFileSenders?(users: readonly string[]): Promise<string[]>
  /** Counts the scheduled tasks that this node runs once it is not paused, apart from those for later times. */
  countDueTasks?(): Promise<number>
  migrationReports?(): readonly MigrationReport[]
  backupReport?(): BackupReport
  backup?(): BackupPart[]
  damage?(): readonly PartDamage[]
  readonly diagnoseRegion?: SyncOptions['diagnoseRegion']
  readonly indexes?: StateOptions['indexes']
  readonly protocol?: PeerProtocol
  /** The static files of a web app. A request for one of them takes precedence over the data routes. */
  readonly site?: {
    /** Returns the URL by which to route a request. A request for one of the site's files gets a rewritten URL. */
    targetOf(request: IncomingMessage): string
    /** Returns a hash of the web app's files. Nodes report it to each other, so operators can see who serves what. */
    version(): string
    watch(listener: () => void): void
  }
}

/** The internals of a node that built-in features may use. */
export interface NodeParts {
  readonly node: FeatureNode
  readonly app: FastifyInstance
  readonly links: Links
  readonly recovery: Recovery
  readonly devices: Devices
  readonly features: readonly BuiltInFeature[]
  /** All features of the node, both built-in and added by the application. More may be added until it listens. */
  readonly allFeatures: readonly Feature[]
  /** Measures the replication lag again, and waits a short time for the result. */
  fresh(): Promise<void>
}

/** One database in a backup: its name and its bytes. */
export type BackupPart = [name: string, bytes: AsyncIterable<Uint8Array>]

/** An additional replication protocol, for peers that don't speak Skerry's own protocol. */
export interface PeerProtocol {
  /** A separate database that publishes the status of this protocol's peers to clients, at `STATUS_PATH`. */
  readonly board: State
  /**
   * Adjusts the options of Skerry's own replication, so that both protocols can run. `sync` returns it, once it runs.
   */
  adapt(options: SyncOptions, sync: () => Sync): SyncOptions
  /** Called before each REST read, to start fetching data from peers in the background. The read doesn't wait. */
  beforeRead(pattern: string): void
  /** Pulls the latest changes from this protocol's leaders. Resolves to the addresses that failed or timed out. */
  inquire(): Promise<readonly string[]>
  /** Measures replication lag: counts the changes that this protocol's peers have not received. */
  measureLag(): Promise<unknown>
  /** Returns each peer's replication lag, as of the last call of `measureLag`. */
  lags(): { peer: string; lag: readonly KeyLag[] }[]
  /** Shuts this protocol down. Called after Skerry's own replication links have stopped. */
  close(): Promise<void>
}

/** The parts of a node that are created first, and passed to each built-in feature as it opens. */
export interface NodeContext {
  readonly store: Store
  readonly options: ResolvedOptions
  readonly env: Env
  readonly accessControl: AccessControl
  /** Makes the credentials of requests to other nodes. */
  readonly headers: PeerHeaders
  readonly metrics: Registry
  readonly firstSync: FirstSync
  /** Set if the node has a continuous backup. It must observe each database that a backup has. */
  readonly changes?: Changes | undefined
  /** False for `skerry serve`, where no program adds routes of its own. */
  readonly isEmbedded: boolean
}

/** A built-in feature's options and the function that opens it. `assembly/plugins.ts` lists all plugins. */
export interface Plugin {
  readonly options?: Table
  /** Adjusts a node's options when `skerry serve` starts it. Not called for a node embedded in a program. */
  fromCommand?(options: ServerOptions): ServerOptions
  /** Adjusts the node's other options to suit this feature's options, and throws if they conflict. */
  adjust?(options: AllOptions): AllOptions
  /** Validates the location of the config file of `skerry serve`, before the node is created. */
  checkConfigFile?(file: string, options: ServerConfig): Promise<void>
  /** Throws if the node's folders are placed unsafely. Called before anything is opened. */
  checkPaths?(options: ResolvedOptions): Promise<void>
  /** Throws if the node must not begin with a new, empty store. Called before that is created, unless it is in memory. */
  checkNewStore?(options: ResolvedOptions): Promise<void>
  /** Throws if a data directory must not be opened as a store of its own. Called before anything is written. */
  checkData?(engine: StoreEngine, directory: string, options?: ResolvedOptions): Promise<void>
  /** Creates the token authenticator, before the store opens. Called only if the node is configured to use tokens. */
  authenticate?(options: ResolvedOptions, env: Env): Promise<TokenAuthenticator>
  open?(context: NodeContext): BuiltInFeature | Promise<BuiltInFeature>
  /** Called after a backup is restored, to prepare this feature's databases for the node's first start. */
  restored?(engines: ReadonlyMap<string, StoreEngine>): Promise<void>
}
