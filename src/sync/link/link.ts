import type { CancelTimer } from '../../core/env.ts'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import type { StoredConflict, Store } from '../../store/store.ts'
import { FORMATS } from '../protocol/frame.ts'
import { checkGreeting, greeting } from '../protocol/greeting.ts'
import type { KnownPeer } from '../peers/known.ts'
import type {
  Forget,
  Hello,
  Message,
  ReceiptList,
  Relocation,
  RelocationAnswer,
} from '../protocol/messages.ts'
import type { WithheldEvent } from './reporter.ts'
import { Session } from './session.ts'
import { PeerClock } from '../clock/peer-clock.ts'
import type { Precedence } from '../tombstones/precedence.ts'
import type { SessionLink } from './session-link.ts'
import {
  bothWays,
  type Offer,
  offerOf,
  offerWithin,
  type PeerRights,
  plainKeys,
  Sharing,
} from '../protocol/sharing.ts'
import type { Traffic } from '../peers/traffic.ts'
import { type LinkPreferences, termsOf } from '../protocol/terms.ts'
import type { Channel } from '../protocol/transport.ts'
import { asSkerryError, Wire, type WireHost } from './wire.ts'
import type { WithheldCounts } from '../tombstones/withheld-counts.ts'

const HANDSHAKE_LIMIT_MS = 10_000

/** Multiplier of the repair interval on a metered link: 6 hours instead of 10 minutes by default. */
const METERED_REPAIR_FACTOR = 36

/** Limit on the messages queued behind one that is being handled. */
const MAX_WAITING = 1000

/** The node's services and callbacks for a link. */
export interface LinkHost extends WireHost {
  readonly store: Store
  readonly offer: Offer
  readonly precedence: Precedence
  readonly repairIntervalMs: number
  readonly traffic: Traffic
  /** This node's preferred link settings, towards its leader or another node. */
  preferences(leads: boolean): LinkPreferences
  /** Called when this node has dialed itself. */
  metSelf(link: Link): void
  /** Throws if the peer has another link. Runs synchronously on its hello, so that the peer keeps that link. */
  assertFirst(link: Link): void
  /** Called after the peer's hello. */
  greeted(link: Link): Promise<void>
  /** Admits the peer or throws; resolves to its previous record. */
  admit(link: Link, hello: Hello): Promise<KnownPeer | undefined>
  /** Called after each measurement of the peer's clock, even before admission. */
  measured(link: Link): void
  /** Called when an admitted peer acknowledges more changes. */
  acknowledged(nodeId: string): void
  /** Called when a merge finds concurrent writes to a path. */
  conflict(conflict: StoredConflict): void
  readonly withheldCounts: WithheldCounts
  /** Called when the count of withheld versions changes on either side. */
  withheld(event: WithheldEvent): void
  /** Called when the handshake is complete. */
  opened(link: Link): void
  /** Called with the peer's list of forgotten nodes. */
  forget(link: Link, nodes: Forget['nodes']): void
  /** True if this node accepts node reports. */
  readonly reports: boolean
  /** Called with node reports from an admitted peer. */
  reported(link: Link, reports: readonly string[]): void
  /** Called with a message for the extensions. The peer's later messages wait for the result. */
  extended(link: Link, message: ReceiptList): Promise<void>
  /** Called with a leader's announced move, or a follower's answer. */
  relocated(link: Link, message: Relocation | RelocationAnswer): void
  /** Called when the store begins a new epoch; links of the old one must end. */
  renewed(): void
  /** Called once, when the link has ended. */
  ended(link: Link, error: SkerryError): void
}

/** The rights and node ids in the token of a peer. */
export interface TokenHolder {
  /** The paths that the peer may read and write. Default: all. */
  readonly rights?: PeerRights | undefined
  /** The ids that the peer may have. Default: any. */
  readonly nodes?: readonly string[] | undefined
}

/** The direction of a link and the peer's role. */
export interface LinkOrigin extends TokenHolder {
  /** True if this node opened the link. */
  readonly dialed: boolean
  /** True if the peer is this node's leader. Default false. */
  readonly leads?: boolean
}

