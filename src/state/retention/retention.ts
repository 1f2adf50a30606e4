import { type CancelTimer, type Env, NS_PER_MS } from '../../core/env.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Change, Write } from '../../store/store.ts'
import type { ExpiryQueue, Removal } from './expiry-queue.ts'
import type { HookFailure } from '../hooks.ts'
import { endOf, type Retention } from './limit.ts'
import { CreationQueue } from './creation-queue.ts'
import { ExpiryScan, type Visit } from './expiry-scan.ts'

/** The default minimum interval between sweeps. */
const CLEANUP_INTERVAL_MS = 10_000

export interface RetentionContext {
  readonly store: EntryStore
  readonly env: Env
  readonly report: (failure: HookFailure) => void
}

/** One retention rule of a filter: its `limit` or its `ttlMs`. */
export interface RetentionRule {
  readonly part: keyof Retention
  readonly pattern: string
  readonly retention: Retention
  /** True for the paths where this is the most specific rule. */
  readonly holds: (path: string) => boolean
}

/**
 * Enforces a filter's `limit` or `ttlMs`: evicts surplus entries at once, and expired ones by a timer. An eviction is
 * a delete with the stamp and origin of the evicted entry, so all nodes derive the same tombstone. It reaches peers
 * and subscribers like any other change.
 */
export class Evictor {
  readonly #context: RetentionContext
  readonly #rule: RetentionRule
  readonly #intervalMs: number
  readonly #queue: ExpiryQueue
  #cancel: CancelTimer | undefined
  #dueMs = Infinity
  #busy = false
  #sweepRequested = false
  #closed = false

  constructor(rule: RetentionRule, context: RetentionContext) {
    this.#rule = rule
    this.#context = context
    this.#intervalMs = rule.retention.limit?.cleanupIntervalMs ?? CLEANUP_INTERVAL_MS
    this.#queue = queueOf(rule, context.store)
    this.#sweep()
  }

  /** Called for each change, local or replicated. */
  changed({ entry, before, after }: Change): void {
    if (!this.#rule.holds(entry.path)) return
    this.#queue.changed(entry.path, after)
    if (after === undefined) return
    const end = endOf(after, this.#rule.retention)
    if (end !== undefined) this.#scheduleSweep(end)
    if (before === undefined && this.#queue.size > this.#count()) this.#sweep()
  }

  close(): void {
    this.#closed = true
    this.#cancel?.()
  }

  /** The current count limit. */
  #count(): number {
    const { count, countOf } = this.#rule.retention.limit ?? {}
    if (countOf === undefined) return count ?? Infinity
    try {
      const now = countOf()
      if (Number.isSafeInteger(now) && now >= 1) return now
      throw new TypeError(`countOf() gave ${String(now)}; it must be a whole number from 1 on`)
    } catch (error) {
      this.#failed(error)
      return count ?? Infinity
    }
  }

  /** Schedules a sweep for an expiry. It waits at least one interval, so that a sweep covers many entries. */
  #scheduleSweep(end: bigint): void {
    const { env, store } = this.#context
    const waitMs = Number((end - store.time()) / NS_PER_MS) + 1
    this.#setTimer(env.monotonicMs() + Math.max(waitMs, this.#intervalMs))
  }

  #setTimer(dueMs: number): void {
    if (this.#closed || dueMs >= this.#dueMs) return
    const { env } = this.#context
    this.#cancel?.()
    this.#dueMs = dueMs
    const waitMs = Math.min(dueMs - env.monotonicMs(), MAX_TIMER_MS)
    this.#cancel = env.setTimer(waitMs, () => this.#sweep())
  }

  /** Starts a sweep, or queues another after the running one. */
  #sweep(): void {
    this.#sweepRequested = true
    if (!this.#busy) void this.#runSweeps()
  }

  async #runSweeps(): Promise<void> {
    this.#busy = true
    try {
      while (this.#sweepRequested && !this.#closed) await this.#step()
    } catch (error) {
      // The store may close during a sweep. That loses nothing, since the next start sweeps again.
      if (!this.#closed) {
        this.#failed(error)
        this.#setTimer(this.#context.env.monotonicMs() + this.#intervalMs)
      }
    } finally {
      this.#busy = false
    }
  }

  async #step(): Promise<void> {
    const { store } = this.#context
    this.#sweepRequested = false
    this.#cancel?.()
    this.#dueMs = Infinity
    const { removals, more, advances = false } = await this.#queue.at(store.time(), this.#count())
    const written = removals.length === 0 ? [] : await store.write(removals.map(writeOf))
    const removed = removals.filter((_, at) => written[at]!.changed)
    for (const removal of removed) this.#queue.removed(removal)
    // A deferred version can block an eviction: retry later instead of spinning.
    if (removed.length < removals.length) this.#scheduleSweep(store.time())
    this.#sweepRequested ||= more && (advances || removed.length > 0)
    const { soonest } = this.#queue
    if (soonest !== undefined) this.#scheduleSweep(soonest)
  }

  #failed(error: unknown): void {
    const { part: hook, pattern: path } = this.#rule
    this.#context.report({ hook, path, error })
  }
}

/** The longest delay of Node's timers. */
const MAX_TIMER_MS = 2 ** 31 - 1

function writeOf({ path, isChosen }: Removal): Write {
  const decide: Write['decide'] = (held) =>
    held !== undefined && isChosen(held) ? null : undefined
  return { path, inferred: true, decide }
}

/** A count limit needs an index in memory; for age alone, periodic scans are enough. */
function queueOf({ pattern, retention, holds }: RetentionRule, store: EntryStore): ExpiryQueue {
  const visit: Visit = async (visitor) => {
    await store.visit(pattern, (entry) => {
      if (holds(entry.path)) visitor(entry)
    })
  }
  const { limit } = retention
  const isCounted = limit?.count !== undefined || limit?.countOf !== undefined
  return isCounted ? new CreationQueue(visit, limit) : new ExpiryScan(visit, retention)
}
