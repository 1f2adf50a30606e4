import { separated } from '../../core/protocol/joined.ts'
import { parseRequest } from '../../core/protocol/requests-parser.ts'
import type { LiveRequest } from '../../core/protocol/requests.ts'
import { nextSlice } from '../../runtime/event-loop.ts'
import { type Capacity, SMALL_BYTES } from '../access/capacity.ts'
import type { HoldMessage } from './memory.ts'

export interface InboxListener {
  /** Called for each message that joins several requests. */
  joined(): void
  /** Called for a malformed request. The rest of its message is dropped. */
  refused(error: unknown): void
  /** Called when a message begins to wait for memory, and when it is parsed. */
  changed(): void
}

/** Parses the messages of a client's socket in order, and counts their memory until their requests have ended. */
export class Inbox {
  /** The requests that have not started. Call `done` once a request is answered or dropped. */
  readonly waiting: [request: LiveRequest, done: () => void][] = []
  readonly #capacity: Capacity
  readonly #caller: string
  readonly #hold: HoldMessage
  readonly #listener: InboxListener
  /** The messages that wait for memory; the first may be in progress. */
  readonly #received: { message: Buffer; parsed: () => void }[] = []
  /** The size of the unfinished messages that took no reservation. */
  #unreservedBytes = 0

  constructor(capacity: Capacity, caller: string, hold: HoldMessage, listener: InboxListener) {
    this.#capacity = capacity
    this.#caller = caller
    this.#hold = hold
    this.#listener = listener
  }

  get isEmpty(): boolean {
    return this.waiting.length + this.#received.length === 0
  }

  receive(message: Buffer): void {
    const parsed = this.#hold(message, message.length)
    if (parsed && this.#received.push({ message, parsed }) === 1) void this.#readAll()
  }

  async #readAll(): Promise<void> {
    for (let [first] = this.#received; first !== undefined; [first] = this.#received) {
      const { message, parsed } = first
      const { length } = message
      const release = this.#takeUnreserved(length) ?? (await this.#reserve(length))
      // Parse large messages in turn, so that the work on those of many sockets does not add up.
      if (length >= SMALL_BYTES) await nextSlice()
      const requests = this.#parse(message)
      parsed()
      let unfinished = requests.length
      const done = () => void (--unfinished === 0 && release())
      if (unfinished === 0) release()
      for (const request of requests) this.waiting.push([request, done])
      this.#received.shift()
      this.#listener.changed()
    }
  }

  #takeUnreserved(bytes: number): (() => void) | undefined {
    if (this.#unreservedBytes + bytes >= SMALL_BYTES) return undefined
    this.#unreservedBytes += bytes
    return () => (this.#unreservedBytes -= bytes)
  }

  #reserve(bytes: number): Promise<() => void> {
    this.#listener.changed()
    return this.#capacity.receive(this.#caller, bytes)
  }

  #parse(message: Buffer): LiveRequest[] {
    const requests: LiveRequest[] = []
    try {
      const texts = separated(message.toString())
      if (texts.length > 1) this.#listener.joined()
      for (const text of texts) {
        requests.push(parseRequest(text))
      }
    } catch (error) {
      this.#listener.refused(error)
    }
    return requests
  }
}
