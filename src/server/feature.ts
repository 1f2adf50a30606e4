import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Registry } from 'prom-client'
import type { Env } from '../core/env.ts'
import type { SecondaryIndexes } from '../state/indexes.ts'
import type { State } from '../state/state.ts'
import type { ValueState } from '../state/values.ts'
import type { PartDamage } from '../store/disk-health.ts'
import type { StoreEngine } from '../store/store-engine.ts'
import type { Store } from '../store/store.ts'
import type { Conflict, SyncOptions } from '../sync/options.ts'
import type { KeyLag } from '../sync/peers/lag.ts'
import type { PeerStatus } from '../sync/status.ts'
import type { Principal } from './access/access.ts'
import type { TokenAuthenticator } from './access/access.ts'
import type { AccessControl } from './access-control.ts'
import type { NodeStatus } from './health/health.ts'
import type { Links } from './links/links.ts'
import type { SocketOperation } from './sockets/live.ts'
import type { Streams } from './streams.ts'
import type { Operation } from './operation.ts'
import type { Table } from './options/option.ts'
import type { AllOptions, ResolvedOptions, ServerConfig, ServerOptions } from './options/resolve.ts'
import type { PeerHeaders } from './trust/credentials.ts'

/** The most peers that one metric names. */
export const MAX_NAMED_PEERS = 100

/** A node as its features see it. Built-in features add their members to this interface. */
export interface FeatureNode {
  readonly id: string
  readonly url: string
  readonly state: ValueState
  readonly store: Store
  readonly metrics: Registry
  status(): NodeStatus
}

/**
 * A part that plugs into a node by `node.use(feature)`. Features start in the order of their use, and stop in reverse.
 * @example
 * node.use({ name: 'printer', status: () => ({ paper: printer.paper }), stop: () => printer.close() })
 */
export interface Feature {
  /** Names the feature in the status and the log. */
  readonly name: string
  /** Runs at once, for instance to add metrics. */
  setup?(node: FeatureNode): void
  /** Adds routes. They need the right `admin` unless their `config.access` names other rights. */
  routes?(app: FastifyInstance, node: FeatureNode): void
  /** Describes those routes for `/openapi.json`, by method and pattern. */
  readonly operations?: Readonly<Record<string, Operation>>
  /** Returns JSON for the status of the node, which shows it under `name`. */
  status?(): unknown
  /** Runs once the node listens. `listen()` waits for it, and fails with it. */
  start?(node: FeatureNode): unknown
  /** Runs first in a stop, while requests are still in flight. The node waits up to 2 s. */
  leave?(): unknown
  /** Runs after the last answer, while links and store are still open. The node waits up to 2 s. */
  stop?(): unknown
}

/** A feature of this package. It may also keep files beside the store, or speak to peers. */
export interface BuiltInFeature extends Feature {
  /** Getters and methods that the node gains. */
  readonly members?: Partial<FeatureNode>
  /** Runs once, before any route exists: takes the inner parts of the node, and adds hooks for all routes. */
  attach?(parts: NodeParts): void
  /** Runs after each HTTP response, with the time since the headers of its request. */
  answered?(request: IncomingMessage, response: ServerResponse, elapsedMs: number): void
  /** Runs for each error answer; `request` is missing for a message on a socket. */
  refused?(code: string, request?: FastifyRequest): void
  /** Runs for each version that lost to a concurrent write. */
  conflict?(conflict: Conflict): void
  /** Returns fields for the top level of the status; `caller` is missing inside the process. */
  statusFields?(caller?: Principal): Partial<NodeStatus>
  /** Handles operations of the live socket that the core leaves to features. */
  readonly socketOperations?: Readonly<Record<string, SocketOperation>>
  backup?(): BackupPart[]
  damage?(): readonly PartDamage[]
  readonly indexes?: SecondaryIndexes
  readonly protocol?: PeerProtocol
  /** Files that are served in front of the data. */
  readonly site?: {
    /** Returns the target under which a request is routed. */
    targetOf(request: IncomingMessage): string
    /** Returns the version of the files for the fleet report; `watch` signals a change. */
    version(): string
    watch(listener: () => void): void
  }
}

/** The inner parts of a node, for built-in features. */
export interface NodeParts {
  readonly node: FeatureNode
  readonly app: FastifyInstance
  readonly links: Links
  readonly features: readonly BuiltInFeature[]
  /** The built-in features and those of the program; the list grows until the node listens. */
  readonly allFeatures: readonly Feature[]
  /** Waits briefly for up-to-date figures of replication lag. */
  fresh(): Promise<void>
}

/** One database in a backup: its name and its bytes. */
export type BackupPart = [name: string, bytes: AsyncIterable<Uint8Array>]

/** A second protocol that keeps the store in step, for peers without native links. */
export interface PeerProtocol {
  /** Serves the status of the peers at `STATUS_PATH`. */
  readonly board: State
  /** Adjusts the options of Skerry's own links for this protocol. `linked` lists the peers of those links. */
  adapt(options: SyncOptions, linked: () => readonly PeerStatus[]): SyncOptions
  /** Called before each REST read. The read does not wait. */
  beforeRead(pattern: string): void
  /** Counts the changes that its peers lack. */
  measureLag(): Promise<unknown>
  /** Returns each peer's replication lag, as last counted. */
  lags(): { peer: string; lag: readonly KeyLag[] }[]
  /** Runs after the native links have stopped. */
  close(): Promise<void>
}

/** The parts of a node that exist before its features. */
export interface NodeContext {
  readonly store: Store
  readonly options: ResolvedOptions
  readonly env: Env
  readonly accessControl: AccessControl
  /** Makes the credentials of requests to other nodes. */
  readonly headers: PeerHeaders
  readonly streams: Streams
}

/** The entry of a built-in feature: its options, and the way to open it. `assembly/plugins.ts` lists all. */
export interface Plugin {
  readonly options?: Table
  /** Adjusts the options only if the node is started by `skerry serve`, and not embedded in a program. */
  fromCommand?(options: ServerOptions): ServerOptions
  /** Adjusts the node's other options to suit this feature's options, and throws if they conflict. */
  adjust?(options: AllOptions): AllOptions
  /** Validates the location of the config file of `skerry serve`, before the node is created. */
  checkConfigFile?(file: string, options: ServerConfig): Promise<void>
  /** Opens the check of tokens, before the store; called if `adjust` has set `authenticates`. */
  authenticate?(options: ResolvedOptions, env: Env): Promise<TokenAuthenticator>
  open?(context: NodeContext): BuiltInFeature | Promise<BuiltInFeature>
  /** Prepares the feature's parts of a restored backup for their first start. */
  restored?(engines: ReadonlyMap<string, StoreEngine>): Promise<void>
}
