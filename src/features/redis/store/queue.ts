import { getHeapStatistics } from 'node:v8'
import { skerryError } from '../../../core/errors.ts'
import { FairQueue } from '../../../store/commit/fair-queue.ts'
import { MAX_GROUP, MAX_QUEUED } from '../../../store/commit/queue.ts'
import type { StoredVersion } from '../../../store/stored-version.ts'
import type { Request, Work } from './attempt.ts'
import type { Committer } from './committer.ts'
import type { Keyspace } from './keyspace.ts'

/** The limit on the stored records that one atomic request replaces, in bytes. */
const MAX_LOADED = Math.floor(getHeapStatistics().heap_size_limit / 8)

/** The bytes of records from which a request that need not be atomic takes several commits. */
const MAX_PART = 8 * 1024 * 1024

/** Limits the records that are read for one group. A single request may exceed it. */
const GROUP = { paths: 2048, bytes: 2 * 1024 * 1024 }

/**
 * The commit queue of one server. It reads the records of a group of requests, and then commits the group. The requests
 * of one caller take effect in the order of their arrival, and callers take turns.
 */
export class RedisQueue {
  readonly #keyspace: Keyspace
  readonly #committer: Committer
  readonly #waiting = new FairQueue<Request>()
  #draining: Promise<void> | undefined
  #closed = false

  constructor(keyspace: Keyspace, committer: Committer) {
    this.#keyspace = keyspace
    this.#committer = committer
  }

  /**
   * Runs the operation in a commit, and resolves once Redis has stored the result.
   * @throws SKERRY_STORE_CLOSED, SKERRY_STORE_BUSY, SKERRY_REDIS_UNAVAILABLE, SKERRY_REDIS_FULL if not applied
   * @throws SKERRY_WRITE_UNCERTAIN if Redis did not reply
   * @throws SKERRY_WRITE_FAILED, SKERRY_WRITE_CONTENDED, SKERRY_WRITE_TOO_HEAVY, SKERRY_LEASE_LOST
   * @throws what the operation throws
   */
  submit<T>(work: Work<T>): Promise<T> {
    if (this.#closed) return Promise.reject(skerryError('STORE_CLOSED'))
    if (this.#waiting.size >= MAX_QUEUED) return Promise.reject(skerryError('STORE_BUSY'))
    return new Promise<T>((resolve, reject) => {
      this.#waiting.push(requestFor(work, resolve, reject))
      this.#draining ??= this.#drain()
    })
  }

  /** Refuses further work, and finishes pending requests. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#draining
  }

  async #drain(): Promise<void> {
    // Let requests of the same event-loop turn share a group commit.
    await Promise.resolve()
    while (this.#waiting.size > 0) {
      const offered = this.#waiting.take(MAX_GROUP)
      try {
        this.#waiting.putBack(await this.#commitSome(offered))
      } catch (error) {
        // Refuse the waiting requests too, or each group would wait for a timeout of its own.
        for (const { reject } of [...offered, ...this.#waiting.take()]) reject(error)
      }
    }
    this.#draining = undefined
  }

  /** Commits the first requests as a group, and resolves to the others. */
  async #commitSome(offered: readonly Request[]): Promise<Request[]> {
    const candidates = firstWithin(offered, GROUP.paths, ({ work }) => work.paths.length)
    const paths = pathsOf(candidates)
    const records = new Map<string, StoredVersion | undefined>()
    /** The sizes of the records that did not fit into the first reply. */
    const unread = new Map<string, number>()
    for (const [at, found] of (await this.#keyspace.peek(paths)).entries()) {
      if (typeof found === 'number') unread.set(paths[at]!, found)
      else records.set(paths[at]!, found)
    }
    const bytesOf = (request: Request): number =>
      unread.size === 0
        ? 0
        : pathsOf([request]).reduce((sum, path) => sum + (unread.get(path) ?? 0), 0)
    if (await this.#settleOversized(offered[0]!, bytesOf(offered[0]!))) return offered.slice(1)
    const group = firstWithin(
      candidates,
      GROUP.bytes,
      (request) => bytesOf(request) + (request.work.characters ?? 0),
    )
    const missing = pathsOf(group).filter((path) => unread.has(path))
    for (const [at, found] of (await this.#keyspace.storedMany(missing)).entries())
      records.set(missing[at]!, found)
    return [...(await this.#committer.commit(group, records)), ...offered.slice(group.length)]
  }

  /** Splits or refuses a request whose records need too much memory. Resolves to false if it did neither. */
  async #settleOversized({ work, resolve, reject }: Request, bytes: number): Promise<boolean> {
    if (work.paths.length <= 1) return false
    const isLarge = bytes + (work.characters ?? 0) > MAX_PART || work.paths.length > GROUP.paths
    if (work.inHalves && isLarge) {
      await work
        .inHalves((half) => this.#commitAlone(half))
        .then((result) => resolve(result as never), reject)
      return true
    }
    if (!work.mayBeRefused || bytes <= MAX_LOADED) return false
    reject(skerryError('WRITE_TOO_HEAVY', MAX_LOADED))
    return true
  }

  #commitAlone<T>(work: Work<T>): Promise<T> {
    const commit = async (rest: readonly Request[]): Promise<void> => {
      while (rest.length > 0) rest = await this.#commitSome(rest)
    }
    return new Promise(
      (resolve, reject) => void commit([requestFor(work, resolve, reject)]).catch(reject),
    )
  }
}

function requestFor<T>(
  work: Work<T>,
  resolve: (result: T) => void,
  reject: Request['reject'],
): Request {
  return { work, caller: work.caller ?? '', resolve, reject, attempts: 0 }
}

function pathsOf(requests: readonly Request[]): string[] {
  return [...new Set(requests.flatMap(({ work }) => work.paths))]
}

/** Returns the first requests whose sizes add up to `limit` at most, and at least one. */
function firstWithin(
  requests: readonly Request[],
  limit: number,
  size: (request: Request) => number,
): readonly Request[] {
  const end = requests.findIndex((request) => (limit -= size(request)) < 0)
  return end === -1 ? requests : requests.slice(0, Math.max(1, end))
}
