import type { Entry } from '../../core/entry.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { encodeFrame, openFrame } from '../protocol/frame.ts'
import type { Message, Pong } from '../protocol/messages.ts'
import type { Partials } from '../parts/partials.ts'
import { PartReceiver } from '../parts/receiver.ts'
import { PartSender } from '../parts/sender.ts'
import type { PeerClock } from '../clock/peer-clock.ts'
import type { Channel } from '../protocol/transport.ts'
import type { Way } from '../peers/traffic.ts'
import { PLAIN_TERMS } from '../protocol/terms.ts'
import { Compression, isWorthDeflating, type Zlib } from './compression.ts'

/** How often a link pings, and saves what it learnt meanwhile. */
export const PING_INTERVAL_MS = 10_000

/** A link opened so shortly before the next ping of all has its first with the one after. */
const NEXT_PING_MS = 100

/** A peer silent for so long is taken for gone. */
export const SILENCE_LIMIT_MS = 30_000

/** While somebody looks, a peer that has been silent for so long is asked for a sign of life. */
export const LOOKED_AT_MS = 2000

/** The longest that a link stands which has gone silent: that is looked at with each ping. */
export const LONGEST_SILENCE_MS = SILENCE_LIMIT_MS + PING_INTERVAL_MS

/** How often a metered link pings at rest. Many mobile networks forget a connection after five minutes. */
export const METERED_PING_MS = 240_000

/** The longest that a silent metered link stands. */
export const LONGEST_METERED_SILENCE_MS = METERED_PING_MS + PING_INTERVAL_MS + LONGEST_SILENCE_MS

/** A metered link tells progress through changes that it does not carry once in so many intervals: 12 minutes. */
const METERED_PROGRESS_TICKS = 72

/** More bytes than this in one interval are more than pings and acknowledgements. */
const BUSY_BYTES = 512

/** A link whose pings take so long leaves the local network, or is full. */
const SLOW_ROUND_TRIP_MS = 10

/** How often a link that waits for the peer's clock asks again at once, where an answer said nothing. */
export const MAX_ASKED_AGAIN = 8

/** What a wire tells its link. */
export interface WireListener {
  message(message: Message, bytes: number): void
  /** The peer's clock was measured. */
  measured(): void
  /** A frame of so many bytes has crossed the channel. */
  carried(way: Way, bytes: number, message: Message): void
  /** Called at each ping interval. @param isQuiet a metered link tells no progress this time */
  tick(isQuiet: boolean): void
  /** Called once, whichever side ended it. */
  closed(error: SkerryError): void
}

/** The other side, as the wire needs to know it. */
export interface WirePeer {
  readonly clock: PeerClock
  /** True if this node opened the channel. */
  readonly dialed: boolean
}

/** The part of a node that a wire needs. */
export interface WireHost {
  readonly env: Env
  /** Parts of large texts that have arrived, by whichever link. */
  readonly partials: Partials
  /** From so many characters on data travels in parts. */
  readonly partsFrom: number
  readonly zlib?: Zlib | undefined
  /** True if tombstones outlive {@link LONGEST_METERED_SILENCE_MS}. Otherwise a metered link pings as others do. */
  readonly mayPingRarely?: boolean
}

/**
 * Messages over a channel. Frames are numbered: one that comes twice is dropped, and one that is missing
 * ends the link, which then starts over from its checkpoints. So whatever a channel loses,
 * repeats or reorders, the session above sees each message once, in order.
 */
export class Wire {
  terms = PLAIN_TERMS
  readonly #compression: Compression | undefined
  readonly #mayPingRarely: boolean
  /** True from the sending of changes or receipts until the peer is heard. */
  #awaitsAck = false
  /** The counts at the end of the last interval. */
  #before = { framesSent: 0, heardBytes: 0 }
  readonly #env: Env
  readonly #channel: Channel
  readonly #clock: PeerClock
  readonly #dialed: boolean
  readonly #listener: WireListener
  #framesSent = 0
  #framesReceived = 0
  #bytesSent = 0
  #bytesReceived = 0
  #lastHeardMs: number
  #cancelPing: CancelTimer
  #probes: (() => void)[] = []
  #measuring: (() => void)[] = []
  #askedAgain = 0
  #ticks = 0
  #lastAskedMs: number
  /** True if the ping of this interval went with an answer to that of the peer. */
  #hasPinged = false
  #closed = false
  /** The time of the first question since the peer was heard last; undefined: none was asked. */
  #askedMs: number | undefined
  readonly #sender: PartSender
  readonly #receiver: PartReceiver
  /** Bytes that the channel had received at the last check. */
  #heardBytes: number | undefined

