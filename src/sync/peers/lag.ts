import { sizeOf, timestampOf } from '../../core/entry.ts'
import { type Env, nsToMs } from '../../core/env.ts'
import { matches } from '../../core/path.ts'
import type { Store } from '../../store/store.ts'

/** The most changes scanned to measure a peer's lag on one path or glob. A larger lag is shown as "at least". */
export const MAX_LAG_CHANGES = 10_000

/** Maximum number of changes scanned to measure replication lag once, for all peers and paths together. */
const MAX_SCANNED_CHANGES = 100_000

/** The most characters that one measurement of lag reads from the feed, in equal shares for each peer and glob. */
const MAX_SCANNED_CHARACTERS = 64 * 1024 * 1024

/** Maximum (peer, path pattern) pairs to measure replication lag for. Further pairs report an unknown lag. */
const MAX_POSITIONS = 10_000

const PAGE_CHANGES = 256

/** Minimum interval between two measurements of replication lag. */
export const MIN_PAUSE_MS = 500

/** The pause between lag measurements, as a multiple of the last one's duration. {@link MAX_PAUSE_MS} caps it. */
const PAUSE_FACTOR = 50

const MAX_PAUSE_MS = 60_000

/** A peer's replication lag for one replicated path or glob. */
export interface KeyLag {
  readonly key: string
  /** Number of paths with an unacknowledged change; a path with several changes counts once. */
  readonly entries: number
  /** Age of the oldest change that the peer has not acknowledged; 0 if there is none. */
  readonly seconds: number
  /** True if the change feed was only partly scanned, so `entries` and `seconds` are lower bounds. */
  readonly more: boolean
}

/** The position that a peer has acknowledged in a store's change feed, for one replicated path or glob (`key`). */
export interface ReplicationPosition {
  readonly store: Store
  /** The peer's id as recorded in the change feed. Changes that came from the peer don't count towards its lag. */
  readonly peer: string
  readonly key: string
  readonly position: number
}

/** The result of counting the changes that one peer has not acknowledged. */
interface LagCount {
  readonly epoch: string
  /** The sequence number that the peer had acknowledged when its lag was measured. */
  readonly position: number
  /** The sequence number up to which the peer has every change. The next scan for missing changes starts here. */
  readonly start: number
  /** The sequence number up to which the change feed was scanned to measure the peer's lag. */
  readonly upTo: number
  /** The sequence number of the newest change that the peer lacked when its replication lag was measured. */
  readonly last: number
  readonly entries: number
  readonly oldest: bigint | undefined
}

interface ScanBudget {
  changes: number
  characters: number
}

/**
 * Measures replication lag on demand, by scanning the feed from each peer's position, so writes pay nothing for it.
 * Scans are limited in size and frequency, and readers get the last result.
 */
export class LagSurvey {
  readonly #env: Env
  readonly #positions: () => readonly ReplicationPosition[]
  #counts = new Map<string, LagCount>()
  #scanning: Promise<void> | undefined
  #nextScanMs = -Infinity

  constructor(env: Env, positions: () => readonly ReplicationPosition[]) {
    this.#env = env
    this.#positions = positions
  }

  /**
   * Measures the lag, unless a recent measurement exists.
   * @throws errors from reading the feed; the old figures stay
   */
  measure(): Promise<void> {
    const beganMs = this.#env.monotonicMs()
    if (this.#scanning === undefined && beganMs < this.#nextScanMs) return Promise.resolve()
    this.#scanning ??= this.#scan().finally(() => {
      const nowMs = this.#env.monotonicMs()
      const pauseMs = Math.min((nowMs - beganMs) * PAUSE_FACTOR, MAX_PAUSE_MS)
      this.#nextScanMs = nowMs + Math.max(pauseMs, MIN_PAUSE_MS)
      this.#scanning = undefined
    })
    return this.#scanning
  }

  /** Returns a peer's last measured lag for one path or glob. No lag means `entries` is 0 and `more` is false. */
  of(replication: ReplicationPosition): KeyLag {
    const { store, key, position } = replication
    if (position >= store.seq) return { key, entries: 0, seconds: 0, more: false }
    const found = this.#lastCount(replication)
    // The peer has acknowledged every counted change.
    if (found === undefined || found.last <= position) {
      return { key, entries: 0, seconds: 0, more: (found?.upTo ?? 0) < store.seq }
    }
    const { entries, oldest, upTo } = found
    return { key, entries, seconds: this.#age(oldest), more: upTo < store.seq }
  }

  async #scan(): Promise<void> {
    const positions = this.#positions().slice(0, MAX_POSITIONS)
    const before = this.#counts
    this.#counts = new Map()
    for (const replication of positions) {
      const known = before.get(nameOf(replication))
      if (known !== undefined) this.#counts.set(nameOf(replication), known)
    }
    const due = positions.filter((replication) => this.#needsCount(replication))
    const changes = Math.max(1, Math.floor(MAX_SCANNED_CHANGES / due.length))
    const characters = MAX_SCANNED_CHARACTERS / due.length
    for (const replication of due) {
      const share = { changes: Math.min(MAX_LAG_CHANGES, changes), characters }
      this.#counts.set(nameOf(replication), await this.#count(replication, share))
    }
  }

  /** Returns a peer's last measured replication lag. Undefined if the change feed or the peer was reset since. */
  #lastCount(replication: ReplicationPosition): LagCount | undefined {
    const found = this.#counts.get(nameOf(replication))
    const { store, position } = replication
    if (found === undefined || found.epoch !== store.epoch) return undefined
    // A lower position means that the peer was rolled back.
    return position < found.position ? undefined : found
  }

  #needsCount(replication: ReplicationPosition): boolean {
    const { store, position } = replication
    if (position >= store.seq) return false
    const found = this.#lastCount(replication)
    return found === undefined || found.upTo < store.seq || found.position !== position
  }

  async #count(replication: ReplicationPosition, share: ScanBudget): Promise<LagCount> {
    const { store, peer, key, position } = replication
    const { epoch, seq } = store
    // Skip the range found free of lag: new changes only get higher numbers.
    const from = Math.max(position, this.#lastCount(replication)?.start ?? 0)
    let [start, upTo, last, entries] = [from, from, 0, 0]
    let oldest: bigint | undefined
    while (upTo < seq && share.changes > 0 && share.characters > 0) {
      const page = await store.changesAfter(upTo, Math.min(PAGE_CHANGES, share.changes))
      for (const change of page.changes) {
        share.changes--
        share.characters -= sizeOf(change.entry)
        if (change.from === peer || !matches(key, change.entry.path)) continue
        if (entries === 0) start = change.seq - 1
        entries++
        last = change.seq
        const timestamp = timestampOf(change.entry)
        if (oldest === undefined || timestamp < oldest) oldest = timestamp
      }
      if (page.changes.length === 0) share.changes--
      upTo = page.upTo
    }
    if (entries === 0) start = upTo
    return { epoch, position, start, upTo, last, entries, oldest }
  }

  /** Seconds since a timestamp; 0 for one in the future. */
  #age(oldest: bigint | undefined): number {
    if (oldest === undefined) return 0
    return Math.max(0, nsToMs(this.#env.now() - oldest) / 1000)
  }
}

function nameOf({ peer, key }: ReplicationPosition): string {
  return `${peer} ${key}`
}
