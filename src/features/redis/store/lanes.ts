import { getHeapStatistics } from 'node:v8'
import { sizeOf } from '../../../core/entry.ts'
import type { Env } from '../../../core/env.ts'
import { skerryError } from '../../../core/errors.ts'
import { HEAVY, PART, ROW_WEIGHT } from '../../../store/commit/loads.ts'
import { MAX_GROUP, MAX_QUEUED } from '../../../store/commit/queue.ts'
import type { Request, Work } from './attempt.ts'
import { type Committer, GATHER_MS } from './committer.ts'
import type { Keyspace, Peeked } from './keyspace.ts'
import { prioritized } from './priority.ts'

/** The limit on the stored records that one atomic request replaces, in bytes. */
const MAX_LOADED = Math.floor(getHeapStatistics().heap_size_limit / 8)

/** The limit on the entries that queued light requests merge by member, in characters. */
const MAX_MERGED = 128 * 1024

/** The size of the stored records from which a patch is heavy. */
const MAX_PATCHED = 256 * 1024

/** The size up to which a merge is too cheap to count. */
const TINY = 1024

/** Limits the bytes of stored records that one group commit fetches. The last request may exceed it. */
const MAX_UNLOADED = HEAVY / 2

/** Limits the estimated size, in characters, of a write that may jump the queue. */
const CHEAP = 4 * ROW_WEIGHT

/** The names of locks on things other than paths. A leading slash keeps them apart from paths. */
const [HEAVY_LANE, LEASE, SENDER, PATHLESS] = ['/heavy', '/lease', '/sender ', '/pathless']

/** A barrier in the queue of small writes. It writes nothing, and completes after all earlier writes. */
const BARRIER: Work<void> = { paths: [], isBehind: true, run: () => undefined }

interface Queued extends Request {
  /** The size of the request's stored records. */
  stored: number
  /** The size of those records that merge by member, except tiny ones. */
  merged: number
  /** False if the prefetch has left out some of those records. */
  isLoaded: boolean
}

/**
 * Schedules the write requests of one server. Light (small) requests share group commits. Heavy (large) requests are
 * prepared one at a time, while light commits go on.
 *
 * A heavy request locks its paths and its offline client. It also locks the leader lease if it needs that lease. A
 * later request waits for those locks, and adds its own. So dependent requests keep their order.
 */
export class Lanes {
  readonly #keyspace: Keyspace
  readonly #env: Env
  readonly #committer: Committer
  readonly #hashed: () => Promise<void>
  readonly #light: Queued[] = []
  readonly #blocked: Queued[] = []
  readonly #locks = new Set<string>()
  #toPrefetch = new Set<string>()
  #prefetching: Promise<ReadonlyMap<string, Peeked>> | undefined
  /** Settles after all prefetches so far. */
  #prefetched: Promise<unknown> = Promise.resolve()
  #draining: Promise<void> | undefined
  #unfinished = 0
  #closed = false
  #finished: () => void = () => undefined

  /** @param hashed resolves once the hash trees include the last heavy commit. Waiting for it bounds memory. */
  constructor(keyspace: Keyspace, env: Env, committer: Committer, hashed: () => Promise<void>) {
    this.#keyspace = keyspace
    this.#env = env
    this.#committer = committer
    this.#hashed = hashed
  }

