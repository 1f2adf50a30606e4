import { backoffMs } from '../../core/backoff.ts'
import type { Env } from '../../core/env.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import type { Right } from '../registry/registry.ts'

/** Maximum length of a checkpoint's JSON, in characters. */
const CHECKPOINT_MAX = 65_536

export interface Job {
  /** Aborted once the job must end: its key moves or was released, or the worker stops. */
  readonly signal: AbortSignal
  /** A fencing token, higher than that of every earlier worker on this key. */
  readonly epoch: number
  /** The progress of the job, kept across workers. */
  readonly checkpoint: JobCheckpoint
}

/** A value that moves with a job from worker to worker, until the key is released. */
export interface JobCheckpoint {
  /** Reads the last saved value; undefined if there is none. */
  get(): Promise<unknown>
  /**
   * Saves a value whose JSON has at most 65,536 characters.
   * @throws SKERRY_JOB_MOVED if this worker no longer owns the key; nothing was written
   * @throws SKERRY_CHECKPOINT_INVALID
   */
  set(value: unknown): Promise<void>
}

/** Works on one key until `job.signal` is aborted. */
export type JobFunction = (key: string, job: Job) => unknown

export interface JobsHost {
  readonly env: Env
  /** The worker's current keys, each with its slot and epoch. */
  keys(): ReadonlyMap<string, Right>
  readCheckpoint(key: string): Promise<string | undefined>
  writeCheckpoint(key: string, right: Right, text: string): Promise<void>
  failed(error: unknown): void
}

interface Running {
  readonly right: Right
  readonly abort: AbortController
  ended: Promise<void>
}

export class Jobs {
  readonly #host: JobsHost
  readonly #work: JobFunction
  readonly #running = new Map<string, Running>()

  constructor(host: JobsHost, work: JobFunction) {
    this.#host = host
    this.#work = work
  }

  /** Starts jobs for new keys, and aborts those of lost keys. */
  reconcile(): void {
    const keys = this.#host.keys()
    for (const [key, { right, abort }] of this.#running) {
      if (keys.get(key)?.epoch !== right.epoch) abort.abort()
    }
    for (const [key, right] of keys) if (!this.#running.has(key)) this.#start(key, right)
  }

  /** Ends the jobs of these slots. Resolves once all have returned. */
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

  /** Runs a job with retries. Resolves only after the abort, so that a finished job is not started again. */
  async #run(key: string, { right, abort }: Running): Promise<void> {
    const { signal } = abort
    const job = { signal, epoch: right.epoch, checkpoint: this.#checkpoint(key, right) }
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        await this.#work(key, job)
        break
      } catch (error) {
        // Errors after an abort are expected.
        if (signal.aborted) return
        this.#host.failed(skerryError('JOB_FAILED', key, messageOf(error)))
        await this.#pause(backoffMs(failures, this.#host.env.random()), signal)
      }
    }
    await aborted(signal)
  }

  #pause(delayMs: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        signal.removeEventListener('abort', end)
        resolve()
      }
      const cancel = this.#host.env.setTimer(delayMs, end)
      signal.addEventListener('abort', end)
    })
  }

  #checkpoint(key: string, right: Right): JobCheckpoint {
    return {
      get: async () => {
        const text = await this.#host.readCheckpoint(key)
        return text === undefined ? undefined : (JSON.parse(text) as unknown)
      },
      set: async (value) => this.#host.writeCheckpoint(key, right, textOf(value)),
    }
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

function textOf(value: unknown): string {
  let why = 'it has no JSON form'
  try {
    const text = JSON.stringify(value) as string | undefined
    if (text !== undefined && text.length <= CHECKPOINT_MAX) return text
    if (text !== undefined) why = `it has ${text.length} characters of at most ${CHECKPOINT_MAX}`
  } catch (error) {
    why = messageOf(error)
  }
  throw skerryError('CHECKPOINT_INVALID', why)
}
