import { Agents } from '../http-exchange.ts'
import { askKeeper } from '../keepers/http.ts'
import { KeptRegistry } from '../keepers/registry.ts'
import { RowStore } from '../keepers/row-store.ts'
import type { ResolvedClusterOptions } from '../options.ts'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { openEngine } from '../../store/sqlite.ts'
import { LocalStore } from '../../store/local.ts'
import type { PeerTls } from '../../server/access/tls.ts'
import type { PeerHeaders } from '../../server/trust/credentials.ts'

export interface KeepingParts {
  readonly env: Env
  readonly options: ResolvedClusterOptions
  readonly directory: string | undefined
  readonly headers: PeerHeaders
  readonly tls: PeerTls | undefined
  failed(error: unknown): void
}

/** This node's replica of a Raft-replicated registry, with its store and connections. */
export class Keeping {
  readonly registry: KeptRegistry
  readonly store: LocalStore
  readonly #agents: Agents

  constructor(registry: KeptRegistry, store: LocalStore, agents: Agents) {
    this.registry = registry
    this.store = store
    this.#agents = agents
  }

  /**
   * @param own this node's address
   * @param all the addresses of all registry nodes
   * @throws SKERRY_OPTION_INVALID without a data directory: a node that forgets its vote could help elect two leaders
   */
  static async start(parts: KeepingParts, own: string, all: readonly string[]): Promise<Keeping> {
    const { env, options, directory, headers, tls } = parts
    if (directory === undefined) {
      const why = 'nodes that keep the registry together need a data directory'
      throw skerryError('OPTION_INVALID', 'registry', all.join(), why)
    }
    const store = await LocalStore.open(await openEngine(directory), env)
    const agents = new Agents()
    const { name, slots, leaseMs } = options
    const registry = new KeptRegistry({
      ...{ env, id: own, peers: all.filter((url) => url !== own), slots, leaseMs },
      rows: new RowStore(store),
      ask: (url, message) => askKeeper({ url, name, headers, tls }, message, agents),
      failed: (error) => parts.failed(error),
    })
    await registry.start()
    return new Keeping(registry, store, agents)
  }

  async close(): Promise<void> {
    await this.registry.close()
    this.#agents.destroy()
    await this.store.close()
  }
}