  constructor(host: WireHost, channel: Channel, peer: WirePeer, listener: WireListener) {
    const { env, partials, partsFrom } = host
    this.#env = env
    this.#compression = host.zlib && new Compression(host.zlib)
    this.#mayPingRarely = host.mayPingRarely === true
    this.#sender = new PartSender(env, partsFrom, (part) => this.send(part))
    this.#receiver = new PartReceiver(partials)
    this.#clock = peer.clock
    this.#dialed = peer.dialed
    this.#channel = channel
    this.#listener = listener
    this.#lastHeardMs = env.monotonicMs()
    this.#lastAskedMs = this.#lastHeardMs
    this.#cancelPing = this.#pingLater()
    channel.listen({
      frame: (bytes) => this.#receive(bytes),
      closed: (reason) => this.#end(skerryError('LINK_CLOSED', reason)),
    })
  }

  get bytesSent(): number {
    return this.#bytesSent
  }

  get bytesReceived(): number {
    return this.#bytesReceived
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
    this.#hearBytes()
    return this.#env.monotonicMs() - this.#lastHeardMs
  }

  /** For how long the peer has left a question unanswered; 0 if it has not. */
  get unansweredMs(): number {
    this.#hearBytes()
    return this.#askedMs === undefined ? 0 : this.#env.monotonicMs() - this.#askedMs
  }

  /** Asks a peer for a sign of life that has given none for a moment: somebody wants to know now. */
  look(): void {
    if (this.terms.metered) return
    if (this.silentMs >= LOOKED_AT_MS && this.#askedMs === undefined) this.#sendPing()
  }

  /** Sends a message; returns the size in bytes of its uncompressed frame, and of what went ahead of it. */
  send(message: Message): number {
    if (this.#closed) return 0
    const number = this.#framesSent++
    const frame = encodeFrame(number, message, (data) => this.#sender.refer(data))
    const bytes =
      this.compresses && isWorthDeflating(message, frame) && this.#compression?.deflate(frame)
    const sent = bytes ? encodeFrame(number, { kind: 'deflated', bytes }) : frame
    this.#bytesSent += sent.length
    this.#awaitsAck ||= message.kind === 'changes' || message.kind === 'receipts'
    this.#listener.carried('sent', sent.length, message)
    this.#channel.send(sent)
    return frame.length + this.#sender.takeReferred()
  }

  /** Sends the large data of entries ahead of the frame that is to have them; see `PartSender.bring`. */
  bring(entries: readonly Entry[]): Promise<() => void> | undefined {
    return this.#sender.bring(entries)
  }

  /** Resolves to true when the peer is heard, to false if it stays silent for `timeoutMs`. */
  probe(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.#closed) return resolve(false)
      const cancel = this.#env.setTimer(timeoutMs, () => resolve(false))
      this.#probes.push(() => {
        cancel()
        resolve(!this.#closed)
      })
      this.#sendPing()
    })
  }

