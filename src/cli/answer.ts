import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { SkerryError } from '../core/errors.ts'
import { END_HEADER } from '../core/headers.ts'
import { bodyOf } from '../runtime/http.ts'

/** Interval of TCP keep-alive probes. They detect a node that has lost power without closing its connections. */
const KEEP_ALIVE_MS = 10_000

/** Limit on the bytes read from a response that is only quoted in an error. */
const MAX_BEGINNING = 64 * 1024

/** Limit on a line of NDJSON, in characters or bytes: far above the largest entry. */
export const MAX_LINE = 256 * 1024 * 1024

/** A node's HTTP response. An unread response does not keep the process alive. */
export class Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly #url: string
  readonly #message: IncomingMessage

  constructor(url: string, message: IncomingMessage) {
    this.status = message.statusCode!
    this.headers = message.headers
    this.#url = url
    this.#message = message
    message.socket.unref()
    message.socket.setKeepAlive(true, KEEP_ALIVE_MS)
  }

  /** True if the node ends this response with a marker line, which reveals truncation. Skerry 0.1 does not. */
  get hasEndMarker(): boolean {
    return this.headers[END_HEADER] !== undefined
  }

  /**
   * Yields the body as it arrives.
   * @throws SKERRY_NODE_UNREACHABLE if it is truncated
   */
  async *pieces(): AsyncGenerator<Uint8Array> {
    const marker = this.headers[END_HEADER]
    if (typeof marker === 'string') yield* this.#withoutMarker(`${marker}\n`)
    else yield* this.#received()
  }

  /** Reads the whole body as text. Throws SKERRY_NODE_UNREACHABLE if it is truncated. */
  async text(): Promise<string> {
    const pieces: Uint8Array[] = []
    for await (const piece of this.pieces()) pieces.push(piece)
    const text = Buffer.concat(pieces).toString()
    if (this.#mayBeTruncated) this.#assertJson(text)
    return text
  }

  /** Reads the start of the body: enough to quote an error or another server's page. */
  async beginning(): Promise<string> {
    const pieces: Uint8Array[] = []
    let length = 0
    for await (const piece of this.#received()) {
      pieces.push(piece)
      length += piece.length
      if (length > MAX_BEGINNING) break
    }
    return Buffer.concat(pieces).toString()
  }

  drop(): void {
    this.#message.destroy()
  }

  /** Yields the body without its last line, the end marker. */
  async *#withoutMarker(end: string): AsyncGenerator<Uint8Array> {
    let held: Uint8Array = new Uint8Array()
    for await (const piece of this.#received()) {
      const bytes = held.length === 0 ? piece : Buffer.concat([held, piece])
      const cut = Math.max(0, bytes.length - end.length)
      // Copy, since the next chunk may reuse the buffer.
      held = Uint8Array.from(bytes.subarray(cut))
      if (cut > 0) yield bytes.subarray(0, cut)
    }
    if (Buffer.from(held).toString('latin1') !== end)
      throw cutOff(this.#url, 'its last line is missing')
  }

  async *#received(): AsyncGenerator<Uint8Array> {
    this.#message.socket.ref()
    try {
      yield* bodyOf(this.#message)
    } catch (error) {
      throw cutOff(this.#url, (error as Error).message)
    }
  }

  /** True for a JSON response without `Content-Length`. A proxy may truncate such a response without an error. */
  get #mayBeTruncated(): boolean {
    const { 'content-length': length, 'content-type': type = '' } = this.headers
    return length === undefined && this.status !== 204 && type.startsWith('application/json')
  }

  #assertJson(text: string): void {
    try {
      JSON.parse(text)
    } catch (error) {
      throw cutOff(this.#url, (error as Error).message)
    }
  }
}

export function cutOff(url: string, why: string): SkerryError {
  const message = `the answer of ${url} was cut off: ${why}; see whether the node runs, and try again`
  return new SkerryError('SKERRY_NODE_UNREACHABLE', 503, message)
}
