import type { WebSocket } from 'ws'
import type { EndReason, Frame, Subscriber } from '../../state/live/subscription.ts'
import type { Outbox } from './outbox.ts'

/** The close code and reason for each way that a subscription can end. */
const closings: Record<EndReason, [code: number, reason: string]> = {
  stuck: [1013, 'too slow; subscribe again'],
  stopped: [1001, 'the node is stopping'],
  large: [1009, 'too many entries to watch; watch less, or read pages'],
  failed: [1011, 'the store could not be read; subscribe again'],
}

/** A WebSocket that watches a path or glob. */
export class SocketSubscriber implements Subscriber {
  readonly #socket: WebSocket
  readonly #outbox: Outbox

  constructor(socket: WebSocket, outbox: Outbox) {
    this.#socket = socket
    this.#outbox = outbox
  }

  get bufferedBytes(): number {
    return this.#outbox.bufferedBytes
  }

  frame(frame: Frame): void {
    this.#outbox.send(frame)
  }

  ended(reason: EndReason): void {
    this.#socket.close(...closings[reason])
  }
}
