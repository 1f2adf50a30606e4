import type { Env } from '../core/env.ts'
import type { Store } from '../store/store.ts'
import type { OwnFacts } from '../sync/fleet/gossip.ts'
import type { SyncOptions } from '../sync/options.ts'
import type { PeerHeaders } from './trust/credentials.ts'
import type { AccessControl } from './access-control.ts'
import { conflictHook } from './links/conflict.ts'
import type { Overruled } from './health/overruled.ts'
import type { LinkLog } from './links/log.ts'
import type { SteadyClock } from './machine/steady.ts'
import type { ResolvedOptions } from './options/resolve.ts'
import { directionsOf } from './options/keys.ts'
import type { PivotSide } from './pivot/side.ts'
import { socketTransport } from './sockets/transport.ts'

interface SyncParts {
  readonly side: PivotSide
  readonly accessControl: AccessControl
  readonly headers: PeerHeaders
  readonly log: LinkLog
  /** What the node tells all others of itself. */
  readonly about: () => OwnFacts
  /** Told of each measurement of the clocks of others. */
  readonly clock: SteadyClock
  readonly overruled: Overruled
}

/** How the store of a server is kept in step by links with other nodes. */
export function syncOptions(
  store: Store,
  env: Env,
  options: ResolvedOptions,
  { side, accessControl, headers, log, about, clock, overruled }: SyncParts,
): SyncOptions {
  const { keys, leader, otherLeaders, peers, tombstoneTtlMs, leaderWins, maxClockDriftMs } = options
  const { secrets } = accessControl
  const { leaderHosts: tokenHosts, peerTokenFile } = options
  const hook = conflictHook(options)
  return {
    store,
    env,
    transport: side.choosing(socketTransport(headers, env, accessControl.peerTls)),
    keys,
    directions: directionsOf(options.allKeys),
    peers,
    tombstoneTtlMs,
    leaderWins,
    maxClockDriftMs,
    unlinkedPeers: side.peers,
    about,
    onClockMeasured: () => clock.measured(),
    onConflict: (conflict) => {
      overruled.note(conflict)
      hook(conflict)
    },
    onEvent: (event) => {
      log.tell(event)
      side.board.changed()
    },
    ...side.links(leader),
    otherLeaders,
    ...(peerTokenFile !== undefined && { tokenHosts }),
    ...(secrets !== undefined && { secrets: () => secrets.current() }),
  }
}
