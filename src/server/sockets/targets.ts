import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import type { Env } from '../../core/env.ts'
import { EVERYTHING, sharedKeys, STATUS_PATH } from '../../core/path.ts'
import type { Range } from '../../state/reads/range.ts'
import type { State } from '../../state/state.ts'
import type { TokenHolder } from '../../sync/link/link.ts'
import type { PeerRights } from '../../sync/protocol/sharing.ts'
import type { Principal, Verb } from '../access/access.ts'
import type { Links } from '../links/links.ts'
import { SocketChannel } from './channel.ts'
import { ClockSockets } from './clock.ts'
import { Heartbeat } from './heartbeat.ts'
import type { LiveSockets } from './live.ts'
import { Outbox } from './outbox.ts'
import { SocketSubscriber } from './subscriber.ts'

interface TargetParts {
  readonly state: State
  /** The state that serves `STATUS_PATH`. */
  readonly board: State
  readonly env: Env
  readonly links: Links
  readonly live: LiveSockets
}

/** A validated subscription of a caller with the right to read. */
interface SubscriptionRequest {
  readonly pattern: string
  readonly range: Range
  /** The version that the subscriber already has. */
  readonly version: string | undefined
}

/** Serves accepted WebSockets: subscriptions, the clock, live sockets and links. */
export class SocketTargets {
  readonly state: State
  readonly live: LiveSockets
  readonly #board: State
  readonly #links: Links
  readonly #clock: ClockSockets
  readonly #heartbeat: Heartbeat

  constructor({ state, board, env, links, live }: TargetParts) {
    this.state = state
    this.live = live
    this.#board = board
    this.#links = links
    this.#clock = new ClockSockets(env)
    this.#heartbeat = new Heartbeat(env)
  }

  subscribe(socket: WebSocket, stream: Duplex, request: SubscriptionRequest): void {
    const { pattern, version, range } = request
    this.#heartbeat.follow(socket)
    const subscriber = new SocketSubscriber(socket, new Outbox(socket, stream))
    const state = pattern === STATUS_PATH ? this.#board : this.state
    const subscription = state.watch(pattern, subscriber, version, range)
    stream.on('drain', () => subscription.drained())
    socket.once('close', () => subscription.close())
  }

  subscribeToClock(socket: WebSocket): void {
    this.#heartbeat.follow(socket)
    this.#clock.add(socket)
  }

  link(socket: WebSocket, stream: Duplex, principal: Principal): void {
    this.#links.accept(new SocketChannel(socket, stream), holderOf(principal))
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
