import { type Env, elapsedMs } from '../../core/env.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { sleep } from '../../core/sleep.ts'
import type { Registry, Right } from '../registry/registry.ts'

/** Maximum length of a checkpoint's JSON, in characters. */
const CHECKPOINT_MAX = 65_536
const RETRY_MS = 200

/**
 * The saved progress of a job. It is kept when the job moves to another worker. It is deleted when the key that
 * identifies the job is removed from the cluster.
 */
export interface JobCheckpoint {
  /** Reads the last saved value; undefined if there is none. */
  get(): Promise<unknown>
  /**
   * Saves a value whose JSON has at most 65,536 characters.
   *
   * @throws SKERRY_JOB_MOVED if this worker no longer owns the key; nothing was written
   * @throws SKERRY_CHECKPOINT_INVALID
   */
  set(value: unknown): Promise<void>
}

/** The worker's services that a job needs to save its progress. */
export interface CheckpointContext {
  readonly env: Env
  readonly registry: Registry
  readonly leaseMs: number
  /** Returns the worker's session id, or undefined if the worker has lost `right`, its lease on a hash slot. */
  sessionFor(right: Right): string | undefined
  /** Sends the worker's heartbeat at once, so that it quickly restores a session lost in a registry restart. */
  beatNow(): void
}

export function checkpointOf(worker: CheckpointContext, key: string, right: Right): JobCheckpoint {
  const { registry } = worker
  return {
    async get() {
      const { text } = await retried(worker, async () => ({
        text: await registry.checkpoint?.(key),
      }))
      return text === undefined ? undefined : (JSON.parse(text) as unknown)
    },
    async set(value) {
      const text = textOf(value)
      const answer = await retried(worker, async () => {
        const session = worker.sessionFor(right)
        if (session === undefined) return 'moved'
        const saved = await registry.saveCheckpoint?.(session, right, { key, text })
        if (saved !== 'unknown') return saved
        worker.beatNow()
        return undefined
      })
      if (answer === 'moved') throw skerryError('JOB_MOVED', key)
    },
  }
}

/** Retries `call`, a request to the cluster registry, until it returns a value. Gives up after `leaseMs`. */
async function retried<T>(
  { env, registry, leaseMs }: CheckpointContext,
  call: () => Promise<T | undefined>,
): Promise<T> {
  if (!registry.checkpoint || !registry.saveCheckpoint) {
    throw skerryError('REGISTRY_UNAVAILABLE', 'it keeps no checkpoints')
  }
  const until = elapsedMs(env) + leaseMs
  for (;;) {
    try {
      const answer = await call()
      if (answer !== undefined) return answer
      if (elapsedMs(env) >= until) throw skerryError('REGISTRY_UNAVAILABLE', 'it recovers')
    } catch (error) {
      if (elapsedMs(env) >= until) throw error
    }
    await sleep(env, RETRY_MS)
  }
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
