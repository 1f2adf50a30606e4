import { skerryError } from '../../core/errors.ts'
import { ForwardingRegistry } from './proxy.ts'
import type { Registry } from './registry.ts'

/**
 * Wraps a registry client so that `open` can be retried. Each attempt creates a new client, since a failed client
 * stays closed.
 */
export class ReopeningRegistry extends ForwardingRegistry {
  readonly #createClient: () => Registry
  #client: Registry | undefined
  #isClosed = false

  constructor(make: () => Registry) {
    super()
    this.#createClient = make
  }

  async open(slots: number): Promise<void> {
    await this.#client?.close()
    if (this.#isClosed) throw skerryError('CLUSTER_CLOSED')
    const registry = this.#createClient()
    this.#client = registry
    registry.subscribe((notice) => this.listeners.notify(notice))
    await registry.open(slots)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#client?.close()
  }

  protected async forward<T>(call: (registry: Registry) => Promise<T>): Promise<T> {
    if (this.#client) return call(this.#client)
    throw skerryError('REGISTRY_UNAVAILABLE', 'it is not open yet')
  }
}
