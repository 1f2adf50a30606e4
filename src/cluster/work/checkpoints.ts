import { type Env, elapsedMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { Registry, Right } from '../registry/registry.ts'

const RETRY_MS = 200

export interface CheckpointsParts {
  readonly env: Env
  readonly registry: Registry
  readonly options: { readonly leaseMs: number }
}

export interface CheckpointsHost {
  session(): string | undefined
  /** True while the worker holds the slot's lease, including during a handover. */
  mayWrite(right: Right): boolean
  /** Triggers an immediate heartbeat, which re-registers the worker's slots after a registry restart. */
  look(): void
}

/** Reads and writes a worker's checkpoints. Retries for one lease period while the registry is unreachable. */
export class WorkerCheckpoints {
  readonly #parts: CheckpointsParts
  readonly #host: CheckpointsHost

  constructor(parts: CheckpointsParts, host: CheckpointsHost) {
    this.#parts = parts
    this.#host = host
  }

  read(key: string): Promise<string | undefined> {
    return this.#withRetries(async (registry) => ({ text: await registry.checkpoint?.(key) })).then(
      ({ text }) => text,
    )
  }

  async write(key: string, right: Right, text: string): Promise<void> {
    const answer = await this.#withRetries(async (registry) => {
      const session = this.#host.session()
      if (session === undefined || !this.#host.mayWrite(right)) return 'moved'
      const saved = await registry.saveCheckpoint?.(session, right, { key, text })
      if (saved !== 'unknown') return saved
      this.#host.look()
      return undefined
    })
    if (answer === 'moved') throw skerryError('JOB_MOVED', key)
  }

  /** Retries a registry call until it returns a result, for at most one lease period. */
  async #withRetries<T>(step: (registry: Registry) => Promise<T | undefined>): Promise<T> {
    const { env, registry, options } = this.#parts
    if (!registry.checkpoint || !registry.saveCheckpoint) {
      throw skerryError('REGISTRY_UNAVAILABLE', 'it keeps no checkpoints')
    }
    const until = elapsedMs(env) + options.leaseMs
    for (;;) {
      try {
        const answer = await step(registry)
        if (answer !== undefined) return answer
        if (elapsedMs(env) >= until) throw skerryError('REGISTRY_UNAVAILABLE', 'it recovers')
      } catch (error) {
        if (elapsedMs(env) >= until) throw error
      }
      await new Promise<void>((resolve) => void env.setTimer(RETRY_MS, resolve))
    }
  }
}
