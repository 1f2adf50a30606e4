import { type Client, connect, isRefusal } from '../../../cluster/redis/connection.ts'

/** The time without a command after which the connection is closed. A gateway could otherwise drop it unnoticed. */
const IDLE_MS = 30_000

/**
 * A second connection to Redis, for long commands and replies. On the first one, each small command would wait for
 * their transfer. It is opened on demand, so a store of small entries never has it.
 */
export class BulkConnection {
  readonly #make: () => Client
  readonly #timeoutMs: number
  #open: { client: Client; idle: NodeJS.Timeout; closed: AbortController } | undefined

  constructor(make: () => Client, timeoutMs: number) {
    this.#make = make
    this.#timeoutMs = timeoutMs
  }

  /** Sends a command on this connection. Uses `first` instead while this one is not ready. */
  async send<T>(command: (client: Client) => Promise<T>, first: Client): Promise<T> {
    const { client, idle } = (this.#open ??= this.#opened())
    idle.refresh()
    if (client.status !== 'ready') return command(first)
    try {
      return await command(client)
    } catch (error) {
      // Close the connection after a timeout, since no heartbeat checks it.
      if (!isRefusal(error)) this.#end(client)
      throw error
    }
  }

  close(): void {
    if (this.#open !== undefined) this.#end(this.#open.client)
  }

  #opened() {
    const [client, closed] = [this.#make(), new AbortController()]
    // Try again at the next use. The first connection reports that Redis is away.
    connect(client, this.#timeoutMs, closed.signal).catch(() => this.#end(client))
    const idle = setTimeout(() => this.#end(client), IDLE_MS + this.#timeoutMs).unref()
    return { client, idle, closed }
  }

  #end(client: Client): void {
    if (this.#open?.client !== client) return
    clearTimeout(this.#open.idle)
    this.#open.closed.abort()
    this.#open = undefined
    client.disconnect()
  }
}
