import type { WebSocket } from 'ws'
import type { CancelTimer, Env } from '../../core/env.ts'

/** The prefix of a text message that renews the socket's token. */
const PREFIX = 'bearer '

/** The WebSocket handshake header that announces support for token renewal. Its value is the token type. */
export const RENEWAL_HEADER = 'skerry-renewal'

/** The interval at which a node checks if its own access token has changed, to send the new one to its peers. */
const POLL_MS = 10_000

/** Extracts the new access token from a WebSocket message `bearer <token>`; undefined for any other message. */
export function renewalIn(data: Buffer, isBinary: boolean): string | undefined {
  if (isBinary || data[0] !== PREFIX.charCodeAt(0)) return undefined
  const text = data.toString()
  return text.startsWith(PREFIX) ? text.slice(PREFIX.length).trim() : undefined
}

/**
 * Polls for a new access token and sends it to the peer, so that the link stays open when the old token expires.
 * @param shown the `Authorization` header of the handshake
 * @param current returns the current header; throws while the token can't be read
 */
export function renewTokens(
  socket: WebSocket,
  env: Env,
  shown: string,
  current: () => string | undefined,
): void {
  let last = shown
  let cancel: CancelTimer
  const poll = (): void => {
    cancel = env.setTimer(POLL_MS, poll)
    const next = readable(current)
    if (next === undefined || next === last) return
    last = next
    socket.send(next.replace(/^bearer +/i, PREFIX))
  }
  cancel = env.setTimer(POLL_MS, poll)
  socket.once('close', () => cancel())
}

/** Reads the access token; undefined if that fails. The file may be half written, so the next poll tries again. */
function readable(current: () => string | undefined): string | undefined {
  try {
    return current()
  } catch {
    return undefined
  }
}
