import type { Env } from '../core/env.ts'
import type { StoredConflict, Store } from '../store/store.ts'
import type { SyncEvent } from './event.ts'
import type { OwnFacts } from './fleet/gossip.ts'
import type { UnlinkedPeers } from './peers/unlinked.ts'
import type { Directions } from './protocol/sharing.ts'
import type { Zlib } from './link/compression.ts'
import type { CompressMode } from './protocol/terms.ts'
import type { Transport } from './protocol/transport.ts'
import type { Secrets } from './trust/secrets.ts'

export const DEFAULT_REPAIR_INTERVAL_MS = 600_000

export const DEFAULT_COLLECT_INTERVAL_MS = 60_000

/**
 * The least that `tombstoneTtlMs` may be: longer than a link stands that has gone silent, since nothing is doubted
 * that comes when it is heard from again. No delete may be forgotten meanwhile.
 */
export const MIN_TOMBSTONE_TTL_MS = 60_000

/** The default of `tombstoneTtlMs`: 30 days. */
export const DEFAULT_TOMBSTONE_TTL_MS = 2_592_000_000

/** Two versions of a path whose writers can't have known of each other, as far as a node can tell. */
export type Conflict = Pick<StoredConflict, 'winner' | 'loser' | 'members'>

/** How a node keeps in step with others. */
export interface SyncOptions {
  readonly store: Store
  readonly env: Env
  readonly transport: Transport
  /** What to share: paths, globs or `**`. Default: everything. */
  readonly keys?: readonly string[]
  /** Address of the leader, whose clock is the reference. */
  readonly leader?: string
  /** Further addresses of the leader, tried in order when it does not answer. */
  readonly otherLeaders?: readonly string[]
  /** What is shared with the leader. Default: `keys`. */
  readonly leaderKeys?: readonly string[]
  /** Further leaders, each of some of the keys. */
  readonly branches?: readonly { readonly url: string; readonly keys: readonly string[] }[]
  /** Keys that go one way only, between this node and its leaders. Default: all go both ways. */
  readonly directions?: Directions
  /** Addresses of further nodes to link with. */
  readonly peers?: readonly string[]
  /** Secrets that links are sealed with; who has none of them gets no link. Default: links are not sealed. */
  readonly secrets?: Secrets
  /**
   * Hosts that may get the token of this node if its leader moves there, besides those in its addresses; `*.example.com`
   * stands for all below it. Default: this node shows no token.
   */
  readonly tokenHosts?: readonly string[]
  /** How long after a repair the next one checks all keys, give or take half of it. Default 600,000 ms. */
  readonly repairIntervalMs?: number
  /** How long between two looks for tombstones that may go, give or take half of it. Default 60,000 ms. */
  readonly collectIntervalMs?: number
  /**
   * After so long a tombstone goes though a peer has not acknowledged it. Default 2,592,000,000 ms: 30 days; a node
   * takes no less than {@link MIN_TOMBSTONE_TTL_MS}.
   */
  readonly tombstoneTtlMs?: number
  /**
   * Paths and globs where the leader's state wins over what a node brings back that was away for longer than tombstones
   * live. Default: people decide.
   */
  readonly leaderWins?: readonly string[]
  /** From so many characters on the data of an entry travels in parts, beside the stream. Default 131,072. */
  readonly partsFrom?: number
  /** Compresses frames. Default: links are not compressed. */
  readonly zlib?: Zlib
  /** Default `auto`. */
  readonly compress?: CompressMode
  /** True if links with leaders are paid by the byte; on a node without a leader, all links. Default false. */
  readonly metered?: boolean
  /** Paths and globs that go before all others, in this order. Default: none. */
  readonly first?: readonly string[]
  /** Peers that share keys of the store by another protocol. Default: none. */
  readonly unlinkedPeers?: UnlinkedPeers
  /** How far clocks may be apart before that is told. Default 60,000 ms. */
  readonly maxClockDriftMs?: number
  /** Called when one of two versions that were written apart overrules the other, once that is durable. */
  readonly onConflict?: (conflict: Conflict) => void
  /** What the node tells all others of itself besides its links. Default: it tells and learns nothing of that kind. */
  readonly about?: () => OwnFacts
  /** See `ClockOptions`. */
  readonly onClockMeasured?: () => bigint
  /** Called of what whoever runs the node wants to know. */
  readonly onEvent?: (event: SyncEvent) => void
}
