import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { LEASE_MARGIN } from '../health/leader-term.ts'
import { EmbeddedRegistry } from '../registry/embedded.ts'
import { ForwardingRegistry } from '../registry/proxy.ts'
import { Keeper } from './keeper.ts'
import type { KeeperMessage, KeeperReply } from './messages.ts'
import type { KeeperHealth } from './roll-call.ts'
import type { RowStore } from './row-store.ts'

export interface ReplicatedRegistryParts {
  readonly env: Env
  readonly id: string
  readonly peers: readonly string[]
  readonly rows: RowStore
  readonly slots: number
  readonly leaseMs: number
  ask(peer: string, message: KeeperMessage): Promise<KeeperReply>
  failed(error: unknown): void
}

/**
 * One node of the cluster's Raft-replicated registry. Only the Raft leader serves calls. It replies once a majority has
 * stored the change and confirmed its leadership.
 */
export class ReplicatedRegistry extends ForwardingRegistry {
  readonly #parts: ReplicatedRegistryParts
  readonly #keeper: Keeper
  #cancelRecoveryEnd: CancelTimer = () => {}
  #leaderTerm: { readonly term: number; readonly registry: EmbeddedRegistry } | undefined

  /** @param KeeperClass lets tests substitute a faulty Raft implementation */
  constructor(parts: ReplicatedRegistryParts, KeeperClass = Keeper) {
    super()
    this.#parts = parts
    const { env, id, peers, rows } = parts
    this.#keeper = new KeeperClass({
      ...{ env, id, peers, store: rows },
      ask: (peer, message) => parts.ask(peer, message),
      elected: (term, silentMs) => {
        this.#beginTerm(term, silentMs).catch((error: unknown) => parts.failed(error))
      },
      deposed: () => this.#endTerm(),
      failed: (error) => parts.failed(error),
    })
  }

  get health(): KeeperHealth[] {
    return this.#keeper.health
  }

  start(): Promise<void> {
    return this.#keeper.start()
  }

  receive(message: KeeperMessage): Promise<KeeperReply> {
    return this.#keeper.receive(message)
  }

  async open(slots: number): Promise<void> {
    await this.forward((registry) => registry.open(slots))
  }

  async close(): Promise<void> {
    await this.#keeper.close()
  }

  get #leading() {
    if (this.#leaderTerm) return this.#leaderTerm
    throw skerryError('REGISTRY_ELSEWHERE', this.#keeper.leader || 'nobody leads at the moment')
  }

  protected async forward<T>(verb: (registry: EmbeddedRegistry) => Promise<T>): Promise<T> {
    const { term, registry } = this.#leading
    const answer = await verb(registry)
    await this.#keeper.confirm(term)
    return answer
  }

  async #beginTerm(term: number, silentMs: number): Promise<void> {
    const { env, rows, slots, leaseMs } = this.#parts
    // Commits the changes of earlier terms by an empty change of this term.
    await this.#keeper.write(term, [])
    const registry = new EmbeddedRegistry(env, {
      ...{ shared: true, leaseMs, openStore: async () => rows.store },
      write: (changed) => this.#keeper.write(term, changed),
    })
    registry.subscribe((notice) => this.listeners.notify(notice))
    await registry.open(slots)
    await this.#keeper.confirm(term)
    this.#leaderTerm = { term, registry }
    // By then, workers have re-registered the slot leases of earlier leaders, or those have
    // expired.
    const restMs = Math.max(0, leaseMs * LEASE_MARGIN - silentMs)
    this.#cancelRecoveryEnd = env.setTimer(restMs, () => {
      this.#endRecovery(registry).catch((error: unknown) => this.#parts.failed(error))
    })
  }

  #endTerm(): void {
    this.#leaderTerm = undefined
    this.#cancelRecoveryEnd()
  }

  async #endRecovery(registry: EmbeddedRegistry): Promise<void> {
    const { run, leadership } = await registry.head()
    await registry.endRecovery(leadership.term, run)
    await registry.publish({ type: 'changed' })
  }
}
