/** The error that a node returns if a WebSocket handshake arrives as a plain HTTP request. */
const PLAIN_REQUEST = 'SKERRY_PATH_RESERVED'

const BLOCKED =
  'a proxy on the way passes no WebSockets on: have it pass the headers Upgrade and Connection'

/** The most characters to read from the response to a failed handshake. */
const MAX_READ = 10_000

interface PlainAnswer extends AsyncIterable<unknown> {
  readonly statusCode?: number | undefined
}

/** A WebSocket handshake that got a plain HTTP response. */
export class UpgradeError extends Error {
  /** The node's error code, or the status of any other server's response, as in `HTTP_403`. */
  readonly code: string
  /** True if a proxy has dropped the `Upgrade` header. */
  readonly isBlocked: boolean

  constructor(status: number | undefined, body: string) {
    const isBlocked = body.includes(PLAIN_REQUEST)
    super(`Unexpected server response: ${status}${isBlocked ? `; ${BLOCKED}` : ''}`)
    this.code = /"(SKERRY_[A-Z_]{1,64})"/.exec(body)?.[1] ?? `HTTP_${status}`
    this.isBlocked = isBlocked
  }
}

/** Reads the response to a failed WebSocket handshake. */
export async function upgradeError(answer: PlainAnswer): Promise<UpgradeError> {
  let text = ''
  try {
    for await (const piece of answer) {
      text += String(piece)
      if (text.length > MAX_READ) break
    }
  } catch {
    // The response was cut off: use the part that arrived.
  }
  return new UpgradeError(answer.statusCode, text)
}
