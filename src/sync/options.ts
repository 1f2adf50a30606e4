import type { Env } from '../core/env.ts'
import type { OnlyHere } from '../core/fleet/findings.ts'
import type { StoredConflict, Store } from '../store/store.ts'
import type { SyncEvent } from './event.ts'
import type { UnlinkedPeers, UnlinkedReplicas } from './peers/unlinked.ts'
import type { OwnFacts, RegionDiagnosis } from './fleet/gossip.ts'
import type { Directions } from './protocol/sharing.ts'
import type { Zlib } from './link/compression.ts'
import type { CompressMode } from './protocol/settings.ts'
import type { Transport } from './protocol/transport.ts'
import type { Secrets } from './trust/secrets.ts'

export const DEFAULT_REPAIR_INTERVAL_MS = 600_000

/**
 * The lowest allowed `tombstoneTtlMs`. It must exceed the time needed to detect a dead connection, because a peer is
 * checked for missed deletes only when it reconnects.
 */
export const MIN_TOMBSTONE_TTL_MS = 60_000

export { DEFAULT_TOMBSTONE_TTL_MS } from '../store/replication.ts'

/** A detected conflict: two versions of a path that were written concurrently. */
export type Conflict = Pick<StoredConflict, 'winner' | 'loser' | 'members'>

export interface SyncOptions {
  readonly store: Store
  readonly env: Env
  readonly transport: Transport
  /** The paths and globs to replicate; `**` means all data. Default: all data. */
  readonly keys?: readonly string[]
  /** Address of the leader, whose clock is the reference. */
  readonly leader?: string
  /** Further addresses of the leader, tried in order when it does not answer. */
  readonly otherLeaders?: readonly string[]
  /** The paths and globs to replicate with the leader. Default: `keys`. */
  readonly leaderKeys?: readonly string[]
  /** Further leaders, each for a part of the data: its URL, and the paths and globs to replicate with it. */
  readonly branches?: readonly { readonly url: string; readonly keys: readonly string[] }[]
  /** The paths and globs that this node only pushes to its leaders, or only pulls from them. Default: none. */
  readonly directions?: Directions
  /**
   * The age in milliseconds after which entries under pushed patterns are removed from this node, by glob. Default:
   * none.
   */
  readonly evict?: ReadonlyMap<string, number>
  /** Addresses of further nodes to link with. */
  readonly peers?: readonly string[]
  /** The shared secrets that encrypt and authenticate connections between nodes. Default: no encryption. */
  readonly secrets?: Secrets
  /**
   * Additional hosts that may receive this node's token when the leader moves. The configured leader hosts are always
   * allowed. `*.example.com` matches subdomains. Default: this node sends no token.
   */
  readonly tokenHosts?: readonly string[]
  /** Interval between anti-entropy repairs of all replicated data, with ±50% jitter. Default 600,000 ms. */
  readonly repairIntervalMs?: number
  /** Interval of tombstone collection, with ±50% jitter. Default 60,000 ms. */
  readonly collectIntervalMs?: number
  /**
   * The age at which a tombstone is garbage-collected even if peers have not acknowledged it. Default 2,592,000,000 ms
   * (30 days). The minimum is {@link MIN_TOMBSTONE_TTL_MS}.
   */
  readonly tombstoneTtlMs?: number
  /** The number of newest tombstones that are kept until they expire, even if all peers have them. Default 0. */
  readonly keepTombstones?: number
  /** How long a tombstone is kept for consumers of the feed, within `tombstoneTtlMs`. Default 0. */
  readonly feedKeepMs?: number
  /**
   * Paths and globs on which the leader's data overrides a stale peer's. A peer is stale if it missed deletes and their
   * tombstones are already purged. Default: an operator decides whether to keep a stale peer's entries.
   */
  readonly leaderWins?: readonly string[]
  /** Entry data of this many characters or more is sent in chunks, to delay no other change. Default 131,072. */
  readonly partsFrom?: number
  readonly zlib?: Zlib
  readonly compress?: CompressMode
  /** True if the link to the leader is billed by the byte. Without a leader, it applies to all links. Default false. */
  readonly metered?: boolean
  /** Paths and globs to replicate first, highest priority first. Default: none. */
  readonly first?: readonly string[]
  /** Peers that replicate this store over HTTP, by the protocol of the Go library pivot. Default: none. */
  readonly unlinkedPeers?: UnlinkedPeers
  /** The pivot peers that count for commit levels. Default: none. */
  readonly unlinkedReplicas?: UnlinkedReplicas
  /** Clock offset above which drift is reported. Default 60,000 ms. */
  readonly maxClockDriftMs?: number
  /** Called for each conflict between two concurrent versions of an entry, once the outcome is durable. */
  readonly onConflict?: (conflict: Conflict) => void
  /** Called when a merge overrules an offline client's write, unless `onConflict` is called for that. */
  readonly onDeviceConflict?: (conflict: Conflict) => void
  /** Supplies this node's health report for gossip. Default: no reports are sent or received. */
  readonly about?: () => OwnFacts
  /** Lets this node report to its leader for all nodes behind it. Default: it passes their reports on. */
  readonly diagnoseRegion?: RegionDiagnosis | undefined
  /** Lists, for a peer's audit, the data in this node's other components that no other node has. Default: nothing. */
  readonly audit?: () => Promise<readonly OnlyHere[]>
  /** Called after each ping. Must return how far the local clock has jumped since the last call, in nanoseconds. */
  readonly onClockMeasured?: () => bigint
  readonly onEvent?: (event: SyncEvent) => void
}
