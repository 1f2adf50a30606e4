import { type Client, connect } from '../connection.ts'

/**
 * A second connection to Redis, for long commands and replies. On the first one, each small command would wait for their
 * transfer. It is opened at its first use, so a store of small entries never has it.
 */
export class BulkConnection {
  readonly #make: () => Client
  readonly #timeoutMs: number
  readonly #closed = new AbortController()
  #client: Client | undefined

  constructor(make: () => Client, timeoutMs: number) {
    this.#make = make
    this.#timeoutMs = timeoutMs
  }

  /** Returns the client if it is connected. The caller uses the first connection otherwise. */
  ready(): Client | undefined {
    if (this.#client === undefined && !this.#closed.signal.aborted) {
      this.#client = this.#make()
      // Try again at the next use. The first connection reports that Redis is away.
      connect(this.#client, this.#timeoutMs, this.#closed.signal).catch(
        () => (this.#client = undefined),
      )
    }
    return this.#client?.status === 'ready' ? this.#client : undefined
  }

  close(): void {
    this.#closed.abort()
    this.#client?.disconnect()
  }
}
