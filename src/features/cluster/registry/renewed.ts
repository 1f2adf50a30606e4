import { skerryError } from '../../../core/errors.ts'
import { ForwardingRegistry } from './proxy.ts'
import type { Registry } from './registry.ts'

/**
 * Wraps a registry client so that `open` can be retried. Each attempt creates a new client, since a failed client
 * stays closed.
 */
export class RenewedRegistry extends ForwardingRegistry {
  readonly #make: () => Registry
  #latest: Registry | undefined
  #isClosed = false

  constructor(make: () => Registry) {
    super()
    this.#make = make
  }

  async open(slots: number): Promise<void> {
    await this.#latest?.close()
    if (this.#isClosed) throw skerryError('CLUSTER_CLOSED')
    const registry = this.#make()
    this.#latest = registry
    registry.subscribe((notice) => this.listeners.notify(notice))
    await registry.open(slots)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#latest?.close()
  }

  protected async forward<T>(call: (registry: Registry) => Promise<T>): Promise<T> {
    if (this.#latest) return call(this.#latest)
    throw skerryError('REGISTRY_UNAVAILABLE', 'it is not open yet')
  }
}
