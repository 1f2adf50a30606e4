import { type Env, elapsedMs } from '../../core/env.ts'
import { skerryError, SkerryError } from '../../core/errors.ts'
import { Pledge } from '../../core/pledge.ts'
import { NoticeListeners } from '../registry/notices.ts'
import { type Given, type StateVerb, RegistryProxy, type Result } from '../registry/proxy.ts'
import type { Notice, Registry } from '../registry/registry.ts'

type Verb<V extends StateVerb> = (...given: Given<V>) => Promise<Result<V>>

/** Time limit for finding the leader. */
const SEARCH_MS = 4_000
/** Time without a reply from the leader before searching for a new leader. */
const DOUBT_MS = 500
/** Pause between two polls of a node during the search for the leader. */
const PAUSE_MS = 200

interface Lead {
  readonly registry: Registry
  /** Rejected once another leader is found, so that pending calls are retried there. */
  readonly lasting: Pledge<never>
}

/** Client of a Raft-replicated registry. Sends each call to the current leader. */
export class SeveralRegistry extends RegistryProxy {
  readonly #env: Env
  readonly #makes: readonly (() => Registry)[]
  readonly #listeners = new NoticeListeners()
  #lead: Lead | undefined
  #search: Promise<void> | undefined
  #slots = 0
  #isClosed = false

  /** @param connectors a client factory for each registry node */
  constructor(env: Env, makes: readonly (() => Registry)[]) {
    super()
    this.#env = env
    this.#makes = makes
  }

  async open(slots: number): Promise<void> {
    this.#slots = slots
    await this.#ask((registry) => registry.head())
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#lead?.lasting.reject(skerryError('CLUSTER_CLOSED'))
    await this.#lead?.registry.close()
  }

  async publish(notice: Notice): Promise<void> {
    await this.#ask((registry) => registry.publish(notice))
  }

  subscribe(listener: (notice: Notice) => void): () => void {
    return this.#listeners.subscribe(listener)
  }

  protected call<V extends StateVerb>(verb: V, ...given: Given<V>): Promise<Result<V>> {
    return this.#ask((registry) => (registry[verb] as Verb<V>).apply(registry, given))
  }

  /** Sends a call to the leader, and again after a failure. All calls are safe to repeat. */
  async #ask<T>(verb: (registry: Registry) => Promise<T>): Promise<T> {
    const until = elapsedMs(this.#env) + SEARCH_MS
    for (;;) {
      if (this.#isClosed) throw skerryError('CLUSTER_CLOSED')
      const lead = this.#lead
      try {
        if (lead) return await this.#askLead(lead, verb)
        await this.#find(lead)
      } catch (error) {
        if (isLasting(error) || elapsedMs(this.#env) >= until) throw error
        if (lead && this.#lead === lead) await this.#find(lead).catch(() => undefined)
      }
    }
  }

  async #askLead<T>(lead: Lead, verb: (registry: Registry) => Promise<T>): Promise<T> {
    const cancel = this.#env.setTimer(DOUBT_MS, () => {
      this.#find(lead).catch(() => undefined)
    })
    try {
      return await Promise.race([verb(lead.registry), lead.lasting.promise])
    } finally {
      cancel()
    }
  }

  /**
   * Searches for the leader, unless `lost` was replaced already. Concurrent calls share one search.
   */
  #find(lost: Lead | undefined): Promise<void> {
    if (this.#lead !== lost) return Promise.resolve()
    this.#search ??= this.#askAll().finally(() => (this.#search = undefined))
    return this.#search
  }

  /** Polls all nodes until one accepts `open`; only the leader does. */
  async #askAll(): Promise<void> {
    const until = elapsedMs(this.#env) + SEARCH_MS
    const found = new Pledge<Registry>()
    let isOver = false
    void found.promise.finally(() => (isOver = true)).catch(() => undefined)
    const askOne = async (make: () => Registry): Promise<void> => {
      while (!isOver && !this.#isClosed) {
        const registry = make()
        try {
          await registry.open(this.#slots)
          if (isOver) await registry.close()
          return found.resolve(registry)
        } catch (error) {
          await registry.close()
          if (isLasting(error) || elapsedMs(this.#env) >= until) found.reject(error as Error)
        }
        await new Promise<void>((resolve) => void this.#env.setTimer(PAUSE_MS, resolve))
      }
      found.reject(skerryError('CLUSTER_CLOSED'))
    }
    for (const make of this.#makes) void askOne(make)
    const registry = await found.promise
    const lost = this.#lead
    registry.subscribe((notice) => this.#listeners.notify(notice))
    this.#lead = { registry, lasting: new Pledge() }
    lost?.lasting.reject(skerryError('REGISTRY_UNAVAILABLE', 'another node leads by now'))
    await lost?.registry.close()
    if (this.#isClosed) await registry.close()
  }
}

/** True if retrying on another registry node would fail with the same error. */
function isLasting(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_CLUSTER_MISMATCH'
}