/**
 * A connection with one peer. It does the handshake, then passes messages to a {@link Session}, strictly one at a
 * time.
 */
export class Link {
  /** True if this node opened the link. */
  readonly dialed: boolean
  /** The peer's address and port, if known. */
  readonly remoteAddress: string | undefined
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  /** The epoch in this node's hello. */
  readonly epoch: string
  readonly wire: Wire
  readonly #host: LinkHost
  readonly #clock: PeerClock
  readonly #rights: PeerRights | undefined
  #offer: Offer
  readonly #nodes: readonly string[] | undefined
  readonly #queue: { message: Message; bytes: number }[] = []
  readonly #cancelHandshake: CancelTimer
  readonly #isRemote: boolean
  #greeting: Hello | undefined
  #countTraffic: ReturnType<Traffic['counter']> | undefined
  #handling = false
  #peer: Hello | undefined
  #session: Session | undefined
  #closed = false

  constructor(
    host: LinkHost,
    channel: Channel,
    { dialed, leads = false, rights, nodes }: LinkOrigin,
  ) {
    this.#nodes = nodes
    this.#host = host
    this.dialed = dialed
    this.remoteAddress = channel.remoteAddress
    this.#isRemote = channel.isRemote === true
    this.leads = leads
    this.#rights = rights
    this.#offer = host.offer
    const { env, store } = host
    this.epoch = store.epoch
    this.#clock = new PeerClock({ env, leads, time: () => store.time() })
    const peer = { clock: this.#clock, dialed }
    this.wire = new Wire(host, channel, peer, {
      message: (message, bytes) => this.#enqueue(message, bytes),
      measured: () => this.#host.measured(this),
      carried: (way, bytes, message) => this.#countTraffic?.(way, bytes, message),
      tick: (isQuiet) => this.#saveProgress(isQuiet),
      closed: (error) => this.#end(error),
    })
    this.#cancelHandshake = env.setTimer(HANDSHAKE_LIMIT_MS, () =>
      this.close(skerryError('LINK_TIMEOUT', HANDSHAKE_LIMIT_MS)),
    )
    // A restricted peer must send its hello first, and learns only of keys within its rights.
    if (rights === undefined) this.#sendHello()
  }

  /** The peer's hello, once received. */
  get peer(): Hello | undefined {
    return this.#peer
  }

  /** Undefined until the peer is admitted. */
  get session(): Session | undefined {
    return this.#session
  }

  /** True if the peer has limited rights: it shares only some keys and can't speak for other nodes. */
  get restricted(): boolean {
    return this.#rights !== undefined
  }

  /** The peer's clock minus this node's, in nanoseconds; undefined before it was measured. */
  get clockOffsetNs(): bigint | undefined {
    return this.#clock.offsetNs
  }

  /** Saves the replication progress, then closes the link. */
  async stop(): Promise<void> {
    // A failing disk must not block shutdown: the next handshake recovers the progress.
    await this.#session?.saveProgress().catch(() => undefined)
    this.close(skerryError('LINK_CLOSED', 'the node is stopping'))
  }

  /** Ends the link, and sends the reason to the peer. */
  close(error: SkerryError): void {
    this.wire.close(error)
  }

