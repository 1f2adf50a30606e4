import { type CancelTimer, nsToMs } from '../../core/env.ts'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import { PeerClock } from '../clock/peer-clock.ts'
import type { KnownPeer } from '../peers/known.ts'
import type { Traffic } from '../peers/traffic.ts'
import { FORMATS } from '../protocol/frame.ts'
import { checkGreeting, greeting, isOutdated } from '../protocol/greeting.ts'
import { type Hello, isNodeMessage, type Message, type NodeMessage } from '../protocol/messages.ts'
import type { Refill } from '../protocol/peering.ts'
import {
  type Offer,
  offerOf,
  offerWithin,
  type PeerPermissions,
  Sharing,
} from '../protocol/sharing.ts'
import { type LinkPreferences, termsOf } from '../protocol/settings.ts'
import type { Channel } from '../protocol/transport.ts'
import { Session, type SessionHost } from './session.ts'
import { Wire, type WireHost } from './wire.ts'

const HANDSHAKE_LIMIT_MS = 10_000

/** Limit on a peer's messages that wait while an earlier one is being handled. Beyond it, the connection is closed. */
const MAX_WAITING = 1000

/** The services and callbacks that a node provides to its replication connections (links). */
export interface LinkHost extends WireHost, SessionHost {
  readonly traffic: Traffic
  /** True if this node accepts the gossiped health reports of nodes. */
  readonly reports: boolean
  /** Returns this node's preferred settings for a connection. `leads` is true if the peer is this node's leader. */
  preferences(leads: boolean, isRemote: boolean): LinkPreferences
  /** Called when this node has dialed itself. */
  metSelf(link: Link): void
  /** Called before the link is refused because the peer's release is too old. */
  metOutdated(link: Link, hello: Hello): void
  /**
   * Throws if this node is already connected to the same peer at another address. Must run as soon as the peer's
   * handshake arrives, before the peer drops the existing connection in favour of this one.
   */
  assertFirst(link: Link): void
  greeted(link: Link): Promise<void>
  /** Called after each measurement of the peer's clock, even during the handshake. */
  measured(link: Link): void
  /** Accepts a peer's handshake, or throws. Resolves to the peer's saved record from an earlier link, if any. */
  admit(link: Link, hello: Hello): Promise<KnownPeer | undefined>
  opened(link: Link): void
  /** Handles a peer's message that is not about replicated data. The peer's later messages wait for the result. */
  receive(link: Link, message: NodeMessage): Promise<void> | void
  ended(link: Link, error: SkerryError): void
}

/** The restrictions in a peer's access token: the paths that it may access, and the node ids that it may use. */
export interface TokenHolder {
  /** The paths that the peer may read and write. Default: all. */
  readonly rights?: PeerPermissions | undefined
  /** The ids that the peer may have. Default: any. */
  readonly nodes?: readonly string[] | undefined
  /** The place whose users the peer may get. Default: none. */
  readonly place?: string | undefined
}

/** Describes a new connection: which side opened it, and what this node offers to replicate over it. */
export interface LinkOrigin extends TokenHolder {
  /** True if this node opened the link. */
  readonly dialed: boolean
  /** True if the peer is this node's leader. Default false. */
  readonly leads?: boolean
  readonly offer: Offer
  readonly refill?: Refill | undefined
}

/** A connection with one peer. Does the handshake, then passes messages to a {@link Session}, one at a time. */
export class Link {
  /** True if this node opened the link. */
  readonly dialed: boolean
  readonly remoteAddress: string | undefined
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  /** The epoch (identity) of this node's change feed when the link began. */
  readonly epoch: string
  readonly wire: Wire
  peer: Hello | undefined
  /** The replication state of this connection; undefined until the peer's handshake is accepted. */
  session: Session | undefined
  readonly #host: LinkHost
  readonly #clock: PeerClock
  readonly #token: TokenHolder
  readonly #refill: Refill | undefined
  #offer: Offer
  readonly #queue: { message: Message; bytes: number }[] = []
  readonly #cancelHandshake: CancelTimer
  readonly #isRemote: boolean
  #ownHello: Hello | undefined
  #countTraffic: ReturnType<Traffic['counter']> | undefined
  #handling = false
  #closed = false

  constructor(host: LinkHost, channel: Channel, origin: LinkOrigin) {
    const { dialed, leads = false, offer, rights } = origin
    this.#host = host
    this.dialed = dialed
    this.remoteAddress = channel.remoteAddress
    this.#isRemote = channel.isRemote === true
    this.leads = leads
    this.#token = origin
    this.#offer = offer
    this.#refill = origin.refill
    const { env, store } = host
    this.epoch = store.epoch
    this.#clock = new PeerClock({ env, leads, time: () => store.time() })
    const peer = { clock: this.#clock, dialed }
    this.wire = new Wire(host, channel, peer, {
      message: (message, bytes) => this.#enqueue(message, bytes),
      measured: () => this.#host.measured(this),
      carried: (way, bytes, message) => this.#countTraffic?.(way, bytes, message),
      tick: (isQuiet) => void this.session?.saveProgress(isQuiet).catch(this.close),
      closed: (error) => this.#end(error),
    })
    this.#cancelHandshake = env.setTimer(HANDSHAKE_LIMIT_MS, () =>
      this.close(skerryError('LINK_TIMEOUT', HANDSHAKE_LIMIT_MS)),
    )
    // A restricted peer must send its hello first, and learns only of patterns within its permissions.
    if (rights === undefined) this.#sendHello()
  }

