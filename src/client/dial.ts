import { type Hello, helloIn, isGreeting, PROTOCOL_QUERY } from '../core/protocol/greeting.ts'
import { type ClientError, clientError } from './error.ts'
import { isReactNative, type Platform, type SocketClass, type SocketLike } from './platform.ts'
import { httpUrlOf } from './url.ts'

export const CONNECT_TIMEOUT_MS = 10_000

/** The time for which a node may be silent before the next one is tried beside it. */
const HEAD_START_MS = 2000

/** Size limit of an incoming message: the longest string that V8 supports. It overrides the 100 MiB limit of `ws`. */
const MAX_MESSAGE_BYTES = 2 ** 29 - 24

/** Returns the token for the node with this live socket. */
export type Tokens = (url: string) => string | undefined

export interface DialTarget {
  /** The URLs of the nodes' live sockets, the preferred one first: `ws://…/_skerry/live`. */
  readonly urls: readonly string[]
  readonly WebSocket: SocketClass
  readonly platform: Platform
}

export interface Dialed {
  readonly socket: SocketLike
  readonly url: string
  readonly token: string | undefined
  readonly hello: Hello
}

/**
 * Opens a socket to the first of the nodes that answers and is not too old. Returns a function that cancels the attempt.
 * @param done called once, with undefined if there is no such node, and then with the error for one that is too old
 */
export function dial(
  target: DialTarget,
  tokens: Tokens,
  done: (dialed: Dialed | undefined, tooOld?: ClientError) => void,
): () => void {
  const { after } = target.platform
  const waiting = [...target.urls]
  const timeouts = new Map<SocketLike, () => void>()
  let cancelNext: (() => void) | undefined
  let tooOld: ClientError | undefined
  const release = (socket: SocketLike): boolean => {
    timeouts.get(socket)?.()
    return timeouts.delete(socket)
  }
  const giveUp = (): void => {
    cancelNext?.()
    for (const socket of timeouts.keys()) if (release(socket)) socket.close()
  }
  const next = (): void => {
    cancelNext?.()
    const url = waiting.shift()
    if (url === undefined) return timeouts.size === 0 ? done(undefined, tooOld) : undefined
    const token = tokens(url)
    const socket = open(target, url, token)
    if (!socket || waiting.length > 0) cancelNext = after(socket ? HEAD_START_MS : 0, next)
    if (!socket) return
    const failed = (): void => {
      if (!release(socket)) return
      socket.close()
      next()
    }
    timeouts.set(socket, after(CONNECT_TIMEOUT_MS, failed))
    socket.addEventListener('error', failed)
    socket.addEventListener('close', failed)
    socket.addEventListener('message', (event) => {
      if (!timeouts.has(socket)) return
      const greeting = String((event as { data: unknown }).data)
      if (!isGreeting(greeting)) return failed()
      const hello = helloIn(greeting)
      if (!hello) {
        tooOld ??= clientError('NODE_TOO_OLD', httpUrlOf(url))
        return failed()
      }
      release(socket)
      giveUp()
      done({ socket, url, token, hello })
    })
  }
  next()
  return giveUp
}

/** Opens a socket; undefined if the browser forbids the address, which counts as a node that does not answer. */
function open(
  { WebSocket, platform }: DialTarget,
  url: string,
  token?: string,
): SocketLike | undefined {
  // A subprotocol can't hold `/` or `=`. Escaping is safe, since tokens have no percent sign.
  const offered = token?.replace(/[/=]/g, encodeURIComponent)
  const protocols = offered === undefined ? [] : ['bearer', offered]
  try {
    // React Native warns of the options below, which are for the package `ws`.
    if (isReactNative(platform.globals)) return new WebSocket(url + PROTOCOL_QUERY, protocols)
    return new WebSocket(url + PROTOCOL_QUERY, protocols, {
      maxPayload: MAX_MESSAGE_BYTES,
      // Masks keep browser scripts from forging HTTP requests. This JSON has no raw line ends, so a
      // mask would only cost time.
      generateMask: (mask) => mask.fill(0),
    })
  } catch {
    return undefined
  }
}
