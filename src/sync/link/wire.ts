import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { encodeFrame, openFrame } from '../protocol/frame.ts'
import type { Message, Pong } from '../protocol/messages.ts'
import type { Partials } from '../large-entries/partials.ts'
import { PartReceiver } from '../large-entries/receiver.ts'
import { PartSender } from '../large-entries/sender.ts'
import type { PeerClock } from '../clock/peer-clock.ts'
import type { Channel } from '../protocol/transport.ts'
import type { TrafficDirection } from '../peers/traffic.ts'
import { PLAIN_TERMS } from '../protocol/settings.ts'
import { Compression, isWorthDeflating, type Zlib } from './compression.ts'

/** Interval of pings, and of saving replication progress. */
export const PING_INTERVAL_MS = 10_000

/** The minimum delay until the next ping, so that a timer that fires early does not cause two pings. */
const MIN_TICK_DELAY_MS = 100

/** A connection is closed once nothing has arrived from the peer for this long. */
export const SILENCE_LIMIT_MS = 30_000

/** The idle time after which a status request makes this node ping a peer. */
export const QUIET_BEFORE_PING_MS = 2000

/** Worst-case time to close a silent peer connection: the silence timeout plus one interval between checks. */
export const LONGEST_SILENCE_MS = SILENCE_LIMIT_MS + PING_INTERVAL_MS

/** Ping interval of an idle connection that is billed by the byte. Mobile networks drop one after 5 minutes. */
const METERED_PING_MS = 240_000

/** Worst-case time to close a dead connection that is billed by the byte, and therefore rarely pinged. */
export const LONGEST_METERED_SILENCE_MS = METERED_PING_MS + PING_INTERVAL_MS + LONGEST_SILENCE_MS

/** Interval of checkpoint updates on a connection that is billed by the byte, in ticks of 10 s: 12 minutes. */
const METERED_PROGRESS_TICKS = 72

/** A peer counts as busy sending if more than this many bytes arrive from it in one ping interval. */
const BUSY_BYTES = 512

/** The round-trip time from which a connection counts as slow, meaning congested or outside the local network. */
const SLOW_ROUND_TRIP_MS = 10

/** Limit on the pings that are repeated at once because the local clock was set during their round trip. */
export const MAX_CLOCK_RETRIES = 8

export interface WireListener {
  message(message: Message, bytes: number): void
  measured(): void
  /** Called for each frame sent or received, with its size after compression. */
  carried(way: TrafficDirection, bytes: number, message: Message): void
  /**
   * Called every 10 s while the connection is open.
   * @param isQuiet true if the listener should send no checkpoint update this time, to save traffic
   */
  tick(isQuiet: boolean): void
  /** Called once, whichever side closed the channel. */
  closed(error: SkerryError): void
}

export interface WirePeer {
  readonly clock: PeerClock
  /** True if this node opened the channel. */
  readonly dialed: boolean
}

export interface WireHost {
  readonly env: Env
  /** Buffers for large values whose chunks are still arriving. All peer connections of this node share them. */
  readonly partials: Partials
  /** The size, in characters, from which an entry's value is split into parts for sending. */
  readonly partsFrom: number
  readonly zlib?: Zlib | undefined
  /**
   * True to allow minutes between pings on connections that are billed by the byte. A dead connection is then detected
   * late, so tombstones must be kept for at least twice that time.
   */
  readonly mayPingRarely?: boolean
}

/**
 * Sends and receives a link's messages over a channel, with pings and compression. Frames are numbered: a duplicate is
 * dropped, and a gap closes the link, which then resumes from its checkpoints. So the session gets each message once
 * and in order.
 */
export class Wire {
  terms = PLAIN_TERMS
  bytesSent = 0
  bytesReceived = 0
  readonly uploads: PartSender
  readonly #compression: Compression | undefined
  readonly #mayPingRarely: boolean
  /** True if this node has sent a message that needs an acknowledgement, and has received nothing since. */
  #isAwaitingAck = false
  #atLastTick = { framesSent: 0, channelBytes: 0 }
  readonly #env: Env
  readonly #channel: Channel
  readonly #clock: PeerClock
  readonly #dialed: boolean
  readonly #listener: WireListener
  #framesSent = 0
  #framesReceived = 0
  #lastAliveMs: number
  #cancelTick: CancelTimer
  readonly #probeWaiters: (() => void)[] = []
  readonly #clockWaiters: (() => void)[] = []
  #clockRetries = 0
  #ticks = 0
  #lastPingMs: number
  /** True if this node has just sent a ping along with a pong. The next scheduled ping is then skipped. */
  #hasPinged = false
  #closed = false
  /** Time of the oldest unanswered ping, if any. */
  #unansweredSinceMs: number | undefined
  readonly #receiver: PartReceiver
  /** The channel's count of received bytes at the last liveness check. A change shows that the peer is alive. */
  #channelBytes: number | undefined

