import { timestampOf } from '../../core/entry.ts'
import { type CancelTimer, nsToMs } from '../../core/env.ts'
import { intersect } from '../../core/path.ts'
import type { Commit, Write } from '../../store/entry-store.ts'
import type { HookFailure } from '../hooks.ts'
import type { StateOptions } from '../options.ts'
import type { RetentionRule } from '../rules/limit.ts'
import { CreationQueue } from './creation-queue.ts'
import { type Eviction, expiryOf, type ExpiryQueue, type Visit } from './expiry-queue.ts'
import { ExpiryScan } from './expiry-scan.ts'

interface RetentionContext extends Pick<StateOptions, 'store' | 'env'> {
  readonly report: (failure: HookFailure) => void
}

/** The longest delay of Node's timers. */
const MAX_TIMER_MS = 2 ** 31 - 1

/** The default minimum interval between sweeps for expired entries. */
const CLEANUP_INTERVAL_MS = 10_000

/** Enforces a limit or a time to live. Its deletes keep the entry's timestamp, so all nodes make the same tombstone. */
export class Evictor {
  readonly #context: RetentionContext
  readonly #rule: RetentionRule
  readonly #intervalMs: number
  #queue: ExpiryQueue
  #cancelTimer: CancelTimer | undefined
  #dueMs = Infinity
  #isSweeping = false
  #sweepRequested = false
  #closed = false

  constructor(rule: RetentionRule, context: RetentionContext) {
    this.#rule = rule
    this.#context = context
    this.#intervalMs = rule.retention.limit?.cleanupIntervalMs ?? CLEANUP_INTERVAL_MS
    this.#queue = this.#newQueue()
    void this.#sweep()
  }

  /** Tracks the changes of a commit, and starts or schedules the evictions that they call for. */
  follow({ changes, deleted = [], bulk, rewound }: Commit): void {
    const { pattern, holds, retention } = this.#rule
    // These deletes are listed only in later commits. Until then, the count would be too high.
    const unlisted = [...deleted, ...(bulk?.patterns ?? [])]
    const isMiscounted =
      this.#queue instanceof CreationQueue && unlisted.some((glob) => intersect(glob, pattern))
    if (rewound || isMiscounted) {
      this.#queue = this.#newQueue()
      // The scan must wait until the store has finished this commit.
      void Promise.resolve().then(() => this.#sweep())
    }
    let hasGrown = false
    for (const { entry, before, after } of changes) {
      if (before === after || !holds(entry.path)) continue
      this.#queue.changed(entry.path, after)
      this.#scheduleSweep(after && expiryOf(after, retention))
      hasGrown ||= before === undefined
    }
    // Count only now, since a later delete of the commit may have made room.
    if (hasGrown && this.#queue.exceeds?.(this.#maxCount())) void this.#sweep()
  }

  close(): void {
    this.#closed = true
    this.#cancelTimer?.()
  }

  #newQueue(): ExpiryQueue {
    const { pattern, holds, retention } = this.#rule
    const { limit } = retention
    const visit: Visit = (visitor) =>
      this.#context.store.visit(pattern, (entry) => void (holds(entry.path) && visitor(entry)))
    // A count limit needs an index in memory; for age alone, periodic scans are enough.
    const isCounted = limit?.count !== undefined || limit?.countOf !== undefined
    return isCounted ? new CreationQueue(visit, limit, pattern) : new ExpiryScan(visit, retention)
  }

  #maxCount(): number {
    const { count, countOf } = this.#rule.retention.limit ?? {}
    if (countOf === undefined) return count ?? Infinity
    try {
      const now = countOf()
      if (Number.isSafeInteger(now) && now >= 1) return now
      throw new TypeError(`countOf() gave ${String(now)}; it must be a whole number of at least 1`)
    } catch (error) {
      this.#failed(error)
      return count ?? Infinity
    }
  }

  /** Schedules an eviction pass for the time `expiry`. Waits at least the cleanup interval, to batch evictions. */
  #scheduleSweep(expiry: bigint | undefined): void {
    if (expiry === undefined || this.#closed) return
    const { env, store } = this.#context
    const waitMs = Math.max(nsToMs(expiry - store.time()) + 1, this.#intervalMs)
    const dueMs = env.monotonicMs() + waitMs
    if (dueMs >= this.#dueMs) return
    this.#cancelTimer?.()
    this.#dueMs = dueMs
    this.#cancelTimer = env.setTimer(Math.min(waitMs, MAX_TIMER_MS), () => void this.#sweep())
  }

  /** Evicts the entries that exceed a TTL or count limit. If a pass is already running, queues one more. */
  async #sweep(): Promise<void> {
    this.#sweepRequested = true
    if (this.#isSweeping) return
    this.#isSweeping = true
    try {
      while (this.#sweepRequested && !this.#closed) await this.#evictDue()
    } catch (error) {
      // The store may close during a sweep. That loses nothing, since the next start sweeps again.
      if (!this.#closed) this.#failed(error)
      this.#scheduleSweep(this.#context.store.time())
    } finally {
      this.#isSweeping = false
    }
  }

  async #evictDue(): Promise<void> {
    const { store } = this.#context
    this.#sweepRequested = false
    this.#cancelTimer?.()
    this.#dueMs = Infinity
    const queue = this.#queue
    const { evictions, more, advances = false } = await queue.due(store.time(), this.#maxCount())
    if (queue !== this.#queue) return
    const written = evictions.length === 0 ? [] : await store.write(evictions.map(writeOf))
    const removed = evictions.filter((_, at) => written[at]!.changed)
    for (const eviction of removed) this.#queue.evicted?.(eviction)
    // A hidden, future-dated version can block an eviction, so retry later instead of spinning.
    if (removed.length < evictions.length) this.#scheduleSweep(store.time())
    this.#sweepRequested ||= more && (advances || removed.length > 0)
    this.#scheduleSweep(this.#queue.soonest)
  }

  #failed(error: unknown): void {
    const { part: hook, pattern: path } = this.#rule
    this.#context.report({ hook, path, error })
  }
}

function writeOf({ path, created, stamp }: Eviction): Write {
  const decide: Write['decide'] = (stored) =>
    stored && (stored.created === created || timestampOf(stored) === stamp) ? null : undefined
  return { path, inferred: true, decide }
}
