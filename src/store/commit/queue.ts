import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import type { Env } from '../../core/env.ts'
import { type Steps, Turns } from '../../core/turns.ts'
import type { Group } from './group.ts'

/** The most write requests that may wait for the disk. Further ones are refused. */
const MAX_QUEUED = 100_000

/** The maximum number of write requests in one group commit, which share one fsync. */
const MAX_GROUP = 1024

/** Runs a request in the next group commit; see {@link CommitQueue.submit}. */
export type Submit = <T>(run: (group: Group) => T | Steps<T>) => Promise<T>

interface Request {
  readonly run: (group: Group) => unknown
  readonly isDone: (() => boolean) | undefined
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  result: unknown
}

export interface CommitTarget {
  begin(): Group
  /** Checks the request that was last added to the group commit. Throwing rejects that request. */
  readonly admit: (group: Group) => void
  /** Atomically persists a batch of writes, and then makes them visible to readers and listeners. */
  commit(group: Group, turns: Turns): Promise<void>
}

/**
 * A queue for group commit. While one group of requests is written to disk, new requests gather for the next group.
 * Many writers thus share the cost of one fsync. Preparing a large group yields to the event loop; readers see the old
 * state meanwhile.
 */
export class CommitQueue {
  readonly #env: Env
  readonly #target: CommitTarget
  #waiting: Request[] = []
  #draining: Promise<void> | undefined
  #underWay: readonly Request[] = []
  #refusal: SkerryError | undefined
  #closed = false

  constructor(env: Env, target: CommitTarget) {
    this.#env = env
    this.#target = target
  }

  /**
   * Runs `run` in the next group commit, and resolves to its result once that commit is durable.
   * @param isDone as long as this returns false, `run` is called again at the start of the following group commit
   * @throws SKERRY_STORE_CLOSED, SKERRY_STORE_BUSY, SKERRY_WRITE_FAILED, or any error of `run`
   */
  submit<T>(run: (group: Group) => T | Steps<T>, isDone?: () => boolean): Promise<T> {
    if (this.#closed) return Promise.reject(skerryError('STORE_CLOSED'))
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal)
    if (this.#waiting.length >= MAX_QUEUED) return Promise.reject(skerryError('STORE_BUSY'))
    return new Promise<T>((resolve, reject) => {
      this.#waiting.push({ run, isDone, resolve, reject, result: undefined })
      this.#draining ??= this.#drain()
    })
  }

  /** Rejects queued and future requests with the error, until {@link CommitQueue.accept} is called. */
  refuse(error: SkerryError): void {
    this.#refusal = error
    for (const request of this.#waiting.splice(0)) request.reject(error)
  }

  accept(): void {
    this.#refusal = undefined
  }

  /** Rejects the requests of the commit in flight. The commit itself continues, and may still succeed. */
  abandon(error: SkerryError): void {
    for (const request of this.#underWay) request.reject(error)
  }

  /** Refuses further requests and finishes those that wait. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#draining
  }

  async #drain(): Promise<void> {
    // Requests made in the same turn as the first one share its group.
    await Promise.resolve()
    while (this.#waiting.length > 0) await this.#commit()
    this.#underWay = []
    this.#draining = undefined
  }

  async #commit(): Promise<void> {
    const group = this.#target.begin()
    const turns = new Turns(this.#env, true)
    const accepted = (this.#underWay = await turns.run(this.#gather(group)))
    try {
      if (!group.isEmpty) await this.#target.commit(group, turns)
      const delay = group.delays.length > 0 ? Promise.all(group.delays) : undefined
      for (const request of accepted) {
        if (request.isDone?.() === false) this.#waiting.unshift(request)
        else request.resolve((delay?.then(() => request.result) ?? request.result) as never)
      }
    } catch (error) {
      const known = error instanceof SkerryError
      const failure = known ? error : skerryErrorFrom(error, 'WRITE_FAILED', messageOf(error))
      for (const { reject } of accepted) reject(failure)
    }
  }

  /** Runs as many queued requests as fit into one commit, and rejects each request that throws. */
  *#gather(group: Group): Steps<Request[]> {
    const accepted: Request[] = []
    const offered = this.#waiting.splice(0, MAX_GROUP)
    for (const [at, request] of offered.entries()) {
      if (group.isFull) {
        this.#waiting.unshift(...offered.slice(at))
        break
      }
      try {
        request.result = yield* group.attempt(request.run, this.#target.admit)
        accepted.push(request)
      } catch (error) {
        request.reject(error)
      }
      yield
    }
    return accepted
  }
}
