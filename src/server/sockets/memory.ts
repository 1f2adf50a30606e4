import type { Duplex } from 'node:stream'
import type { WebSocket } from 'ws'
import type { CancelTimer, Env } from '../../core/env.ts'
import { SMALL_BYTES } from '../access/capacity.ts'
import { isInflating, measureUnfinished } from './deflate.ts'

/** The interval at which a message is measured while it is inflated, since no event tells of that. */
const INFLATING_MS = 50

interface Held {
  readonly bytes: number
  holders: number
}

interface Caller {
  bytes: number
  readonly messages: Map<object, Held>
}

/** Counts the large messages that each caller's sockets have yet to parse or to send. They lie outside the heap. */
export class SocketMemory {
  readonly #maxBytes: number
  readonly #callers = new Map<string, Caller>()

  /** @param maxBytes the share of one caller */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /**
   * Counts a message, only once if several sockets of the caller hold it.
   * @returns a function to call once when it is gone; undefined if the caller has no room
   */
  hold(name: string, message: object, bytes: number): (() => void) | undefined {
    const caller = this.#callers.get(name) ?? { bytes: 0, messages: new Map<object, Held>() }
    let held = caller.messages.get(message)
    if (held === undefined) {
      if (caller.bytes > 0 && caller.bytes + bytes > this.#maxBytes) return undefined
      held = { bytes, holders: 0 }
      caller.bytes += bytes
      caller.messages.set(message, held)
      this.#callers.set(name, caller)
    }
    held.holders++
    return () => {
      if (--held.holders > 0) return
      caller.bytes -= held.bytes
      caller.messages.delete(message)
      if (caller.messages.size === 0) this.#callers.delete(name)
    }
  }
}

/** Counts a message until the returned function is called. If its caller has no room, ends the socket instead. */
export type HoldMessage = (message: object, bytes: number) => (() => void) | undefined

export function createHolder(memory: SocketMemory, caller: string, socket: WebSocket): HoldMessage {
  return (message, bytes) => {
    if (bytes < SMALL_BYTES) return doNothing
    const release = memory.hold(caller, message, bytes)
    // A closing handshake would keep the memory for as long as the client likes.
    if (release === undefined) socket.terminate()
    return release
  }
}

function doNothing(): void {}

/** Counts the part of a message that has arrived, until the message is whole. */
export function holdUnfinished(
  { socket, stream }: { readonly socket: WebSocket; readonly stream: Duplex },
  env: Env,
  hold: HoldMessage,
): void {
  let release: (() => void) | undefined
  let cancelTimer: CancelTimer | undefined
  const forget = (): void => {
    release?.()
    release = undefined
  }
  const measure = (): void => {
    forget()
    if (stream.destroyed) return
    release = hold(socket, measureUnfinished(socket))
    if (!isInflating(socket)) return
    cancelTimer ??= env.setTimer(INFLATING_MS, () => {
      cancelTimer = undefined
      measure()
    })
  }
  stream.on('data', measure)
  socket.prependListener('message', forget).on('close', () => {
    forget()
    cancelTimer?.()
  })
}
