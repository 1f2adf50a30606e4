import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import type { Frame } from '../../state/live/subscription.ts'
import { Joining } from '../../core/joined.ts'
import { type Fragment, isWorthDeflating, writeDeflated } from './deflate.ts'

/** What waits of one turn goes out early once it is as long as that, in bytes. */
const MAX_CORKED_BYTES = 64 * 1024

/** Each frame goes to many sockets and is encoded once. */
const encoded = new WeakMap<Frame, Buffer>()

/** Outboxes with frames of this turn of the event loop, which go out at its end. */
let waiting: Outbox[] = []

/**
 * What a socket is sent. All frames of one turn of the event loop go out in one write, whoever they are of: the
 * system call is what fan-out costs.
 */
export class Outbox {
  readonly #socket: WebSocket
  readonly #stream: Duplex
  /** Answers of this turn, for a client that takes them joined. */
  readonly #answers = new Joining((text) => this.#write(() => this.#putText(text)))
  readonly #deflates: boolean
  #corked = false
  /** Writes that wait for the end of a long frame: nothing may come between its parts. */
  #held: [write: () => void, frame: Frame | undefined][] | undefined
  /** Characters of its parts that are still to come, and of what waits behind them. */
  #heldCharacters = 0
  /** True if the client has sent joined requests, and so takes joined answers. */
  joins = false

  /** @param stream what the WebSocket writes to */
  constructor(socket: WebSocket, stream: Duplex) {
    this.#socket = socket
    this.#stream = stream
    this.#deflates = socket.extensions === 'permessage-deflate'
  }

  /** Bytes sent that have not gone out yet. */
  get bufferedBytes(): number {
    return this.#socket.bufferedAmount + this.#heldCharacters
  }

  /** Sends a frame, unless the socket is closing. */
  send(frame: Frame): void {
    this.#write(() => this.#put(frame, true), frame)
  }

  /** Answers a request; with the other answers of this turn, if the client takes them so. */
  answer(id: number, result: string): void {
    const text = `${id}\n${result}`
    if (!this.joins) return this.#write(() => this.#putText(text), { text })
    if (!this.#corked) this.#cork()
    this.#answers.add(text)
  }

  /** Sends a frame behind a number and a line feed; its bytes are shared all the same. */
  sendAs(id: number, frame: Frame): void {
    // Earlier answers come first.
    this.#answers.flush()
    this.#write(() => this.#put(frame, false, `${id}\n`), frame)
  }

  #putText(text: string): void {
    if (this.#deflates) this.#put({ text }, false)
    else this.#socket.send(text)
  }

  /** Sends a message. A long frame goes part by part, as the client takes it. */
  #put(frame: Frame, binary: boolean, prefix = ''): void {
    const { parts } = frame
    const whole = { prefix, binary, isFirst: true, isLast: true }
    if (parts === undefined) {
      return this.#putFragment(frame, whole, this.#deflates && isWorthDeflating(frame))
    }
    this.#held = []
    this.#heldCharacters = lengthOf(frame)
    this.#putParts(parts, whole)
  }

  #putFragment(frame: Frame, fragment: Fragment, isDeflated: boolean): void {
    if (isDeflated) return writeDeflated(this.#stream, frame, fragment)
    const { prefix, binary, isLast } = fragment
    if (prefix !== '') this.#socket.send(prefix, { binary, fin: false })
    this.#socket.send(bytesOf(frame), { binary, fin: isLast })
  }

  #putParts([part, ...rest]: readonly Frame[], fragment: Fragment): void {
    if (this.#socket.readyState !== this.#socket.OPEN) return
    this.#heldCharacters -= part!.text.length
    this.#putFragment(part!, { ...fragment, isLast: rest.length === 0 }, this.#deflates)
    if (rest.length > 0) {
      // A client that reads fast drains the stream at once, so that has others wait, too.
      const next = (): unknown =>
        setImmediate(() => this.#putParts(rest, { ...fragment, prefix: '', isFirst: false }))
      if (this.#stream.writableNeedDrain) this.#stream.once('drain', next)
      else next()
      return
    }
    const held = this.#held!
    this.#held = undefined
    this.#heldCharacters = 0
    for (const [write, frame] of held) this.#write(write, frame)
  }

  /** @param frame what is written, if it is one that may be long */
  #write(write: () => void, frame?: Frame): void {
    if (this.#socket.readyState !== this.#socket.OPEN) return
    if (this.#held !== undefined) {
      this.#held.push([write, frame])
      this.#heldCharacters += lengthOf(frame)
      return
    }
    if (!this.#corked) this.#cork()
    write()
    if (this.#stream.writableLength > MAX_CORKED_BYTES) {
      this.#stream.uncork()
      this.#stream.cork()
    }
  }

  #cork(): void {
    this.#corked = true
    this.#stream.cork()
    if (waiting.length === 0) setImmediate(flush)
    waiting.push(this)
  }

  /** Lets what waits go out. */
  flush(): void {
    this.#answers.flush()
    this.#corked = false
    this.#stream.uncork()
  }
}

function flush(): void {
  const flushed = waiting
  waiting = []
  for (const outbox of flushed) outbox.flush()
}

function bytesOf(frame: Frame): Buffer {
  let bytes = encoded.get(frame)
  if (bytes === undefined) encoded.set(frame, (bytes = Buffer.from(frame.text)))
  return bytes
}

function lengthOf(frame: Frame | undefined): number {
  if (frame?.parts === undefined) return frame?.text.length ?? 0
  return frame.parts.reduce((sum, { text }) => sum + text.length, 0)
}