  constructor(host: WireHost, channel: Channel, peer: WirePeer, listener: WireListener) {
    const { env, partials, partsFrom } = host
    this.#env = env
    this.#compression = host.zlib && new Compression(host.zlib)
    this.#mayPingRarely = host.mayPingRarely === true
    this.uploads = new PartSender(env, partsFrom, (part) => this.send(part))
    this.#receiver = new PartReceiver(partials)
    this.#clock = peer.clock
    this.#dialed = peer.dialed
    this.#channel = channel
    this.#listener = listener
    this.#lastAliveMs = env.monotonicMs()
    this.#lastPingMs = this.#lastAliveMs
    this.#cancelTick = this.#scheduleTick()
    const frame = (bytes: Uint8Array) => this.#receive(bytes)
    const closed = (reason: string, cause?: unknown) =>
      this.#end(skerryErrorFrom(cause, 'LINK_CLOSED', reason))
    channel.listen({ frame, closed })
  }

  get compresses(): boolean {
    const { compress } = this.terms
    return compress === 'if slow'
      ? this.#clock.roundTripMs >= SLOW_ROUND_TRIP_MS
      : compress === 'always'
  }

  get #pingsRarely(): boolean {
    return this.terms.metered && this.#mayPingRarely
  }

  get silentMs(): number {
    this.#checkReceivedBytes()
    return this.#env.monotonicMs() - this.#lastAliveMs
  }

  /** Age of the oldest unanswered ping; 0 if there is none. */
  get unansweredMs(): number {
    this.#checkReceivedBytes()
    return this.#unansweredSinceMs === undefined
      ? 0
      : this.#env.monotonicMs() - this.#unansweredSinceMs
  }

  /** Pings the peer if it has been quiet, so that a status request shows whether it is still reachable. */
  look(): void {
    if (this.terms.metered) return
    if (this.silentMs >= QUIET_BEFORE_PING_MS && this.#unansweredSinceMs === undefined)
      this.#sendPing()
  }

  /** Sends a message; returns its uncompressed size in bytes, including large values that were uploaded ahead of it. */
  send(message: Message): number {
    if (this.#closed) return 0
    const number = this.#framesSent++
    const frame = encodeFrame(number, message, (data) => this.uploads.refer(data))
    const bytes =
      this.compresses && isWorthDeflating(message, frame) && this.#compression?.deflate(frame)
    const sent = bytes ? encodeFrame(number, { kind: 'deflated', bytes }) : frame
    this.bytesSent += sent.length
    this.#isAwaitingAck ||=
      message.kind === 'changes' || message.kind === 'receipts' || message.kind === 'files'
    this.#listener.carried('sent', sent.length, message)
    this.#channel.send(sent)
    return frame.length + this.uploads.takeReferred()
  }

  /** Pings the peer; true if it responds within `timeoutMs`. */
  probe(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.#closed) return resolve(false)
      const cancel = this.#env.setTimer(timeoutMs, () => resolve(false))
      this.#probeWaiters.push(() => {
        cancel()
        resolve(!this.#closed)
      })
      this.#sendPing()
    })
  }

  /** Pings the peer; resolves once its clock is measured or the wire is closed. */
  measureClock(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#closed) return resolve()
      this.#clockWaiters.push(resolve)
      this.#sendPing()
    })
  }

  close(reason: unknown): void {
    if (this.#closed) return
    const error = asSkerryError(reason)
    this.send({ kind: 'bye', code: error.code, message: error.message })
    this.#end(error)
    this.#channel.close(error.code)
  }

  #receive(bytes: Uint8Array): void {
    if (this.#closed) return
    this.#noteAlive()
    this.#channelBytes = this.#channel.receivedBytes
    this.bytesReceived += bytes.length
    try {
      const opened = openFrame(bytes)
      const { frame } = opened
      if (frame < this.#framesReceived) return
      if (frame > this.#framesReceived) throw skerryError('LINK_GAP', this.#framesReceived, frame)
      this.#framesReceived++
      this.#answerProbes()
      const named = (id: string): string => this.#receiver.named(id)
      const outer = opened.message(named)
      const plain = outer.kind === 'deflated' ? this.#inflate(outer.bytes) : bytes
      const message = plain === bytes ? outer : openFrame(plain).message(named)
      this.#listener.carried('received', bytes.length, message)
      this.#deliver(message, plain.length + this.#receiver.takeNamed())
    } catch (error) {
      this.close(error)
    }
  }

  #inflate(bytes: Uint8Array): Uint8Array {
    if (this.#compression !== undefined) return this.#compression.inflate(bytes)
    throw skerryError('LINK_PROTOCOL', 'compression was not agreed')
  }

  #deliver(message: Message, bytes: number): void {
    if (message.kind === 'ping') this.#answerPing()
    else if (message.kind === 'bye') this.#handleBye(message)
    else if (message.kind === 'pong') this.#handlePong(message)
    else if (message.kind === 'part') this.send(this.#receiver.take(message))
    else if (message.kind === 'part-received') this.uploads.received(message)
    else this.#listener.message(message, bytes)
  }

  /** Answers a ping. The dialing node may add its own ping early, so that the peer wakes up once for both. */
  #answerPing(): void {
    this.send(this.#clock.answer())
    if (!this.#dialed || this.#hasPinged) return
    const intervalMs = this.#pingsRarely ? METERED_PING_MS : PING_INTERVAL_MS
    if (this.#env.monotonicMs() - this.#lastPingMs < intervalMs / 2) return
    this.#hasPinged = true
    this.#sendPing()
  }

  #handlePong(pong: Pong): void {
    if (this.#clock.note(pong)) {
      this.#endMeasuring()
      this.#listener.measured()
    } else if (this.#clockWaiters.length > 0 && this.#clockRetries < MAX_CLOCK_RETRIES) {
      // The measurement was unusable. Beyond the limit of retries, the regular pings take over.
      this.#clockRetries++
      this.#sendPing()
    }
  }

  #sendPing(): void {
    const ping = this.#clock.ask()
    if (ping === undefined) return
    this.send(ping)
    this.#lastPingMs = this.#env.monotonicMs()
    this.#unansweredSinceMs ??= this.#lastPingMs
  }

  #endMeasuring(): void {
    this.#clockRetries = 0
    for (const resolve of this.#clockWaiters.splice(0)) resolve()
  }

  #handleBye({ code, message }: Extract<Message, { kind: 'bye' }>): void {
    const { message: prefix } = skerryError('LINK_CLOSED', '')
    const why = message.startsWith(prefix) ? message.slice(prefix.length) : `${code} ${message}`
    this.#end(skerryErrorFrom({ code }, 'LINK_CLOSED', why))
    this.#channel.close('bye')
  }

  /** Counts any received byte as a sign of life, since on a slow link one frame may outlast the timeout. */
  #checkReceivedBytes(): void {
    const { receivedBytes } = this.#channel
    if (receivedBytes !== this.#channelBytes) this.#noteAlive()
    this.#channelBytes = receivedBytes
  }

  #noteAlive(): void {
    this.#lastAliveMs = this.#env.monotonicMs()
    this.#unansweredSinceMs = undefined
    this.#isAwaitingAck = false
  }

  #tick(): void {
    if (this.#overdueMs >= SILENCE_LIMIT_MS)
      return this.close(skerryError('LINK_TIMEOUT', SILENCE_LIMIT_MS))
    this.#cancelTick = this.#scheduleTick()
    if (!this.#hasPinged && (!this.#pingsRarely || this.#isMeteredPingDue)) this.#sendPing()
    this.#hasPinged = false
    this.#listener.tick(this.#pingsRarely && this.#ticks++ % METERED_PROGRESS_TICKS > 0)
    this.#atLastTick = { framesSent: this.#framesSent, channelBytes: this.#channelBytes ?? 0 }
  }

  /** The time for which the peer has been silent, not counting the long gap between pings on a metered network. */
  get #overdueMs(): number {
    if (!this.#pingsRarely) return this.silentMs
    return Math.max(this.unansweredMs, this.silentMs - METERED_PING_MS - PING_INTERVAL_MS)
  }

  get #isMeteredPingDue(): boolean {
    const { framesSent, channelBytes } = this.#atLastTick
    // A peer that is sending a long frame gets no acknowledgement yet. A ping keeps it from closing the link.
    const isInLongFrame =
      framesSent === this.#framesSent && (this.#channelBytes ?? 0) - channelBytes > BUSY_BYTES
    const isTime = this.#env.monotonicMs() - this.#lastPingMs >= METERED_PING_MS
    return isTime || isInLongFrame || this.#isAwaitingAck
  }

  /** Schedules the next ping. The timers of all connections are aligned, so that the node wakes up once for all. */
  #scheduleTick(): CancelTimer {
    const restMs = PING_INTERVAL_MS - (this.#env.monotonicMs() % PING_INTERVAL_MS)
    const delayMs = restMs < MIN_TICK_DELAY_MS ? restMs + PING_INTERVAL_MS : restMs
    return this.#env.setTimer(delayMs, () => this.#tick())
  }

  #answerProbes(): void {
    for (const answer of this.#probeWaiters.splice(0)) answer()
  }

  #end(error: SkerryError): void {
    if (this.#closed) return
    this.#closed = true
    this.#cancelTick()
    this.#answerProbes()
    this.#endMeasuring()
    this.uploads.close(error)
    this.#receiver.close()
    this.#listener.closed(error)
  }
}

/** Wraps an unexpected error as SKERRY_LINK_CLOSED, keeping only its message. */
export function asSkerryError(error: unknown): SkerryError {
  return error instanceof SkerryError ? error : skerryError('LINK_CLOSED', messageOf(error))
}
