import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import type { Env } from '../../core/env.ts'
import { FairQueue } from './fair-queue.ts'
import type { Group } from './group.ts'

/** The most write requests that may wait for a commit. Further ones are refused. */
export const MAX_QUEUED = 100_000

/** The maximum number of write requests in one group commit, which share one fsync. */
export const MAX_GROUP = 1024

/**
 * The time after which a group commit accepts no more requests, since a short patch or a refused write may be slow too.
 */
export const GATHER_MS = 30

export interface SubmitOptions {
  /** The remote caller of the request. Default: this process, which includes its links. */
  readonly caller?: string | undefined
  /** While this returns false, the request runs again in a further commit, ahead of its caller's later ones. */
  readonly isDone?: () => boolean
}

/** Runs a request in a group commit; see {@link CommitQueue.submit}. */
export type Submit = <T>(
  run: (group: Group) => T | Promise<T>,
  options?: SubmitOptions,
) => Promise<T>

interface Request {
  readonly run: (group: Group) => unknown
  readonly caller: string
  isDone: (() => boolean) | undefined
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  result?: unknown
}

export interface CommitTarget {
  /** Runs a group while no other server can commit. Absent if the store has no other server. */
  readonly inTurn?: (<T>(group: () => Promise<T>) => Promise<T>) | undefined
  begin(): Group
  /** Checks the request that was last added to the group commit. Throwing rejects that request. */
  readonly admit: (group: Group) => void
  /** Atomically persists a batch of writes, and then makes them visible to readers and listeners. */
  commit(group: Group): Promise<void>
}

/**
 * A queue for group commit. While one group of requests is written to disk, new requests gather for the next group.
 * Many writers thus share the cost of one fsync. Preparing a large group yields to the event loop; readers see the old
 * state meanwhile.
 *
 * The requests of one caller run in the order of their arrival, whatever their size. Callers take turns, so one with
 * many slow requests delays another by few of them.
 */
export class CommitQueue {
  readonly #env: Env
  readonly #target: CommitTarget
  readonly #waiting = new FairQueue<Request>()
  #draining: Promise<void> | undefined
  #underWay: readonly Request[] = []
  #underWaySinceMs = 0
  #refusal: SkerryError | undefined
  #closed = false

  constructor(env: Env, target: CommitTarget) {
    this.#env = env
    this.#target = target
  }

  /**
   * Runs `run` in the next group commit, and resolves to its result once that commit is durable.
   * @throws SKERRY_STORE_CLOSED, SKERRY_STORE_BUSY, SKERRY_WRITE_FAILED, or any error of `run`
   */
  submit<T>(
    run: (group: Group) => T | Promise<T>,
    { caller = '', isDone }: SubmitOptions = {},
  ): Promise<T> {
    if (this.#closed) return Promise.reject(skerryError('STORE_CLOSED'))
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal)
    if (this.#waiting.size >= MAX_QUEUED) return Promise.reject(skerryError('STORE_BUSY'))
    return new Promise<T>((resolve, reject) => {
      this.#waiting.push({ run, caller, isDone, resolve, reject })
      this.#draining ??= this.#drain(caller !== '')
    })
  }

  /** How long the commit in flight has taken so far; 0 if there is none. */
  get waitedMs(): number {
    return this.#underWay.length === 0 ? 0 : this.#env.monotonicMs() - this.#underWaySinceMs
  }

  /** Rejects queued and future requests with the error, until {@link CommitQueue.accept} is called. */
  refuse(error: SkerryError): void {
    this.#refusal = error
    this.#rejectAll(error)
  }

  accept(): void {
    this.#refusal = undefined
  }

  /** Rejects the requests of the commit in flight. The commit itself continues, and may still succeed. */
  abandon(error: SkerryError): void {
    for (const request of this.#underWay)
      Object.assign(request, { isDone: undefined }).reject(error)
  }

  /** Refuses further requests and finishes those that wait. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#draining
  }

  async #drain(isRemote: boolean): Promise<void> {
    // Wait, so that requests share a group commit: local ones for a microtask, remote ones until all sockets are read.
    await (isRemote ? this.#env.nextSlice?.(true) : undefined)
    while (this.#waiting.size > 0) {
      const turn = this.#target.inTurn?.(() => this.#runGroup())
      const wasFull = await (turn?.catch((error: unknown) => this.#rejectAll(error)) ??
        this.#runGroup())
      // Yield, since a commit that changes nothing, or one in memory, never returns to the event loop.
      if (wasFull) await this.#env.nextSlice?.(true)
    }
    this.#draining = undefined
  }

  /**
   * Runs requests until the group is full, rejects each that throws, and commits. Resolves to true if some are left.
   */
  async #runGroup(): Promise<boolean> {
    const group = this.#target.begin()
    const offered = this.#waiting.take(MAX_GROUP)
    const staged: Request[] = []
    const endMs = this.#env.monotonicMs() + GATHER_MS
    let count = 0
    for (const request of offered) {
      count++
      const rollBack = group.savepoint()
      try {
        const result = request.run(group)
        request.result = result instanceof Promise ? await result : result
        this.#target.admit(group)
        staged.push(request)
        if (request.isDone?.() === false) break
      } catch (error) {
        rollBack()
        request.reject(error)
      }
      if (group.isFull || this.#env.monotonicMs() >= endMs) break
    }
    const wasFull = count < offered.length
    if (wasFull) this.#waiting.putBack(offered.slice(count))
    // The disk may have failed while those were out of the queue.
    if (this.#refusal !== undefined) this.#rejectAll(this.#refusal)
    await this.#commit(group, staged)
    return wasFull
  }

  /** Makes a group durable, and answers its requests. */
  async #commit(group: Group, staged: readonly Request[]): Promise<void> {
    this.#underWay = staged
    this.#underWaySinceMs = this.#env.monotonicMs()
    try {
      if (!group.isEmpty) await this.#target.commit(group)
      if (group.delays.length > 0) await Promise.allSettled(group.delays)
      for (const request of staged) {
        if (request.isDone?.() === false) this.#waiting.resume(request)
        else request.resolve(request.result as never)
      }
    } catch (error) {
      const known = error instanceof SkerryError
      const failure = known ? error : skerryErrorFrom(error, 'WRITE_FAILED', messageOf(error))
      for (const { reject } of staged) reject(failure)
    }
    this.#underWay = []
  }

  #rejectAll(error: unknown): undefined {
    for (const { reject } of this.#waiting.take()) reject(error)
  }
}
