import { type CancelTimer, NS_PER_MS, nsToMs } from '../../core/env.ts'
import { messageOf } from '../../core/errors.ts'
import { EVERYTHING } from '../../core/path.ts'
import { FeedRetention } from '../../store/feed/retention.ts'
import type { CollectionRule } from '../../store/replication.ts'
import type { Addresses } from '../addresses/addresses.ts'
import type { SyncContext } from '../link/context.ts'
import { DEFAULT_TOMBSTONE_TTL_MS, type SyncOptions } from '../options.ts'
import { horizonOf } from './tombstones/stale-peer.ts'

export const DEFAULT_COLLECT_INTERVAL_MS = 60_000

/** The shortest interval, however briefly tombstones wait for followers. */
const MIN_INTERVAL_MS = 500

/** Limit on the batches of tombstones purged in one round; the rest waits for the next. */
const MAX_BATCHES = 200

export interface CollectionStatus {
  /** The number of tombstones purged since startup. */
  readonly collected: number
  /** The error of the last round, if any. */
  readonly lastError: string | undefined
  /** The time after which this node has the tombstone of each delete, in Unix ms. Absent if peers can miss none. */
  readonly keptSinceMs?: number
}

/** Periodically purges the tombstones that no peer and no consumer of the feed needs any more. */
export class Collector {
  readonly #context: SyncContext
  readonly #addresses: Addresses
  readonly #options: SyncOptions
  readonly #retention: FeedRetention
  #cancelTimer: CancelTimer = () => undefined
  #stopped = false
  #collected = 0
  #lastError: string | undefined

  constructor(context: SyncContext, addresses: Addresses, options: SyncOptions) {
    this.#context = context
    this.#addresses = addresses
    this.#options = options
    const { feedKeepMs = 0, tombstoneTtlMs = DEFAULT_TOMBSTONE_TTL_MS } = options
    this.#retention = new FeedRetention(context.store, feedKeepMs, tombstoneTtlMs)
  }

  get status(): CollectionStatus {
    const horizon = horizonOf(this.#context.store.horizons(), EVERYTHING)
    return {
      ...{ collected: this.#collected, lastError: this.#lastError },
      ...(horizon > 0n && { keptSinceMs: nsToMs(horizon) }),
    }
  }

  start(): void {
    if (this.#stopped) return
    const { env, collectIntervalMs = DEFAULT_COLLECT_INTERVAL_MS } = this.#options
    const neededMs = Math.max(MIN_INTERVAL_MS, this.#retention.intervalMs)
    const delayMs = Math.min(collectIntervalMs, neededMs) * (0.5 + env.random())
    this.#cancelTimer = env.setTimer(delayMs, () => void this.#round())
  }

  stop(): void {
    this.#stopped = true
    this.#cancelTimer()
  }

  async #round(): Promise<void> {
    try {
      for (let batch = 0; batch < MAX_BATCHES && !this.#stopped; batch++) {
        const count = await this.#context.store.collect(await this.#rule())
        this.#collected += count
        if (count === 0) break
        // Yield between commits, since an in-memory store commits without returning to the event loop.
        await this.#context.env.nextSlice?.(false)
      }
      if (!this.#stopped) await this.#retention.noteArrivals()
      this.#lastError = undefined
    } catch (error) {
      // Nothing is lost: the tombstones are still there for the next round.
      this.#lastError = messageOf(error)
    }
    this.start()
  }

  async #rule(): Promise<CollectionRule> {
    const { store, metadata, known, unlinked, admitted } = this.#context
    const { tombstoneTtlMs = DEFAULT_TOMBSTONE_TTL_MS, keepTombstones: keepNewest = 0 } =
      this.#options
    const keptAfter = await this.#retention.keptAfter()
    await metadata.load()
    await unlinked.load()
    const expired = store.time() - BigInt(tombstoneTtlMs) * NS_PER_MS
    const others = { waitFor: unlinked.waitFor(expired), linked: unlinked.any }
    const isOwed = (path: string, seq: number) =>
      [...admitted.values()].some((link) => link.session?.isOwed(path, seq) !== false)
    return { ...known.rule(expired, this.#addresses.nodes, others), isOwed, keptAfter, keepNewest }
  }
}
