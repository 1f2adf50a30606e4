import type { Env } from '../../core/env.ts'
import { EVERYTHING, sharedKeys, STATUS_PATH } from '../../core/path.ts'
import type { State } from '../../state/state.ts'
import type { TokenHolder } from '../../sync/link/link.ts'
import type { PeerRights } from '../../sync/protocol/sharing.ts'
import type { Principal, Verb } from '../access/access.ts'
import type { Links } from '../links/links.ts'
import { SocketChannel } from './channel.ts'
import type { LiveSockets } from './live.ts'
import { ClientSockets } from './socket.ts'
import type { UpgradeTargets } from './upgrade.ts'

interface TargetContext {
  readonly state: State
  /** The state that serves `STATUS_PATH`. */
  readonly board: State
  readonly env: Env
  readonly links: Links
  readonly live: LiveSockets
}

/** Builds the handler for each kind of WebSocket. */
export function targetsOf({ state, board, env, links, live }: TargetContext): UpgradeTargets {
  const clients = new ClientSockets(state, env)
  const watchers = new ClientSockets(board, env)
  return {
    link: (socket, stream, principal) => {
      links.accept(new SocketChannel(socket, stream), holderOf(principal))
    },
    tellTime: (socket) => clients.tellTime(socket),
    assertOpen: (pattern) => state.assertOpen(pattern, 'read'),
    subscribe: (socket, stream, asked) =>
      (asked.pattern === STATUS_PATH ? watchers : clients).subscribe(socket, stream, asked),
    converse: (...given) => live.add(...given),
  }
}

/** The rights and node ids of a token; undefined without one. */
function holderOf(principal: Principal): TokenHolder | undefined {
  if (!principal.authenticated) return undefined
  return { rights: peerRights(principal), nodes: principal.nodes }
}

/** The keys that a peer may read and write; undefined (no limit) with the right `admin` on everything. */
function peerRights(principal: Principal): PeerRights | undefined {
  if (principal.may('admin', EVERYTHING)) return undefined
  const [read, write, remove] = SHARING.map((verb) => principal.paths?.(verb) ?? [])
  return { read: read!, write: sharedKeys(write!, remove!) }
}

const SHARING: readonly Verb[] = ['read', 'write', 'delete']
