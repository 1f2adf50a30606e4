/** The error that a node returns if a WebSocket handshake arrives as a plain HTTP request. */
const PLAIN_REQUEST = 'SKERRY_PATH_RESERVED'

/** The phrase that marks a handshake blocked by a proxy; {@link isBlocked} looks for it. */
const BLOCKED = 'a proxy on the way passes no WebSockets on'

/** The most characters to read from the response to a failed handshake. */
const MAX_READ = 10_000

interface PlainAnswer extends AsyncIterable<unknown> {
  readonly statusCode?: number | undefined
}

/** Returns the error message for a failed WebSocket handshake. Detects a proxy that drops the `Upgrade` header. */
export async function upgradeFault(answer: PlainAnswer): Promise<string> {
  let text = ''
  try {
    for await (const piece of answer) {
      text += String(piece)
      if (text.length > MAX_READ) break
    }
  } catch {
    // The response was cut off: use the part that arrived.
  }
  const answered = `Unexpected server response: ${answer.statusCode}`
  if (!text.includes(PLAIN_REQUEST)) return answered
  return `${answered}; ${BLOCKED}: have it pass the headers Upgrade and Connection`
}

export function isBlocked(fault: string): boolean {
  return fault.includes(BLOCKED)
}
