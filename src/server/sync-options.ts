import { httpUrl } from '../core/address.ts'
import type { Env } from '../core/env.ts'
import type { Store } from '../store/store.ts'
import type { OwnFacts } from '../sync/fleet/gossip.ts'
import { nodeZlib } from '../sync/link/zlib.ts'
import type { Conflict, SyncOptions } from '../sync/options.ts'
import type { PeerHeaders } from './trust/credentials.ts'
import type { AccessControl } from './access-control.ts'
import { silent } from './log.ts'
import type { LinkLog } from './links/log.ts'
import type { SteadyClock } from './machine/steady.ts'
import type { ResolvedOptions } from './options/resolve.ts'
import { directionsOf } from './options/keys.ts'
import { socketTransport } from './sockets/transport.ts'

interface SyncParts {
  readonly accessControl: AccessControl
  readonly headers: PeerHeaders
  readonly log: LinkLog
  /** Returns the facts about this node, such as version and disk state, that are gossiped to all nodes. */
  readonly about: () => OwnFacts
  readonly audit: NonNullable<SyncOptions['audit']>
  /** The node's clock. It is notified whenever the clock offsets to peers are measured. */
  readonly clock: SteadyClock
  /** Notifies the server's feature modules that a version of an entry has lost to a concurrent write. */
  readonly conflict: (conflict: Conflict) => void
}

/** Derives the options of replication from those of the server. */
export function syncOptions(
  store: Store,
  env: Env,
  options: ResolvedOptions,
  { accessControl, headers, log, about, audit, clock, conflict: notifyFeatures }: SyncParts,
): SyncOptions {
  const { keys, otherLeaders, peers, tombstoneTtlMs, leaderWins, maxClockDriftMs } = options
  const { secrets } = accessControl
  const { leaderHosts: tokenHosts, peerTokenFile } = options
  const { onConflict, logger = silent } = options
  return {
    store,
    env,
    transport: socketTransport(headers, env, accessControl.peerTls),
    keys,
    directions: directionsOf(options.allKeys),
    evict: options.evictAfterMs,
    peers,
    tombstoneTtlMs,
    keepTombstones: options.keepTombstones,
    feedKeepMs: options.feedKeepMs,
    leaderWins,
    maxClockDriftMs,
    zlib: nodeZlib,
    compress: options.compress,
    metered: options.metered,
    first: options.first,
    about,
    audit,
    onClockMeasured: () => clock.measured(),
    onConflict: (conflict) => {
      notifyFeatures(conflict)
      if (onConflict === undefined) return
      // The application's hook runs after the merge, so that it can neither delay nor fail it.
      const { path } = conflict.winner
      Promise.resolve(conflict)
        .then(onConflict)
        .catch((error: unknown) => logger.warn({ err: error, path }, 'the onConflict hook failed'))
    },
    onEvent: (event) => log.tell(event),
    ...leadersOf(options),
    otherLeaders,
    ...(peerTokenFile !== undefined && { tokenHosts }),
    ...(secrets !== undefined && { secrets: () => secrets.current() }),
  }
}

/** Builds the replication options for this node's leaders: their URLs, and the paths to replicate with each. */
function leadersOf({ leader, allKeys }: ResolvedOptions): Partial<SyncOptions> {
  if (leader === undefined) return {}
  const main = httpUrl(leader)
  const linked = allKeys.filter(({ store }) => store === undefined)
  const keysUnder = (url: string | undefined) =>
    linked.filter((key) => key.leader === url).map(({ path }) => path)
  const urls = new Set(linked.flatMap((key) => key.leader ?? []))
  const branches = [...urls]
    .filter((url) => url !== main)
    .map((url) => ({ url, keys: keysUnder(url) }))
  return { leader, leaderKeys: keysUnder(main), branches }
}
