import { skerryError } from '../../core/errors.ts'
import { RegistryProxy, type StateVerb } from './proxy.ts'
import type { Given, Notice, Registry, Result } from './registry.ts'

/**
 * Wraps a registry client so that `open` can be retried. Each attempt creates a new client, since a failed client
 * stays closed.
 */
export class ReopeningRegistry extends RegistryProxy {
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

  async publish(notice: Notice): Promise<void> {
    await this.#current.publish(notice)
  }

  protected async call<V extends StateVerb>(verb: V, ...given: Given<V>): Promise<Result<V>> {
    type Method = (...given: Given<V>) => Promise<Result<V>>
    const registry = this.#current
    return (registry[verb] as Method).call(registry, ...given)
  }

  get #current(): Registry {
    if (this.#client) return this.#client
    throw skerryError('REGISTRY_UNAVAILABLE', 'it is not open yet')
  }
}
