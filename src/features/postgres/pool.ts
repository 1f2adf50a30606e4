import type { Client } from 'pg'
import { FairSemaphore } from '../../core/fair-semaphore.ts'
import { destroy } from './driver.ts'
import type { Primary } from './primary.ts'

/** How long the server has to confirm the end of a connection. A silent one never does. */
const GOODBYE_MS = 1000

/** A connection that is in use. */
export interface Taken {
  readonly client: Client
  /**
   * Call it once. A `broken` connection is closed. With a `lost` one all idle ones are, since each would time out too.
   */
  release(state: 'sound' | 'broken' | 'lost'): void
}

/** A bounded number of connections to the primary. The driver's pool is tied to one host. */
export class Pool {
  readonly #primary: Primary
  readonly #size: number
  readonly #timeoutMs: number
  readonly #places: FairSemaphore
  readonly #idle = new Set<Client>()
  #closed: Promise<void> | undefined

  constructor(primary: Primary, size: number, timeoutMs: number) {
    this.#primary = primary
    this.#size = size
    this.#timeoutMs = timeoutMs
    this.#places = new FairSemaphore({ total: size, each: size })
  }

  async take(): Promise<Taken> {
    const sinceMs = performance.now()
    const free = await this.#places.take('', 1)
    try {
      if (this.#closed) throw new Error('the connection is closed')
      // Without this, each of many callers would wait for a silent database in turn.
      if (performance.now() - sinceMs > this.#timeoutMs) throw new Error('no connection came free')
      const [idle] = this.#idle
      const client = idle ?? (await this.#open())
      this.#idle.delete(client)
      const release: Taken['release'] = (state) => {
        if (state === 'sound') this.#idle.add(client)
        else void end(client)
        if (state === 'lost') void this.#clear()
        free()
      }
      return { client, release }
    } catch (error) {
      free()
      throw error
    }
  }

  /** Waits for the connections that are in use, and closes all. */
  close(): Promise<void> {
    return (this.#closed ??= this.#places.take('', this.#size).then((free) => {
      free()
      return this.#clear()
    }))
  }

  async #clear(): Promise<void> {
    const idle = [...this.#idle]
    this.#idle.clear()
    await Promise.all(idle.map(end))
  }

  async #open(): Promise<Client> {
    const client = await this.#primary.connect()
    return client.on('error', () => this.#idle.delete(client) && void end(client))
  }
}

async function end(client: Client): Promise<void> {
  const timer = setTimeout(() => destroy(client), GOODBYE_MS)
  await client.end()
  clearTimeout(timer)
}
