import { type Env, elapsedMs } from '../../core/env.ts'
import { skerryError, SkerryError } from '../../core/errors.ts'
import { sleep } from '../../core/sleep.ts'
import { Deferred } from '../../core/deferred.ts'
import { ForwardingRegistry } from '../registry/proxy.ts'
import type { Registry } from '../registry/registry.ts'

const SEARCH_MS = 4_000
/** The timeout for a reply from the Raft leader. After it, the client searches for a new leader. */
const SILENCE_MS = 500
const PAUSE_MS = 200

interface LeaderConnection {
  readonly registry: Registry
  /** The leader's position in the list of keepers. */
  readonly index: number
  /** Fails each unanswered call, so that it is retried on a new leader. */
  readonly pending: Set<(error: Error) => void>
}

/** Client of a Raft-replicated registry. Sends each call to the current leader. */
export class KeepersClient extends ForwardingRegistry {
  readonly #env: Env
  readonly #connectors: readonly (() => Registry)[]
  #leader: LeaderConnection | undefined
  #search: Promise<void> | undefined
  #slots = 0
  #isClosed = false

  /**
   * Creates a client for a membership registry replicated on several nodes.
   * @param connectors one function per node, which creates a client for that node
   */
  constructor(env: Env, connectors: readonly (() => Registry)[]) {
    super()
    this.#env = env
    this.#connectors = connectors
  }

  async open(slots: number): Promise<void> {
    this.#slots = slots
    await this.forward((registry) => registry.head())
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await abandon(this.#leader, skerryError('CLUSTER_CLOSED'))
  }

  /** Runs a registry operation on the leader, and retries on failure. All registry operations are idempotent. */
  protected async forward<T>(verb: (registry: Registry) => Promise<T>): Promise<T> {
    const until = elapsedMs(this.#env) + SEARCH_MS
    for (;;) {
      if (this.#isClosed) throw skerryError('CLUSTER_CLOSED')
      const leader = this.#leader
      try {
        if (leader) return await this.#askLeader(leader, verb)
        await this.#findLeader(leader)
      } catch (error) {
        if (isPermanent(error) || elapsedMs(this.#env) >= until) throw error
        if (leader && this.#leader === leader) await this.#findLeader(leader).catch(() => undefined)
      }
    }
  }

  async #askLeader<T>(
    leader: LeaderConnection,
    verb: (registry: Registry) => Promise<T>,
  ): Promise<T> {
    const cancel = this.#env.setTimer(SILENCE_MS, () => {
      this.#findLeader(leader).catch(() => undefined)
    })
    const answer = new Deferred<T>()
    leader.pending.add(answer.reject)
    try {
      verb(leader.registry).then(answer.resolve, answer.reject)
      return await answer.promise
    } finally {
      leader.pending.delete(answer.reject)
      cancel()
    }
  }

  /**
   * Searches for the current Raft leader after the connection `lost` has failed. Does nothing if a new connection has
   * replaced it already. Concurrent calls share one search.
   */
  #findLeader(lost: LeaderConnection | undefined): Promise<void> {
    if (this.#leader !== lost) return Promise.resolve()
    this.#search ??= this.#pollAll().finally(() => (this.#search = undefined))
    return this.#search
  }

  /** Finds the leader by polling all nodes: only the leader accepts an `open` call. */
  async #pollAll(): Promise<void> {
    const until = elapsedMs(this.#env) + SEARCH_MS
    const found = new Deferred<LeaderConnection>()
    let isOver = false
    void found.promise.finally(() => (isOver = true)).catch(() => undefined)
    const poll = async (make: () => Registry, index: number): Promise<void> => {
      while (!isOver && !this.#isClosed) {
        const registry = make()
        try {
          await registry.open(this.#slots)
          if (isOver) await registry.close()
          return found.resolve({ registry, index, pending: new Set() })
        } catch (error) {
          await registry.close()
          if (isPermanent(error) || elapsedMs(this.#env) >= until) found.reject(error as Error)
        }
        await sleep(this.#env, PAUSE_MS)
      }
      found.reject(skerryError('CLUSTER_CLOSED'))
    }
    this.#connectors.forEach((make, index) => void poll(make, index))
    const leader = await found.promise
    const known = this.#leader
    // A leader that is merely slow keeps its calls. Sending them again would slow it further.
    if (this.#isClosed || leader.index === known?.index) return leader.registry.close()
    leader.registry.subscribe((notice) => this.listeners.notify(notice))
    this.#leader = leader
    await abandon(known, skerryError('REGISTRY_UNAVAILABLE', 'another node leads by now'))
  }
}

async function abandon(leader: LeaderConnection | undefined, error: Error): Promise<void> {
  for (const fail of leader?.pending ?? []) fail(error)
  await leader?.registry.close()
}

function isPermanent(error: unknown): boolean {
  return error instanceof SkerryError && error.code === 'SKERRY_CLUSTER_MISMATCH'
}
