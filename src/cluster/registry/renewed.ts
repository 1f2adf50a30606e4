import { skerryError } from '../../core/errors.ts'
import { NoticeListeners } from './notices.ts'
import { type Given, type StateVerb, RegistryProxy, type Result } from './proxy.ts'
import type { Notice, Registry } from './registry.ts'

type Verb<V extends StateVerb> = (...given: Given<V>) => Promise<Result<V>>

/**
 * Wraps a registry client so that `open` can be retried. Each attempt creates a new client, since a failed client
 * stays closed.
 */
export class RenewedRegistry extends RegistryProxy {
  readonly #make: () => Registry
  readonly #listeners = new NoticeListeners()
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
    registry.subscribe((notice) => this.#listeners.notify(notice))
    await registry.open(slots)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#latest?.close()
  }

  async publish(notice: Notice): Promise<void> {
    await this.#opened.publish(notice)
  }

  subscribe(listener: (notice: Notice) => void): () => void {
    return this.#listeners.subscribe(listener)
  }

  protected async call<V extends StateVerb>(verb: V, ...given: Given<V>): Promise<Result<V>> {
    const registry = this.#opened
    return (registry[verb] as Verb<V>).apply(registry, given)
  }

  get #opened(): Registry {
    if (this.#latest) return this.#latest
    throw skerryError('REGISTRY_UNAVAILABLE', 'it is not open yet')
  }
}
