import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import type { Env } from '../../core/env.ts'
import type { State } from '../../state/state.ts'
import type { Principal } from '../access/access.ts'
import { ClockSockets } from './clock.ts'
import { Heartbeat } from './heartbeat.ts'
import { Outbox } from './outbox.ts'
import { SocketSubscriber } from './subscriber.ts'
import type { Range } from '../../state/reads/range.ts'

export interface SubscriptionRequest {
  /** A path or glob, checked. */
  readonly pattern: string
  /** The part of a glob's list, checked. */
  readonly range: Range
  /** The version that the subscriber already has. */
  readonly version: string | undefined
  /** The caller, already checked for the right to read the pattern. */
  readonly principal: Principal
}

/** The sockets of clients: subscriptions to paths and globs, and the clock. */
export class ClientSockets {
  readonly #state: State
  readonly #clock: ClockSockets
  readonly #heartbeat: Heartbeat

  constructor(state: State, env: Env) {
    this.#state = state
    this.#clock = new ClockSockets(env)
    this.#heartbeat = new Heartbeat(env)
  }

  /** Subscribes the socket to a path or glob. */
  subscribe(
    socket: WebSocket,
    stream: Duplex,
    { pattern, version, range }: SubscriptionRequest,
  ): void {
    this.#heartbeat.follow(socket)
    const subscriber = new SocketSubscriber(socket, new Outbox(socket, stream))
    const subscription = this.#state.watch(pattern, subscriber, version, range)
    stream.on('drain', () => subscription.drained())
    socket.once('close', () => subscription.close())
  }

  /** Subscribes the socket to the clock. */
  tellTime(socket: WebSocket): void {
    this.#heartbeat.follow(socket)
    this.#clock.add(socket)
  }
}
