import { backoffMs } from '../../core/backoff.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { sleep } from '../../core/sleep.ts'
import type { Right } from '../registry/registry.ts'

import { type CheckpointContext, checkpointOf, type JobCheckpoint } from './checkpoints.ts'

export type { JobCheckpoint }

export interface Job {
  /**
   * Aborted when the job must end: its key was reassigned or removed, or the worker is stopping.
   */
  readonly signal: AbortSignal
  /** A fencing token, higher than that of every earlier worker on this key. */
  readonly epoch: number
  /** The progress of the job, kept across workers. */
  readonly checkpoint: JobCheckpoint
}

/** The application's function for one job. `key` names the job. It should return soon after `job.signal` is aborted. */
export type JobFunction = (key: string, job: Job) => unknown

interface JobContext extends CheckpointContext {
  /** Returns the work keys that the worker owns now, each with its hash slot and fencing token. */
  keys(): ReadonlyMap<string, Right>
  failed(error: unknown): void
}

interface Running {
  readonly right: Right
  readonly abort: AbortController
  ended: Promise<void>
}

export class Jobs {
  readonly #worker: JobContext
  readonly #work: JobFunction
  readonly #running = new Map<string, Running>()

  constructor(worker: JobContext, work: JobFunction) {
    this.#worker = worker
    this.#work = work
  }

  reconcile(): void {
    const keys = this.#worker.keys()
    for (const [key, { right, abort }] of this.#running) {
      if (keys.get(key)?.epoch !== right.epoch) abort.abort()
    }
    for (const [key, right] of keys) if (!this.#running.has(key)) this.#start(key, right)
  }

  /** Aborts the running jobs of the given hash slots. Resolves once those jobs have finished. */
  async end(slots: readonly Right[]): Promise<void> {
    const numbers = new Set(slots.map(({ slot }) => slot))
    const ending = [...this.#running.values()].filter(({ right }) => numbers.has(right.slot))
    for (const { abort } of ending) abort.abort()
    await Promise.all(ending.map(({ ended }) => ended))
  }

  #start(key: string, right: Right): void {
    const running: Running = { right, abort: new AbortController(), ended: Promise.resolve() }
    this.#running.set(key, running)
    running.ended = this.#run(key, running).finally(() => {
      this.#running.delete(key)
      // The key may have been reassigned here while the job was ending.
      this.reconcile()
    })
  }

  /**
   * Runs a job, and retries it after errors. Resolves only once the job is aborted, so that a finished job is not
   * started again.
   */
  async #run(key: string, { right, abort }: Running): Promise<void> {
    const { signal } = abort
    const job = { signal, epoch: right.epoch, checkpoint: checkpointOf(this.#worker, key, right) }
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        await this.#work(key, job)
        break
      } catch (error) {
        if (signal.aborted) return
        this.#worker.failed(skerryError('JOB_FAILED', key, messageOf(error)))
        const { env } = this.#worker
        await sleep(env, backoffMs(failures, env.random()), signal)
      }
    }
    await aborted(signal)
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