  /** Asks for the peer's clock; resolves once that is measured, or the wire is closed. */
  measureClock(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#closed) return resolve()
      this.#measuring.push(resolve)
      this.#sendPing()
    })
  }

  /** Ends it, telling the peer why. */
  close(error: SkerryError): void {
    if (this.#closed) return
    this.send({ kind: 'bye', code: error.code, message: error.message })
    this.#end(error)
    this.#channel.close(error.code)
  }

  #receive(bytes: Uint8Array): void {
    if (this.#closed) return
    this.#hear()
    this.#heardBytes = this.#channel.receivedBytes
    this.#bytesReceived += bytes.length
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
      this.close(asSkerryError(error))
    }
  }

  #inflate(bytes: Uint8Array): Uint8Array {
    if (this.#compression !== undefined) return this.#compression.inflate(bytes)
    throw skerryError('LINK_PROTOCOL', 'compression was not agreed')
  }

  #deliver(message: Message, bytes: number): void {
    if (message.kind === 'ping') this.#answer()
    else if (message.kind === 'bye') this.#bye(message)
    else if (message.kind === 'pong') this.#measured(message)
    else if (message.kind === 'part') this.send(this.#receiver.take(message))
    else if (message.kind === 'part-received') this.#sender.received(message)
    else this.#listener.message(message, bytes)
  }

  /** The side that opened the link pings as it answers: so a node with many links is woken by all its peers at once. */
  #answer(): void {
    this.send(this.#clock.answer())
    if (!this.#dialed || this.#hasPinged) return
    const intervalMs = this.#pingsRarely ? METERED_PING_MS : PING_INTERVAL_MS
    if (this.#env.monotonicMs() - this.#lastAskedMs < intervalMs / 2) return
    this.#hasPinged = true
    this.#sendPing()
  }

  #measured(pong: Pong): void {
    if (this.#clock.note(pong)) {
      this.#endMeasuring()
      this.#listener.measured()
    } else if (this.#measuring.length > 0) this.#askAgain()
  }

  /** Who answers in vain all the time is asked with the next ping, as long as whoever waits has time. */
  #askAgain(): void {
    if (this.#askedAgain === MAX_ASKED_AGAIN) return
    this.#askedAgain++
    this.#sendPing()
  }

  #sendPing(): void {
    const ping = this.#clock.ask()
    if (ping === undefined) return
    this.send(ping)
    this.#lastAskedMs = this.#env.monotonicMs()
    this.#askedMs ??= this.#lastAskedMs
  }

  #endMeasuring(): void {
    const measuring = this.#measuring
    this.#measuring = []
    this.#askedAgain = 0
    for (const resolve of measuring) resolve()
  }

  #bye({ code, message }: Extract<Message, { kind: 'bye' }>): void {
    const { message: prefix } = skerryError('LINK_CLOSED', '')
    const why = message.startsWith(prefix) ? message.slice(prefix.length) : `${code} ${message}`
    this.#end(skerryErrorFrom({ code }, 'LINK_CLOSED', why))
    this.#channel.close('bye')
  }

  /** On a thin line a frame may take longer than a peer may be silent: each byte of it is a sign of life. */
  #hearBytes(): void {
    const { receivedBytes } = this.#channel
    if (receivedBytes !== this.#heardBytes) this.#hear()
    this.#heardBytes = receivedBytes
  }

  #hear(): void {
    this.#lastHeardMs = this.#env.monotonicMs()
    this.#askedMs = undefined
    this.#awaitsAck = false
  }

  #ping(): void {
    if (this.#overdueMs >= SILENCE_LIMIT_MS) {
      this.close(skerryError('LINK_TIMEOUT', SILENCE_LIMIT_MS))
      return
    }
    this.#cancelPing = this.#pingLater()
    if (!this.#hasPinged && (!this.#pingsRarely || this.#isMeteredPingDue)) this.#sendPing()
    this.#hasPinged = false
    this.#listener.tick(this.#pingsRarely && this.#ticks++ % METERED_PROGRESS_TICKS > 0)
    this.#before = { framesSent: this.#framesSent, heardBytes: this.#heardBytes ?? 0 }
  }

  /** The time for which the peer has owed a sign of life. */
  get #overdueMs(): number {
    if (!this.#pingsRarely) return this.silentMs
    return Math.max(this.unansweredMs, this.silentMs - METERED_PING_MS - PING_INTERVAL_MS)
  }

  get #isMeteredPingDue(): boolean {
    const { framesSent, heardBytes } = this.#before
    // The peer's own ping waits behind its long frame, so it has to hear of this node meanwhile.
    const isInLongFrame =
      framesSent === this.#framesSent && (this.#heardBytes ?? 0) - heardBytes > BUSY_BYTES
    const isTime = this.#env.monotonicMs() - this.#lastAskedMs >= METERED_PING_MS
    return isTime || isInLongFrame || this.#awaitsAck
  }

  /** All links ping at the same moments, so that the node wakes once for them. */
  #pingLater(): CancelTimer {
    const restMs = PING_INTERVAL_MS - (this.#env.monotonicMs() % PING_INTERVAL_MS)
    const delayMs = restMs < NEXT_PING_MS ? restMs + PING_INTERVAL_MS : restMs
    return this.#env.setTimer(delayMs, () => this.#ping())
  }

  #answerProbes(): void {
    const probes = this.#probes
    this.#probes = []
    for (const heard of probes) heard()
  }

  #end(error: SkerryError): void {
    if (this.#closed) return
    this.#closed = true
    this.#cancelPing()
    this.#answerProbes()
    this.#endMeasuring()
    this.#sender.close(error)
    this.#receiver.close()
    this.#listener.closed(error)
  }
}

/** Errors of other kinds are faults of this node, told to the peer without detail of their type. */
export function asSkerryError(error: unknown): SkerryError {
  return error instanceof SkerryError ? error : skerryError('LINK_CLOSED', messageOf(error))
}
