import { sizeOf } from '../../../core/entry.ts'
import type { HybridClock } from '../../../core/hlc.ts'
import { messageOf, type SkerryError, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { SharedTuples } from '../../../core/merge/merge.ts'
import type { Env } from '../../../core/env.ts'
import { TimeSlice } from '../../../core/time-slice.ts'
import { GATHER_MS } from '../../../store/commit/queue.ts'
import { ClockCache } from '../../../store/reads/cache.ts'
import type { GroupContext } from '../../../store/commit/group-context.ts'
import type { Group } from '../../../store/commit/group.ts'
import type { EngineOp } from '../../../store/engine.ts'
import type { StoredVersion } from '../../../store/stored-version.ts'
import { isRefusal } from '../../../cluster/redis/connection.ts'
import {
  type Accepted,
  type Attempt,
  attempt,
  type AttemptContext,
  mayTryAgain,
  type Request,
} from './attempt.ts'
import type { Grant } from './clock.ts'
import { type Commit, commitArguments, readOutcome, storageOps } from './commit.ts'
import { changesGcMetadata, type GcUpdate } from './gc-metadata.ts'
import type { RedisHealth } from './health.ts'
import type { Keyspace } from './keyspace.ts'
import type { CommitNotice } from './follower.ts'
import { packSteps, stepsOf } from './steps.ts'

/** The number of extra timestamps that a commit reserves for a retry, in case the retry needs more. */
const SPARE_TIMESTAMPS = 16

/** Size of the record cache, in characters of paths and data. */
const CACHE_CHARACTERS = 8 * 1024 * 1024
const RECORD_OVERHEAD = 200

type Reached = Pick<CommitNotice, 'from' | 'to'>

export interface CommitHost {
  readonly env: Env
  readonly server: string
  readonly clock: HybridClock
  readonly health: RedisHealth
  seq(): number
  epoch(): string
  term(): string | undefined
  gcRevision(): number
  /** Reloads the metadata about purged tombstones, after Redis refused a commit because the cached copy was stale. */
  reloadGcMetadata(): Promise<void>
  context(): Omit<GroupContext, 'held' | 'clock' | 'slice' | 'note'>
  /** Passes a commit to the listeners. */
  committed(group: Group, reached: CommitNotice, gc: GcUpdate): void
  /** Brings this server's change feed id up to date, after Redis rejected a commit because of data loss or a new id. */
  syncEpoch(): Promise<void>
}

/**
 * Optimistic group commit. Writes are computed locally from prefetched records, and a Lua script applies them only if
 * those records are unchanged.
 */
export class Committer {
  readonly #tuples = new SharedTuples()
  readonly #keyspace: Keyspace
  readonly #host: CommitHost
  #cache = new ClockCache<StoredVersion>(CACHE_CHARACTERS)
  #commits = 0
  /** The commits in flight, by id. The value holds a commit's feed positions once pub/sub has announced it. */
  readonly #sent = new Map<number, Reached | undefined>()

  constructor(keyspace: Keyspace, host: CommitHost) {
    this.#keyspace = keyspace
    this.#host = host
  }

  known(path: string): StoredVersion | undefined {
    return this.#cache.get(path)
  }

  cache(stored: StoredVersion): void {
    const { entry } = stored
    this.#cache.set(entry.path, stored, sizeOf(entry) + RECORD_OVERHEAD)
  }

  /** Removes a purged tombstone from the cache, unless a newer record is cached. */
  collected(path: string, seq: number): void {
    if (this.#cache.get(path)?.seq === seq) this.#cache.delete(path)
  }

  forget(): void {
    this.#cache = new ClockCache(CACHE_CHARACTERS)
  }

  /**
   * Records that pub/sub has announced the commit in flight, in case Redis's reply is lost. Returns false if the
   * announcement is about an earlier commit.
   */
  notified(commit: number, reached: Reached): boolean {
    if (!this.#sent.has(commit)) return false
    this.#sent.set(commit, reached)
    return true
  }

  /**
   * Commits as many of the requests as it can, and settles them. Resolves to the requests that must wait for a later
   * commit.
   * @param records the stored records at the requests' paths
   */
  async commit(
    requests: readonly Request[],
    records: Map<string, StoredVersion | undefined>,
  ): Promise<Request[]> {
    const postponed: Request[] = []
    let grant: Grant | undefined
    let rest = requests
    while (rest.length > 0) {
      const tried = await attempt(rest, this.#attemptContext(grant, records))
      postponed.unshift(...tried.postponed)
      grant = undefined
      const outcome = await this.#store(tried)
      if (outcome === undefined) break
      rest = tried.accepted.map(({ request }) => request)
      if (outcome.kind === 'stamps') {
        grant = { first: outcome.first, count: tried.clock.issued + SPARE_TIMESTAMPS }
      } else if (outcome.kind === 'conflict') {
        for (const [path, stored] of outcome.records) records.set(path, stored)
        const { free, behind } = splitByConflict(tried, outcome.records)
        postponed.unshift(...behind)
        rest = free
      } else if (outcome.kind === 'fenced') {
        rest = refuse(rest, ({ work }) => work.fenced === true)
      } else {
        rest = await this.#reload(rest, outcome.kind)
      }
    }
    return postponed
  }

  /** Sends a prepared commit, and settles its requests. Resolves to the reason if Redis rejects the commit as stale. */
  async #store(tried: Attempt) {
    const { group, accepted } = tried
    // Send a leader-only request even if it changes nothing. Redis must check the lease and the tombstone metadata.
    const fenced = accepted.some(({ request }) => request.work.fenced === true)
    if (accepted.length === 0 || (group.isEmpty && !fenced)) return void accepted.forEach(settle)
    const ops = await storageOps(group, this.#host.env.hash)
    const gc = { revision: tried.gcRevision, ops: ops.filter(changesGcMetadata) }
    const outcome = await this.#send(tried, ops)
    if (outcome?.kind !== 'done') return outcome
    await this.#done(tried, gc, { from: outcome.from, to: outcome.to })
    return undefined
  }

  #attemptContext(grant: Grant | undefined, records: AttemptContext['records']): AttemptContext {
    const { env } = this.#host
    const endMs = env.monotonicMs() + GATHER_MS
    return {
      isOverdue: () => env.monotonicMs() >= endMs,
      clock: this.#host.clock,
      grant,
      note: (key) => this.#keyspace.data(key),
      context: { ...this.#host.context(), slice: new TimeSlice(env, true) },
      seq: this.#host.seq(),
      gcRevision: this.#host.gcRevision(),
      records,
    }
  }

  /** Sends a commit. On failure, rejects its requests and returns undefined. */
  async #send(tried: Attempt, ops: readonly EngineOp[]) {
    const { group, accepted, clock, readSet, provisional, gcRevision } = tried
    const commit = ++this.#commits
    const { server } = this.#host
    const works = accepted.map(({ request }) => request.work)
    const staged: Commit = {
      group,
      ops,
      readSet,
      notes: [...tried.notes, ...works.flatMap(({ notes }) => [...(notes?.values ?? [])])],
      provisional,
      seen: this.#host.seq(),
      term: works.some(({ fenced }) => fenced) ? (this.#host.term() ?? '-') : '',
      server,
      gcRevision,
      first: clock.first,
      stamps: clock.issued + SPARE_TIMESTAMPS,
      mark: clock.mark,
      channel: this.#keyspace.channel,
      commit,
      message: packSteps(group, provisional, this.#tuples),
      tuples: this.#tuples,
    }
    const given = commitArguments(staged)
    this.#sent.set(commit, undefined)
    try {
      return readOutcome(await this.#keyspace.binaryScript('skerryCommit', given))
    } catch (error) {
      const notified = this.#sent.get(commit)
      if (notified !== undefined) return { kind: 'done' as const, ...notified }
      const failure = failureOf(error)
      if (failure.code === 'SKERRY_REDIS_FULL') this.#host.health.noteOutOfMemory()
      for (const { request } of accepted) request.reject(failure)
      return undefined
    } finally {
      this.#sent.delete(commit)
    }
  }

  async #done(
    { group, accepted, provisional }: Attempt,
    gc: GcUpdate,
    reached: Omit<CommitNotice, 'steps'>,
  ): Promise<void> {
    const shift = reached.to.seq - group.seq
    const renumber = (seq: number): number => (seq > provisional ? seq + shift : seq)
    for (const path of group.collected.keys()) this.#cache.delete(path)
    for (const stored of group.records.values()) {
      const seq = renumber(stored.seq)
      this.cache(seq === stored.seq ? stored : { ...stored, seq })
    }
    const steps = stepsOf(group, provisional, provisional + shift)
    this.#host.committed(group, { ...reached, steps, delay: group.delay }, gc)
    if (group.delays.length > 0) await Promise.allSettled(group.delays)
    for (const { request, result } of accepted) {
      request.resolve((request.work.renumbered?.(result, renumber) ?? result) as never)
    }
  }

  /**
   * Reloads cached metadata after Redis rejected a commit as stale. Returns the requests to retry.
   * @param what the change feed's id, the metadata on purged tombstones, or the metadata records of the requests
   */
  async #reload(requests: readonly Request[], what: 'epoch' | 'gc' | 'notes'): Promise<Request[]> {
    try {
      if (what === 'notes')
        await Promise.all(requests.flatMap(({ work }) => work.notes?.load() ?? []))
      else await (what === 'gc' ? this.#host.reloadGcMetadata() : this.#host.syncEpoch())
    } catch (error) {
      for (const { reject } of requests) reject(error)
      return []
    }
    return requests.filter(mayTryAgain)
  }
}

/** Sets aside each request whose paths another server has changed, and the later requests of its caller. */
function splitByConflict({ group, accepted }: Attempt, changed: ReadonlyMap<string, unknown>) {
  const [free, behind] = [[] as Request[], [] as Request[]]
  const callers = new Set<string>()
  for (const { request, from, to } of accepted) {
    const written = group.changes.slice(from, to).map(({ entry }) => entry.path)
    const isHit = [...request.work.paths, ...written].some((path) => changed.has(path))
    if (isHit && !mayTryAgain(request)) continue
    if (isHit) callers.add(request.caller)
    if (callers.has(request.caller)) behind.push(request)
    else free.push(request)
  }
  // Retry at once if nobody else would gain, since the reply has brought the new records.
  return free.length === 0 ? { free: behind, behind: free } : { free, behind }
}

function failureOf(error: unknown): SkerryError {
  if (!isRefusal(error)) return skerryErrorFrom(error, 'WRITE_UNCERTAIN', messageOf(error))
  const reply = messageOf((error as Error).cause).replace(/^EXECABORT .*?because of: /, '')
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
