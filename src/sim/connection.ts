import type { Channel, ChannelListener } from '../sync/protocol/transport.ts'
import type { Process } from './process.ts'
import type { Random } from './random.ts'
import type { World } from './world.ts'

/**
 * Limit on a simulated connection's send buffer. A node that exceeds it ignores flow control, and fails the simulation.
 */
export const MAX_BUFFERED_BYTES = 8 * 1024 * 1024

/** The latency, bandwidth and fault probabilities of the simulated network. */
export interface NetworkOptions {
  /** Range of the one-way delay, drawn for each frame. */
  readonly delayMs: readonly [low: number, high: number]
  /** The bandwidth of a connection in each direction, in bytes per millisecond. */
  readonly bytesPerMs: number
  /** Probabilities that a frame is lost, duplicated or reordered. */
  readonly loss: number
  readonly duplicate: number
  readonly reorder: number
  /** Probability, for each frame, that the connection breaks. */
  readonly reset: number
  /** Probability that a connection attempt to a listening node is refused. */
  readonly refuse: number
}

/** The part of the simulated network that a connection uses. */
export interface Medium {
  readonly world: World
  readonly random: Random
  readonly options: NetworkOptions
  /** The total number of frames and bytes sent so far. */
  readonly carried: { frames: number; bytes: number }
  /** An observer that is called with every frame sent. */
  readonly tap: ((from: string, to: string, frame: Uint8Array) => void) | undefined
  isBlocked(from: string, to: string): boolean
  delay(): number
  forget(connection: Connection): void
}

/** A simulated connection between two processes. */
export class Connection {
  readonly dialler: End
  readonly acceptor: End
  readonly #network: Medium

  /** @param readyMs the time until the connecting side sees the connection open; it receives nothing before */
  constructor(network: Medium, from: Process, to: Process, readyMs: number) {
    this.#network = network
    this.dialler = new End(network, from)
    this.acceptor = new End(network, to)
    this.dialler.join(this.acceptor, network.world.nowMs)
    this.acceptor.join(this.dialler, network.world.nowMs + readyMs)
  }

  joins(a: string, b: string): boolean {
    const names = [this.dialler.process.name, this.acceptor.process.name]
    return names.includes(a) && names.includes(b)
  }

  reset(): void {
    this.dialler.break('connection reset')
    this.acceptor.break('connection reset')
    this.#network.forget(this)
  }

  abandon(process: Process, silently: boolean): void {
    for (const end of [this.dialler, this.acceptor]) {
      if (end.process === process) end.abandon(silently)
    }
    if (this.dialler.isClosed && this.acceptor.isClosed) this.#network.forget(this)
  }

  /** Delivers the frames held during a partition that has healed. */
  release(): void {
    this.dialler.release()
    this.acceptor.release()
    if (this.dialler.isClosed && this.acceptor.isClosed) this.#network.forget(this)
  }
}

/** A message, or the closing of the connection, on its way to the other end. */
interface Parcel {
  readonly bytes: number
  readonly leavesMs: number
  readonly arrive: () => void
}

/** One end of a simulated connection, used by its process as a message channel. */
class End implements Channel {
  readonly isRemote = true
  readonly process: Process
  readonly #network: Medium
  #peer!: End
  #listener: ChannelListener | undefined
  #closed = false
  /** True if this end's machine has lost power, so that it doesn't even send a reset. */
  #isPoweredOff = false
  /** Frames received before a listener was set. */
  #unread: Uint8Array[] = []
  /** Frames that wait for their turn on the wire, because its bandwidth is limited. */
  #sendBuffer: Parcel[] = []
  /** Messages held back by a network partition, in order. */
  #held: Parcel[] = []
  #lastLeavesMs = 0
  #lastArrivesMs = 0

  constructor(network: Medium, process: Process) {
    this.#network = network
    this.process = process
  }

  join(peer: End, earliestMs: number): void {
    this.#peer = peer
    this.#lastArrivesMs = earliestMs
  }