  /**
   * Runs the operation in a commit, and resolves once Redis has stored the result.
   * @throws SKERRY_STORE_CLOSED, SKERRY_STORE_BUSY, SKERRY_REDIS_UNAVAILABLE, SKERRY_REDIS_FULL if not applied
   * @throws SKERRY_WRITE_UNCERTAIN if Redis did not reply
   * @throws SKERRY_WRITE_FAILED, SKERRY_WRITE_CONTENDED, SKERRY_WRITE_TOO_HEAVY, SKERRY_LEASE_LOST
   * @throws what the operation throws
   */
  async submit<T>(work: Work<T>): Promise<T> {
    if (this.#closed) throw skerryError('STORE_CLOSED')
    if (this.#unfinished >= MAX_QUEUED) throw skerryError('STORE_BUSY')
    this.#unfinished++
    try {
      const records = await this.#prefetch([work])
      return await new Promise<T>((resolve, reject) => {
        this.#place(withRecords(requestFor(work, resolve, reject), records))
      })
    } finally {
      if (--this.#unfinished === 0) this.#finished()
    }
  }

  /** Refuses further work, and finishes pending requests. */
  async close(): Promise<void> {
    this.#closed = true
    if (this.#unfinished > 0) await new Promise<void>((resolve) => (this.#finished = resolve))
  }

  /**
   * Fetches the records of requests that may be light. Calls within one event loop turn share a round trip, and all
   * calls resolve in order.
   */
  #prefetch(works: readonly Work<unknown>[]): Promise<ReadonlyMap<string, Peeked>> {
    for (const work of works) {
      if (!isHeavy(work, 0)) for (const path of work.paths) this.#toPrefetch.add(path)
    }
    if (this.#prefetching !== undefined) return this.#prefetching
    const before = this.#prefetched
    const prefetching = Promise.resolve().then(async () => {
      const all = [...this.#toPrefetch]
      this.#toPrefetch = new Set()
      this.#prefetching = undefined
      const [records] = await Promise.all([this.#keyspace.peek(all), before])
      return new Map(all.map((path, at) => [path, records[at]]))
    })
    this.#prefetched = Promise.allSettled([before, prefetching]).then(() => undefined)
    return (this.#prefetching = this.#prioritized(prefetching))
  }

  #prioritized<T>(roundTrip: Promise<T>): Promise<T> {
    return prioritized(this.#env, roundTrip, this.#locks.has(HEAVY_LANE))
  }

  #place(request: Queued): void {
    const { work, stored } = request
    const heavy = isHeavy(work, stored) || this.#mergesTooMuch(request)
    const locks = heavy || this.#locks.size > 0 ? locksOf(work, heavy) : []
    const isBlocked = locks.some((lock) => this.#locks.has(lock))
    if (!heavy && !isBlocked) return this.#enqueue(request)
    for (const lock of locks) this.#locks.add(lock)
    if (isBlocked) this.#blocked.push(request)
    else void this.#runHeavy(request)
  }

  /** True if the request would make the light requests merge too much. A merge is slow for the size of its entry. */
  #mergesTooMuch({ merged }: Queued): boolean {
    return merged > 0 && this.#light.reduce((sum, each) => sum + each.merged, merged) > MAX_MERGED
  }

  #enqueue(request: Queued): void {
    this.#light.push(request)
    this.#draining ??= this.#drain()
  }

  async #drain(): Promise<void> {
    // Let requests of the same event-loop turn share a group commit.
    await Promise.resolve()
    for (let fromMs = this.#env.monotonicMs(); this.#light.length > 0;) {
      const hasBacklog = await this.#prioritized(this.#commitGroup(MAX_GROUP))
      if (hasBacklog && this.#env.monotonicMs() - fromMs < GATHER_MS) continue
      const cheap = hasBacklog ? this.#promoteCheap() : 0
      if (cheap > 0) await this.#prioritized(this.#commitGroup(cheap))
      fromMs = this.#env.monotonicMs()
    }
    this.#draining = undefined
  }

  /** Moves small writes to the head of the queue, unless they depend on an earlier write. Returns their number. */
  #promoteCheap(): number {
    const taken = new Set<string>()
    const [cheap, rest] = [[] as Queued[], [] as Queued[]]
    for (const request of this.#light.splice(0)) {
      const { work, stored } = request
      // Give all pushes one lock, so that they keep their order. Their paths are generated only in the commit.
      const locks = [...locksOf(work, false), ...(work.paths.length === 0 ? [PATHLESS] : [])]
      const isFree = !work.isBehind && !work.fenced && !locks.some((lock) => taken.has(lock))
      const lane = isFree && weightOf(work, stored) <= CHEAP ? cheap : rest
      lane.push(request)
      for (const lock of locks) taken.add(lock)
    }
    cheap.sort((a, b) => weightOf(a.work, a.stored) - weightOf(b.work, b.stored))
    for (const request of [...cheap, ...rest]) this.#light.push(request)
    return Math.min(cheap.length, MAX_GROUP)
  }

  /** Commits at most `most` queued writes as a group. Resolves to true if the group had no room for all of them. */
  async #commitGroup(most: number): Promise<boolean> {
    let [count, unloaded] = [0, 0]
    for (const { stored, isLoaded } of this.#light) {
      if (!isLoaded) unloaded += stored
      if (++count === most || unloaded >= MAX_UNLOADED) break
    }
    const group = this.#light.splice(0, count)
    const isCut = this.#light.length > 0
    try {
      if (unloaded > 0) await this.#load(group.filter(({ isLoaded }) => !isLoaded))
      const postponed = await this.#committer.commit(group)
      this.#light.unshift(...postponed)
      return isCut || postponed.length > 0
    } catch (error) {
      for (const { reject } of group) reject(error)
      return isCut
    }
  }

  async #load(requests: readonly Queued[]): Promise<void> {
    const paths = [...new Set(requests.flatMap(({ work }) => work.paths))]
    const found = await this.#keyspace.heldMany(paths)
    const records = new Map(paths.map((path, at) => [path, found[at]]))
    for (const request of requests) withRecords(request, records)
  }

  async #runHeavy({ work, resolve, reject }: Queued): Promise<void> {
    // Wait for all earlier light requests. Ignore a failure of their commit, since their callers get it.
    await new Promise((done) => this.#enqueue(requestFor(BARRIER, done, done)))
    await this.#commitAlone(work).then((result) => resolve(result as never), reject)
    await this.#unblock()
  }

  async #commitAlone<T>(work: Work<T>): Promise<T> {
    await this.#hashed()
    if (work.paths.length > 1) {
      let stored = 0
      for (const size of (await this.#keyspace.sizesOf(work.paths)).values()) stored += size
      if (work.inHalves && weightOf(work, stored) > PART) {
        return work.inHalves((half) => this.#commitAlone(half))
      }
      if (work.mayBeRefused && stored > MAX_LOADED) throw skerryError('WRITE_TOO_HEAVY', MAX_LOADED)
    }
    return new Promise<T>((resolve, reject) => {
      const request = requestFor(work, resolve, reject)
      this.#load([request])
        .then(() => this.#committer.commitHeavy(request))
        .catch(reject)
    })
  }

  /** Releases all locks, and schedules the blocked requests again. Rereads their records, which may have changed. */
  async #unblock(): Promise<void> {
    const works = this.#blocked.map(({ work }) => work)
    const [prefetch] = await Promise.allSettled([this.#prefetch(works)])
    this.#locks.clear()
    for (const [at, request] of this.#blocked.splice(0).entries()) {
      if (at >= works.length) this.#place(request)
      else if (prefetch.status === 'rejected') request.reject(prefetch.reason)
      else this.#place(withRecords(request, prefetch.value))
    }
  }
}

function requestFor<T>(work: Work<T>, resolve: (result: T) => void, reject: Queued['reject']) {
  const loaded: Queued['loaded'] = new Map()
  return { work, resolve, reject, loaded, attempts: 0, stored: 0, merged: 0, isLoaded: true }
}

/** Gives a request its records, and notes their size. */
function withRecords(request: Queued, records: ReadonlyMap<string, Peeked>): Queued {
  request.stored = request.merged = 0
  request.isLoaded = true
  for (const path of request.work.paths) {
    const record = records.get(path)
    if (typeof record === 'number') request.isLoaded = false
    else request.loaded.set(path, record)
    const size = typeof record === 'object' ? sizeOf(record.entry) : (record ?? 0)
    request.stored += size
    if (typeof record === 'object' && record.entry.members && size > TINY) request.merged += size
  }
  return request
}

function weightOf({ paths, characters = 0 }: Work<unknown>, stored: number): number {
  return ROW_WEIGHT * paths.length + characters + stored
}

function isHeavy(work: Work<unknown>, stored: number): boolean {
  if (work.patches && stored >= MAX_PATCHED) return true
  return work.isHeavy === true || weightOf(work, stored) >= HEAVY
}

function locksOf({ paths, fenced, sender }: Work<unknown>, isHeavy: boolean): string[] {
  const others = [isHeavy && HEAVY_LANE, fenced && LEASE, sender && SENDER + sender]
  return [...others.filter((lock) => typeof lock === 'string'), ...paths]
}
