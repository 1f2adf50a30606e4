import { sizeOf } from '../../../core/entry.ts'
import type { HybridClock } from '../../../core/hlc.ts'
import { messageOf, type SkerryError, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import type { Env } from '../../../core/env.ts'
import { Turns } from '../../../core/turns.ts'
import { ClockCache } from '../../../store/reads/cache.ts'
import type { GroupContext } from '../../../store/commit/group-context.ts'
import type { Group } from '../../../store/commit/group.ts'
import type { EngineOp } from '../../../store/engine.ts'
import type { Held } from '../../../store/held.ts'
import { isRefusal } from '../connection.ts'
import {
  type Accepted,
  type Attempt,
  attempt,
  mayTryAgain,
  type Request,
  type Work,
} from './attempt.ts'
import type { Grant } from './clock.ts'
import { commitArguments, readOutcome, storageOps } from './commit.ts'
import type { GcUpdate } from './gc-metadata.ts'
import type { Point } from './head.ts'
import type { RedisHealth } from './health.ts'
import type { Keyspace } from './keyspace.ts'
import type { CommitNotice } from './follower.ts'
import { packSteps, stepsOf } from './steps.ts'

/** The most requests that may wait for Redis. Further ones are refused. */
const MAX_QUEUED = 100_000

/** The most requests that share one commit. */
const MAX_GROUP = 1024

/** The number of extra timestamps that a commit reserves for a retry, in case the retry needs more. */
const SPARE_STAMPS = 16

/** Size of the record cache, in characters of paths and data. */
const CACHE_CHARACTERS = 8 * 1024 * 1024
const RECORD_OVERHEAD = 200

export interface CommitHost {
  readonly env: Env
  readonly server: string
  readonly clock: HybridClock
  readonly health: RedisHealth
  seq(): number
  term(): string | undefined
  gcRevision(): number
  /** Reloads the metadata about purged tombstones, after Redis refused a commit because the cached copy was stale. */
  reloadGcMetadata(): Promise<void>
  context(): Omit<GroupContext, 'held' | 'clock'>
  committed(group: Group, reached: CommitNotice, gc: GcUpdate): void
  /** Brings this server's change feed id up to date, after Redis rejected a commit because of data loss or a new id. */
  syncEpoch(): Promise<void>
}

/**
 * Optimistic group commit. Writes are computed locally from prefetched records, and a Lua script applies them only if
 * those records are unchanged. The next commit's records are fetched while a commit is in flight.
 */
export class Committer {
  readonly #keyspace: Keyspace
  readonly #host: CommitHost
  #toPrefetch = new Set<string>()
  #prefetching: Promise<ReadonlyMap<string, Held | undefined>> | undefined
  #cache = new ClockCache<Held>(CACHE_CHARACTERS)
  #waiting: Request[] = []
  #draining: Promise<void> | undefined
  #unfinished = 0
  #commits = 0
  /** The id of the commit awaiting Redis's reply. `notified` is set if pub/sub announces the commit first. */
  #sent: { readonly commit: number; notified?: { from: Point; to: Point } } = { commit: 0 }
  #closed = false
  #finished: () => void = () => undefined

  constructor(keyspace: Keyspace, host: CommitHost) {
    this.#keyspace = keyspace
    this.#host = host
  }

  /**
   * Runs the operation in a group commit, and resolves once Redis has stored the result.
   * @throws SKERRY_STORE_CLOSED, SKERRY_STORE_BUSY, SKERRY_REDIS_UNAVAILABLE, SKERRY_REDIS_FULL if not applied
   * @throws SKERRY_WRITE_UNCERTAIN if Redis did not reply
   * @throws SKERRY_WRITE_FAILED, SKERRY_WRITE_CONTENDED, SKERRY_LEASE_LOST, or what the operation throws
   */
  async submit<T>(work: Work<T>): Promise<T> {
    if (this.#closed) throw skerryError('STORE_CLOSED')
    if (this.#unfinished >= MAX_QUEUED) throw skerryError('STORE_BUSY')
    this.#unfinished++
    try {
      const records = await this.#prefetch(work.paths)
      const loaded = new Map(work.paths.map((path) => [path, records.get(path)]))
      return await new Promise<T>((resolve, reject) => {
        this.#waiting.push({ work, resolve, reject, loaded, attempts: 0 })
        this.#draining ??= this.#drain()
      })
    } finally {
      if (--this.#unfinished === 0) this.#finished()
    }
  }

  known(path: string): Held | undefined {
    return this.#cache.get(path)
  }

  cache(held: Held): void {
    const { entry } = held
    this.#cache.set(entry.path, held, sizeOf(entry) + RECORD_OVERHEAD)
  }

  /** Removes a purged tombstone from the cache, unless a newer record is cached. */
  collected(path: string, seq: number): void {
    if (this.#cache.get(path)?.seq === seq) this.#cache.delete(path)
  }

  forget(): void {
    this.#cache = new ClockCache(CACHE_CHARACTERS)
  }

  /**
   * Notes that pub/sub has announced the commit in flight, in case Redis's reply is lost. Returns false if the
   * announcement is about an earlier commit.
   */
  notified(commit: number, at: { from: Point; to: Point }): boolean {
    if (commit !== this.#sent.commit) return false
    this.#sent.notified = at
    return true
  }

  /** Refuses further work, and finishes pending requests. */
  async close(): Promise<void> {
    this.#closed = true
    if (this.#unfinished > 0) await new Promise<void>((resolve) => (this.#finished = resolve))
  }

  /**
   * Fetches the records of these paths from Redis. Calls within one event loop turn share a round trip, and resolve in
   * order.
   */
  #prefetch(paths: readonly string[]): Promise<ReadonlyMap<string, Held | undefined>> {
    for (const path of paths) this.#toPrefetch.add(path)
    return (this.#prefetching ??= Promise.resolve().then(async () => {
      const all = [...this.#toPrefetch]
      this.#toPrefetch = new Set()
      this.#prefetching = undefined
      const records = all.length === 0 ? [] : await this.#keyspace.heldMany(all)
      return new Map(all.map((path, i) => [path, records[i]]))
    }))
  }

  async #drain(): Promise<void> {
    // Lets requests of the same event-loop turn share a group commit.
    await Promise.resolve()
    while (this.#waiting.length > 0) await this.#commit(this.#waiting.splice(0, MAX_GROUP))
    this.#draining = undefined
  }

  async #commit(requests: readonly Request[]): Promise<void> {
    let grant: Grant | undefined
    let rest = requests
    while (rest.length > 0) {
      const turns = new Turns(this.#host.env, true)
      const tried = await this.#attempt(rest, grant, turns)
      grant = undefined
      const { group, accepted, clock } = tried
      if (accepted.length === 0) return
      // Fenced work goes to Redis even without changes, to verify the lease and the GC revision.
      const fenced = accepted.some(({ request }) => request.work.fenced === true)
      if (group.isEmpty && !fenced) return accepted.forEach(settle)
      const ops = await turns.run(storageOps(group, this.#host.env.hash))
      const outcome = await this.#send(tried, ops, turns)
      if (outcome === undefined) return
      rest = accepted.map(({ request }) => request)
      if (outcome.kind === 'done') return this.#done(tried, ops, outcome)
      if (outcome.kind === 'stamps') {
        grant = { first: outcome.first, count: clock.issued + SPARE_STAMPS }
      } else if (outcome.kind === 'conflict') {
        rest = this.#withoutConflicts(tried, outcome.records)
      } else if (outcome.kind === 'fenced') {
        rest = refuse(rest, ({ work }) => work.fenced === true)
      } else {
        rest = await this.#reload(rest, outcome.kind)
      }
    }
  }

  async #attempt(requests: readonly Request[], grant: Grant | undefined, turns: Turns) {
    const steps = attempt(requests, {
      clock: this.#host.clock,
      grant,
      context: this.#host.context(),
      provisional: this.#host.seq(),
      gcRevision: this.#host.gcRevision(),
      known: (path) => this.#cache.get(path),
    })
    const tried = await turns.run(steps)
    this.#waiting.unshift(...tried.postponed)
    return tried
  }

  /** Sends a commit. On failure, rejects its requests and returns undefined. */
  async #send(tried: Attempt, ops: readonly EngineOp[], turns: Turns) {
    const { group, accepted, clock, readSet, provisional, gcRevision } = tried
    const sent = (this.#sent = { commit: ++this.#commits })
    const { server } = this.#host
    const works = accepted.map(({ request }) => request.work)
    const encoding = commitArguments({
      group,
      ops,
      readSet,
      provisional,
      seen: this.#host.seq(),
      term: works.some(({ fenced }) => fenced) ? (this.#host.term() ?? '-') : '',
      server,
      gcRevision,
      first: clock.first,
      stamps: clock.issued + SPARE_STAMPS,
      mark: clock.mark,
      channel: this.#keyspace.channel,
      commit: sent.commit,
      message: packSteps(group, provisional),
    })
    const given = await turns.run(encoding)
    try {
      return readOutcome(await this.#keyspace.binaryScript('skerryCommit', given))
    } catch (error) {
      const { notified } = sent as { notified?: { from: Point; to: Point } }
      if (notified !== undefined) return { kind: 'done' as const, ...notified }
      const failure = failureOf(error)
      if (failure.code === 'SKERRY_REDIS_FULL') this.#host.health.noteOutOfMemory()
      for (const { request } of accepted) request.reject(failure)
      return undefined
    } finally {
      this.#sent = { commit: 0 }
    }
  }

  #done(
    { group, accepted, provisional, gcRevision }: Attempt,
    ops: readonly EngineOp[],
    { from, to }: { from: Point; to: Point },
  ): void {
    const renumber = (seq: number): number =>
      seq > provisional ? seq - provisional + from.seq : seq
    for (const path of group.collected.keys()) this.#cache.delete(path)
    for (const held of group.records.values()) {
      const seq = renumber(held.seq)
      this.cache(seq === held.seq ? held : { ...held, seq })
    }
    const steps = stepsOf(group, provisional, from.seq)
    this.#host.committed(group, { from, to, steps }, { revision: gcRevision, ops })
    for (const { request, result } of accepted) {
      request.resolve((request.work.renumbered?.(result, renumber) ?? result) as never)
    }
  }

  #withoutConflicts(
    { group, accepted }: Attempt,
    records: ReadonlyMap<string, Held | undefined>,
  ): Request[] {
    for (const [path, held] of records) {
      if (held === undefined) this.#cache.delete(path)
      else this.cache(held)
    }
    const postponed: Request[] = []
    const rest: Request[] = []
    for (const { request, from, to } of accepted) {
      const issued = group.changes.slice(from, to).map(({ entry }) => entry.path)
      const touched = [...request.work.paths, ...issued].filter((path) => records.has(path))
      for (const path of touched) request.loaded.set(path, records.get(path))
      if (touched.length === 0) rest.push(request)
      else if (mayTryAgain(request)) postponed.push(request)
    }
    this.#waiting.unshift(...postponed)
    return rest
  }

  /**
   * Reloads cached metadata after Redis rejected a commit as stale. Returns the requests to retry.
   * @param what `epoch` to reload the change feed's id, `gc` to reload the metadata on purged tombstones
   */
  async #reload(requests: readonly Request[], what: 'epoch' | 'gc'): Promise<readonly Request[]> {
    try {
      await (what === 'gc' ? this.#host.reloadGcMetadata() : this.#host.syncEpoch())
    } catch (error) {
      for (const { reject } of requests) reject(error)
      return []
    }
    return requests.filter(mayTryAgain)
  }
}

function failureOf(error: unknown): SkerryError {
  if (!isRefusal(error)) return skerryErrorFrom(error, 'WRITE_UNCERTAIN', messageOf(error))
  const reply = messageOf((error as Error).cause)
  if (reply.startsWith('OOM')) return skerryErrorFrom(error, 'REDIS_FULL')
  // These errors last only during a failover, so callers should retry.
  const isTransient = /^(NOREPLICAS|READONLY|LOADING|MASTERDOWN)/.test(reply)
  return skerryErrorFrom(error, isTransient ? 'REDIS_UNAVAILABLE' : 'WRITE_FAILED', reply)
}

function settle({ request, result }: Accepted): void {
  request.resolve(result as never)
}

function refuse(requests: readonly Request[], when: (request: Request) => boolean): Request[] {
  return requests.filter((request) => {
    const refused = when(request)
    if (refused) request.reject(skerryError('LEASE_LOST'))
    return !refused
  })
}
