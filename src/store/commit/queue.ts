import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import type { Env } from '../../core/env.ts'
import { type Steps, Turns } from '../../core/turns.ts'
import type { Group } from './group.ts'

/** The most write requests that may wait for a commit. Further ones are refused. */
export const MAX_QUEUED = 100_000

/** The maximum number of write requests in one group commit, which share one fsync. */
export const MAX_GROUP = 1024

/** Selects a request's lane, and orders it among other requests. */
export interface Place {
  /** True gives the request a commit of its own, and lets light requests overtake it. */
  readonly isHeavy?: boolean
  /** True keeps even a light request behind all earlier ones. */
  readonly isBehind?: boolean
  /** The peer or client whose requests never overtake each other. */
  readonly sender?: string | undefined
  /** While this returns false, the request runs again in the next commit of its lane. */
  readonly isDone?: () => boolean
}

interface Request {
  readonly run: (group: Group) => unknown
  readonly place: Place | undefined
  /** The request's position in the order of arrival. */
  readonly number: number
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  result?: unknown
  isAbandoned?: true
  committed?: () => void
  /** The request's changes lie between these positions in those of its commit. */
  span?: readonly [from: number, to: number]
  hasRangeDelete?: boolean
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
 *
 * Heavy requests wait in a lane of their own, and the lanes take turns. So a light request waits for one heavy commit
 * at most.
 */
export class CommitQueue {
  readonly #env: Env
  readonly #target: CommitTarget
  readonly #light: Request[] = []
  /** The heavy requests, and the later ones of their senders. */
  readonly #heavy: Request[] = []
  #heavyUnderWay: Request | undefined
  /** The number of pauses that keep heavy requests waiting. */
  #pauses = 0
  #count = 0
  #chore: { readonly run: () => Promise<void>; readonly number: number } | undefined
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
   * @throws SKERRY_STORE_CLOSED, SKERRY_STORE_BUSY, SKERRY_WRITE_FAILED, or any error of `run`
   */
  submit<T>(run: (group: Group) => T | Steps<T>, place?: Place): Promise<T> {
    if (this.#closed) return Promise.reject(skerryError('STORE_CLOSED'))
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal)
    const [light, heavy] = [this.#light, this.#heavy]
    if (light.length + heavy.length >= MAX_QUEUED) return Promise.reject(skerryError('STORE_BUSY'))
    const lane = place && (place.isHeavy || this.#followsHeavy(place)) ? heavy : light
    const result = new Promise<T>((resolve, reject) => {
      lane.push({ run, place, number: this.#count++, resolve, reject })
    })
    // Register the group's first write with the scheduler. Release it at the commit, so that view updates can run.
    if (lane === light && light.length === 1 && this.#env.awaitWrite) {
      const committed = new Promise<void>((resolve) => (light[0]!.committed = resolve))
      this.#env.awaitWrite(Promise.race([result, committed]), this.#heavyUnderWay !== undefined)
    }
    this.#draining ??= this.#drain()
    return result
  }

  #followsHeavy({ sender, isBehind }: Place): boolean {
    const isBefore = (other?: Request) =>
      other !== undefined && (isBehind || (sender !== undefined && other.place?.sender === sender))
    return isBefore(this.#heavyUnderWay) || this.#heavy.some(isBefore)
  }

  /** True while a heavy request must give way: a light one waits, or the heavy lane is paused. */
  get isAwaited(): boolean {
    return this.#light.length > 0 || this.#pauses > 0
  }

  /** Runs the storage engine's maintenance between two commits, in place of a heavy one. `run` must not reject. */
  schedule(run: () => Promise<void>): void {
    this.#chore ??= { run, number: this.#count++ }
    this.#draining ??= this.#drain()
  }

  /** Keeps heavy requests waiting until `end` resolves. */
  pause(end: Promise<void>): void {
    this.#pauses++
    void end.then(() => {
      this.#pauses--
      this.#draining ??= this.#drain()
    })
  }

  /** Rejects queued and future requests with the error, until {@link CommitQueue.accept} is called. */
  refuse(error: SkerryError): void {
    this.#refusal = error
    for (const { reject } of [...this.#light.splice(0), ...this.#heavy.splice(0)]) reject(error)
  }

  accept(): void {
    this.#refusal = undefined
  }

  /** Rejects the requests of the commit in flight. The commit itself continues, and may still succeed. */
  abandon(error: SkerryError): void {
    for (const request of this.#underWay)
      Object.assign(request, { isAbandoned: true }).reject(error)
  }

  /** Refuses further requests and finishes those that wait. */
  async close(): Promise<void> {
    this.#closed = true
    await (this.#draining ??= this.#drain())
  }

  async #drain(): Promise<void> {
    // Requests made in the same turn as the first one share its group.
    await Promise.resolve()
    const [light, heavy] = [this.#light, this.#heavy]
    const hasHeavy = () => heavy.length > 0 && (this.#pauses === 0 || this.#closed)
    for (let didChore = false; light.length > 0 || hasHeavy() || this.#chore;) {
      if (light.length > 0) await this.#commit(light, MAX_GROUP)
      // Keep maintenance and heavy requests behind earlier light ones, which may write the same path.
      const first = light[0]?.number ?? Infinity
      const [chore, isDue] = [this.#chore, hasHeavy() && heavy[0]!.number < first]
      didChore = chore !== undefined && chore.number < first && !(didChore && isDue)
      if (didChore) {
        this.#chore = undefined
        await chore!.run()
      } else if (isDue) {
        this.#heavyUnderWay = heavy[0]
        await this.#commit(heavy, 1)
        this.#heavyUnderWay = undefined
      }
    }
    this.#draining = undefined
  }

  async #commit(lane: Request[], most: number): Promise<void> {
    const group = this.#target.begin()
    const turns = new Turns(this.#env, true)
    const accepted = (this.#underWay = await turns.run(this.#gather(group, lane, most)))
    try {
      if (!group.isEmpty) await this.#target.commit(group, turns)
      if (group.hashed && lane === this.#heavy) this.pause(group.hashed)
      const hasRangeDeletes = accepted.some((request) => request.hasRangeDelete)
      for (const request of accepted) {
        const { place, result, span, isAbandoned, hasRangeDelete } = request
        request.committed?.()
        const delay = group.delayOf(...span!, hasRangeDelete || !hasRangeDeletes)
        if (place?.isDone?.() === false && !isAbandoned) lane.unshift(request)
        else request.resolve((delay?.then(() => result) ?? result) as never)
      }
    } catch (error) {
      const known = error instanceof SkerryError
      const failure = known ? error : skerryErrorFrom(error, 'WRITE_FAILED', messageOf(error))
      for (const { reject } of accepted) reject(failure)
    }
    this.#underWay = []
  }

  /** Runs as many queued requests as fit into one commit, and rejects each request that throws. */
  *#gather(group: Group, lane: Request[], most: number): Steps<Request[]> {
    const accepted: Request[] = []
    const offered = lane.splice(0, most)
    for (const [at, request] of offered.entries()) {
      if (group.isFull) {
        lane.unshift(...offered.slice(at))
        break
      }
      try {
        const [from, ranges] = [group.changes.length, group.rangeDeletes.length]
        request.result = yield* group.attempt(request.run, this.#target.admit)
        request.span = [from, group.changes.length]
        request.hasRangeDelete = group.rangeDeletes.length > ranges
        accepted.push(request)
      } catch (error) {
        request.reject(error)
      }
      yield
    }
    return accepted
  }
}