  get isClosed(): boolean {
    return this.#closed
  }

  listen(listener: ChannelListener): void {
    this.#listener = listener
    for (const frame of this.#unread.splice(0)) listener.frame(frame)
  }

  get bufferedBytes(): number {
    const { nowMs } = this.#network.world
    this.#sendBuffer = this.#sendBuffer.filter(({ leavesMs }) => leavesMs > nowMs)
    return [...this.#sendBuffer, ...this.#held].reduce((sum, { bytes }) => sum + bytes, 0)
  }

  send(frame: Uint8Array): void {
    if (this.#closed || !this.process.alive) return
    const { options, random, carried, tap } = this.#network
    tap?.(this.process.name, this.#peer.process.name, frame)
    carried.frames++
    carried.bytes += frame.length
    if (random.chance(options.reset)) {
      this.#peer.break('connection reset')
      this.break('connection reset')
      return
    }
    const deliver = (): void => this.#peer.#receive(frame)
    if (random.chance(options.loss)) return
    const late = random.chance(options.reorder) ? 5 + random.below(50) : 0
    this.#transmit(frame.length, deliver, late)
    if (random.chance(options.duplicate)) this.#transmit(frame.length, deliver, random.below(50))
    if (this.bufferedBytes > MAX_BUFFERED_BYTES) {
      this.#network.world.fail('bounds', `${this.process.name} buffers without end for a peer`)
    }
  }

  close(reason: string): void {
    if (this.#closed) return
    this.#end(reason)
    this.#transmit(0, () => this.#peer.#end(`closed by the peer: ${reason}`), 0)
  }

  /** Closes this end because the connection broke, and notifies its process. */
  break(reason: string): void {
    this.process.at(0, '', () => this.#end(reason))
  }

  /**
   * Closes this end because its process has died. The peer gets a reset, unless `silently` is set.
   */
  abandon(silently: boolean): void {
    this.#closed = true
    this.#isPoweredOff = silently
    if (!silently) this.#transmit(0, () => this.#peer.#end('connection reset'), 0)
  }

  release(): void {
    if (this.#network.isBlocked(this.process.name, this.#peer.process.name)) return
    // Deliver at once, or frames in flight would overtake these.
    for (const { arrive } of this.#held.splice(0)) arrive()
  }

  #transmit(bytes: number, arrive: () => void, lateMs: number): void {
    const { world, options } = this.#network
    const leavesMs = Math.max(world.nowMs, this.#lastLeavesMs) + bytes / options.bytesPerMs
    this.#lastLeavesMs = leavesMs
    const inOrderMs = Math.max(leavesMs + this.#network.delay(), this.#lastArrivesMs)
    // A reordered frame does not delay later ones.
    if (lateMs === 0) this.#lastArrivesMs = inOrderMs
    const parcel = { bytes, leavesMs, arrive }
    this.#sendBuffer.push(parcel)
    world.at(inOrderMs + lateMs - world.nowMs, '', () => this.#arrive(parcel))
  }

  #arrive(parcel: Parcel): void {
    const from = this.process.name
    const to = this.#peer.process.name
    if (this.#held.length > 0 || this.#network.isBlocked(from, to)) this.#held.push(parcel)
    else parcel.arrive()
  }

  #receive(frame: Uint8Array): void {
    const { process } = this
    if (this.#isPoweredOff) return
    if (this.#closed || !process.alive) {
      // No process owns this end any more: the machine answers with a reset.
      this.#transmit(0, () => this.#peer.#end('connection reset'), 0)
      return
    }
    const label = `${process.name} gets ${frame.length} B from ${this.#peer.process.name}`
    process.at(0, label, () => {
      if (this.#closed) return
      if (this.#listener === undefined) this.#unread.push(frame)
      else this.#listener.frame(frame)
    })
  }

  #end(reason: string): void {
    if (this.#closed) return
    this.#closed = true
    const { process } = this
    process.at(0, `${process.name} link closed: ${reason}`, () => this.#listener?.closed(reason))
  }
}