  #enqueue(message: Message, bytes: number): void {
    if (this.#queue.length >= MAX_WAITING) throw skerryError('LINK_PROTOCOL', 'it does not wait')
    this.#queue.push({ message, bytes })
    if (this.#handling) return
    this.#handleQueue().catch((error: unknown) => this.close(asSkerryError(error)))
  }

  async #handleQueue(): Promise<void> {
    this.#handling = true
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        if (this.#closed) return
        const pending = this.#handle(next.message, next.bytes)
        if (pending !== undefined) await pending
      }
    } finally {
      this.#handling = false
    }
  }

  #handle(message: Message, bytes: number): Promise<void> | void {
    // A restricted peer must not act for the whole fleet.
    if (this.#rights !== undefined && FORMATS[message.kind].rights === 'all') return
    if (this.#session !== undefined) {
      if (message.kind === 'reports') return this.#host.reported(this, message.reports)
      if (message.kind === 'receipts') return this.#host.extended(this, message)
      if (message.kind === 'relocation' || message.kind === 'relocation-answer') {
        return this.#host.relocated(this, message)
      }
      return this.#session.handle(message, bytes)
    }
    if (message.kind === 'hello') return this.#handleHello(message)
    throw skerryError('LINK_PROTOCOL', `'${message.kind}' came before hello`)
  }

  async #handleHello(hello: Hello): Promise<void> {
    const { store } = this.#host
    if (hello.nodeId === store.nodeId && hello.run === store.run) this.#host.metSelf(this)
    checkGreeting(hello, store.nodeId)
    if (this.#nodes?.includes(hello.nodeId) === false) {
      throw skerryError('NODE_ID_FOREIGN', hello.nodeId)
    }
    this.#peer = hello
    this.#host.assertFirst(this)
    if (this.#rights !== undefined) {
      this.#offer = offerWithin(this.#offer, offerOf(hello), this.#rights)
      this.#sendHello()
    }
    const own = this.#greeting!
    this.wire.terms = this.dialed ? termsOf(own, hello) : termsOf(hello, own)
    await this.#host.greeted(this)
    // Stamps that are too far ahead can be detected only once the peer's clock is measured.
    await this.wire.measureClock()
    if (this.#closed) return
    const known = await this.#host.admit(this, hello)
    // Restamp writes made with a clock far ahead, before they are sent.
    await store.restamp()
    if (store.epoch !== this.epoch) this.#host.renewed()
    if (this.#closed) return
    const link = this.#sessionLink(hello.nodeId, known?.forgotten === true)
    const sharing = this.sharing(hello)
    this.#countTraffic = this.#host.traffic.counter(hello.nodeId, [
      ...this.wire.terms.first,
      ...sharing.keys,
    ])
    this.#countTraffic('sent', this.wire.bytesSent)
    this.#countTraffic('received', this.wire.bytesReceived)
    this.#session = new Session(link, hello, sharing)
  }

  #sendHello(): void {
    const { store, reports } = this.#host
    const bounded = this.#rights !== undefined
    this.#greeting = greeting(store, {
      offer: this.#offer,
      bounded,
      reports,
      follows: this.leads,
      preferences: this.#host.preferences(this.leads),
      isRemote: this.#isRemote,
    })
    this.wire.send(this.#greeting)
  }

  /** Computes the shared keys from the peer's hello. */
  sharing(hello: Hello): Sharing {
    const known = hello.offer === undefined ? bothWays(plainKeys(this.#offer)) : this.#offer
    return new Sharing(known, offerOf(hello), this.#offer.sends)
  }

  #sessionLink(nodeId: string, forgotten: boolean): SessionLink {
    const { store, env, repairIntervalMs, partsFrom } = this.#host
    return {
      store,
      partsFrom,
      forgotten,
      env,
      repairIntervalMs: repairIntervalMs * (this.wire.terms.metered ? METERED_REPAIR_FACTOR : 1),
      first: this.wire.terms.first,
      dialed: this.dialed,
      leads: this.leads,
      precedence: this.#host.precedence,
      send: (message) => this.wire.send(message),
      upload: (entries) => this.wire.upload(entries),
      failed: (error) => this.close(asSkerryError(error)),
      renewed: () => this.#host.renewed(),
      opened: () => {
        this.#cancelHandshake()
        this.#host.opened(this)
      },
      acknowledged: () => this.#host.acknowledged(nodeId),
      conflict: (conflict) => this.#host.conflict(conflict),
      withheldCounts: this.#host.withheldCounts,
      withheld: (event) => this.#host.withheld(event),
      forget: (nodes) => this.#host.forget(this, nodes),
    }
  }

  #saveProgress(isQuiet = false): void {
    this.#session?.saveProgress(isQuiet).catch((error: unknown) => this.close(asSkerryError(error)))
  }

  #end(error: SkerryError): void {
    this.#closed = true
    this.#cancelHandshake()
    // If the save fails, the next handshake recovers the progress.
    this.#saveProgress()
    this.#session?.close(error.message)
    this.#host.ended(this, error)
  }
}