  /** True once the handshake is complete and changes flow. */
  get open(): boolean {
    return this.session?.open === true
  }

  /** True if the peer's token restricts it: the peer replicates only some paths, and can't speak for other nodes. */
  get restricted(): boolean {
    return this.#token.rights !== undefined
  }

  /** The place whose users the peer may get. It is `**` for a peer with the cluster secret, which may be anywhere. */
  get place(): string | undefined {
    return this.#token.place
  }

  /** False if the peer's token forbids it to read the path. */
  mayRead(path: string): boolean {
    return this.#token.rights?.read.some((glob) => matches(glob, path)) ?? true
  }

  /** The peer's clock minus this node's, in nanoseconds; undefined before it was measured. */
  get clockOffsetNs(): bigint | undefined {
    return this.#clock.offsetNs
  }

  get clockOffsetMs(): number | undefined {
    const offsetNs = this.clockOffsetNs
    return offsetNs === undefined ? undefined : nsToMs(offsetNs)
  }

  /** Saves the replication progress, then closes the link. */
  async stop(): Promise<void> {
    // A failing disk must not block shutdown: the next handshake recovers the progress.
    await this.session?.saveProgress().catch(() => undefined)
    this.close(skerryError('LINK_CLOSED', 'the node is stopping'))
  }

  readonly close = (reason: unknown): void => this.wire.close(reason)

  #enqueue(message: Message, bytes: number): void {
    // Let these overtake, since a message in the queue may wait for the merge that needs them.
    if (message.kind === 'tail' || message.kind === 'tail-wanted')
      return void this.#handle(message, bytes)
    if (this.#queue.length >= MAX_WAITING) throw skerryError('LINK_PROTOCOL', 'it does not wait')
    this.#queue.push({ message, bytes })
    if (this.#handling) return
    this.#handleQueue().catch(this.close)
  }

  async #handleQueue(): Promise<void> {
    this.#handling = true
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        const { message, bytes } = next
        if (this.#closed) return
        const pending = this.#handle(message, bytes)
        if (pending !== undefined) await pending
      }
    } finally {
      this.#handling = false
    }
  }

  #handle(message: Message, bytes: number): Promise<void> | void {
    // A restricted peer must not act for the whole fleet.
    if (this.restricted && FORMATS[message.kind].rights === 'all') return
    if (this.session !== undefined) {
      if (isNodeMessage(message)) return this.#host.receive(this, message)
      return this.session.handle(message, bytes)
    }
    if (message.kind === 'hello') return this.#handleHello(message)
    throw skerryError('LINK_PROTOCOL', `'${message.kind}' came before hello`)
  }

  async #handleHello(hello: Hello): Promise<void> {
    const { store } = this.#host
    if (hello.nodeId === store.nodeId && hello.run === store.run) this.#host.metSelf(this)
    checkGreeting(hello, store.nodeId)
    const { nodes, rights } = this.#token
    if (nodes?.includes(hello.nodeId) === false) {
      throw skerryError('NODE_ID_FOREIGN', hello.nodeId)
    }
    if (isOutdated(hello)) {
      this.#host.metOutdated(this, hello)
      throw skerryError('PEER_OUTDATED', hello.nodeId, store.nodeId)
    }
    this.peer = hello
    this.#host.assertFirst(this)
    if (rights !== undefined) {
      this.#offer = offerWithin(this.#offer, offerOf(hello), rights)
      this.#sendHello()
    }
    const own = this.#ownHello!
    this.wire.terms = this.dialed ? termsOf(own, hello) : termsOf(hello, own)
    await this.#host.greeted(this)
    // Timestamps that are too far ahead can be detected only once the peer's clock is measured.
    await this.wire.measureClock()
    if (this.#closed) return
    const known = await this.#host.admit(this, hello)
    // Restamp writes made with a clock far ahead, before they are sent.
    await store.restamp()
    if (store.epoch !== this.epoch) this.#host.renewed()
    if (this.#closed) return
    const sharing = this.sharing(hello)
    const keys = [...this.wire.terms.first, ...sharing.keys]
    this.#countTraffic = this.#host.traffic.counter(hello.nodeId, keys)
    this.#countTraffic('sent', this.wire.bytesSent)
    this.#countTraffic('received', this.wire.bytesReceived)
    this.session = new Session(this.#host, this.wire, {
      ...{ peer: hello, sharing, dialed: this.dialed, leads: this.leads },
      refill: this.#refill,
      forgotten: known?.forgotten === true,
      opened: () => {
        this.#cancelHandshake()
        this.#host.opened(this)
      },
    })
  }

  #sendHello(): void {
    const { store, reports } = this.#host
    const fields = { offer: this.#offer, bounded: this.restricted, reports }
    this.#ownHello = greeting(store, fields, this.#host.preferences(this.leads, this.#isRemote))
    this.wire.send(this.#ownHello)
  }

  sharing(hello: Hello): Sharing {
    return new Sharing(this.#offer, offerOf(hello))
  }

  #end(error: SkerryError): void {
    this.#closed = true
    this.#cancelHandshake()
    // If the save fails, the next handshake recovers the progress.
    this.session?.saveProgress().catch(this.close)
    this.session?.close(error.message)
    this.#host.ended(this, error)
  }
}
