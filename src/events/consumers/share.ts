import type { Worker } from '../../cluster/work/worker.ts'
import type { Env } from '../../core/env.ts'
import { PREFIX_END } from '../log/digests.ts'
import { keyTimeMs } from '../log/key.ts'
import { subjectOf } from '../log/subjects.ts'
import type { ShareStatus } from '../peers/consumer-status.ts'
import type { PeerBook } from '../peers/peers.ts'
import type { Poll } from '../reading/walk.ts'
import type { ClaimedText, Pages } from './delivery.ts'
import { PageMerges } from './page-merges.ts'
import type { CopyUser, ProgressCopy } from './progress-copy.ts'
import type { ScanOptions, StoredText } from '../reading/reader.ts'
import { parseName } from './runs.ts'
import type { ConsumerStop } from './stopping.ts'

export interface ShareHost {
  readonly env: Env
  readonly stop: ConsumerStop
  readonly peers: PeerBook
  readonly batchSize: number
  scan(options: ScanOptions, poll?: Poll, pageRows?: number): Pages
  /** Returns the retention cutoff. */
  start(): string
  fewMembers(name: string, members: number): void
  fieldMissing(name: string, by: string): void
}

const MAX_WAITING = 10_000
/** Pause between two merges of the waiting events, whose saves may not have reached this member. */
const SYNC_MS = 10_000
/** Waiting events are reread in one scan if their keys are at most this far apart. */
const RANGE_GAP_MS = 10_000
/** The wait from which the oldest event shows in the status. A failover takes less. */
const OVERDUE_MS = 60_000
const FAILOVER_MEMBERS = 3
/** The time that the other members get to start the consumer, before too few are reported. */
const START_MS = 30_000
/** `by` is reported as a likely mistake if this many first events all lack a value for it. */
const SAMPLE_EVENTS = 20

/** Chooses the events that this member's worker owns, and tracks the unhandled ones, which it may come to own. */
export class Share implements CopyUser {
  readonly by: string | undefined
  readonly copy: ProgressCopy
  /** The lowest key that was unhandled when it was read, since {@link beginRecheck}. No position may pass it. */
  unhandledFrom = PREFIX_END
  isRereading = false
  /** True from the first poll on, which follows the read of the backlog. */
  hasResumed = false
  readonly #host: ShareHost
  readonly #worker: Worker
  readonly #merges: PageMerges
  /** The events that were read and are not known to be handled, with the last recheck that has seen each. */
  readonly #waiting = new Map<string, { readonly jobKey: string; readonly recheck: number }>()
  /** From this key on, waiting events did not fit into the map. */
  #overflow = PREFIX_END
  #recheck = 0
  /** The worker's count of assignments when the last finished reread began. */
  #assignments = 0
  #isRereadDue = false
  #syncAt = -Infinity
  #countMembersAt: number
  /** The monotonic time of the start, or of the last poll at which this member had a share. */
  #ownedAt: number
  #unattendedKeys = 0
  /** The lowest waiting key at the last poll, with the monotonic times of the first and last poll at which it was. */
  #oldest: { readonly key: string; readonly firstMs: number; readonly lastMs: number } | undefined
  /** The keys of the first events, until one has a value for `by` or the lack is reported. */
  #withoutValue: Set<string> | undefined = new Set()

  constructor(host: ShareHost, copy: ProgressCopy, worker: Worker, by: string | undefined) {
    this.#host = host
    this.copy = copy
    this.#worker = worker
    this.#merges = new PageMerges(copy, worker, host.peers)
    this.by = by
    this.#countMembersAt = host.env.monotonicMs() + START_MS
    this.#ownedAt = host.env.monotonicMs()
  }

  get signal(): AbortSignal {
    return this.#host.stop.controller.signal
  }

  get status(): ShareStatus {
    const { by } = this
    const { blocked } = this.copy
    const share = this.#fraction
    const overdue = this.#overdue
    return {
      share,
      ...(share === 0 && { idleMs: Math.round(this.#host.env.monotonicMs() - this.#ownedAt) }),
      ...(by !== undefined && { by }),
      ...(blocked !== undefined && { blocked }),
      ...(overdue && { overdue }),
      ...(this.#unattendedKeys > 0 && { unattendedKeys: this.#unattendedKeys }),
    }
  }

  get #overdue(): ShareStatus['overdue'] {
    if (!this.#oldest || this.copy.progress.has(this.#oldest.key)) return undefined
    const { key, firstMs, lastMs } = this.#oldest
    const forMs = Math.round(lastMs - firstMs)
    return forMs >= OVERDUE_MS ? { key, forMs } : undefined
  }

  get #ownName(): string {
    return parseName(this.copy.name).name
  }

  get #fraction(): number {
    if (this.by !== undefined) return this.#worker.shareOfSlots()
    return Number(this.#worker.epochOf(this.copy.name) !== undefined)
  }

  get waitingFrom(): string | undefined {
    let lowest = this.#overflow
    for (const key of this.#waiting.keys()) lowest = lower(lowest, key)
    return lowest === PREFIX_END ? undefined : lowest
  }

  noteHandled(keys: readonly string[]): void {
    for (const key of keys) this.#waiting.delete(key)
  }

  noteIsolation(isIsolated: boolean): void {
    this.#worker.reportIsolation(this, isIsolated)
  }

  /** Updates the waiting events. Call it before each poll. */
  async refresh(): Promise<void> {
    const nowMs = this.#host.env.monotonicMs()
    this.hasResumed = true
    if (this.#fraction > 0) this.#ownedAt = nowMs
    if (nowMs >= this.#syncAt || this.copy.blocked !== undefined) {
      this.#merges.reset()
      const { replies, silent } = await this.#merges.merge([...this.#waiting.keys()])
      await this.copy.progress.setBacklogFrom(this.waitingFrom)
      this.#syncAt = nowMs + SYNC_MS
      this.#unattendedKeys = this.#worker.countUnattendedKeys()
      // A member that is down, as in a rolling deploy, may run the consumer too.
      if (silent.length > 0) this.#countMembersAt = Math.max(this.#countMembersAt, nowMs + START_MS)
      if (nowMs >= this.#countMembersAt) {
        const members = 1 + replies.filter(({ runs }) => runs).length
        this.#countMembersAt = Infinity
        if (members < FAILOVER_MEMBERS) this.#host.fewMembers(this.#ownName, members)
      }
    }
    const [start, { position }] = [this.#host.start(), this.copy.progress]
    for (const key of this.#waiting.keys())
      if (key < start || key < position) this.#waiting.delete(key)
    this.#isRereadDue = true
    this.#noteOldest(nowMs)
  }

  #noteOldest(lastMs: number): void {
    const key = this.waitingFrom
    const firstMs = this.#oldest && this.#oldest.key === key ? this.#oldest.firstMs : lastMs
    this.#oldest = key === undefined ? undefined : { key, firstMs, lastMs }
  }

  beginRecheck(): void {
    this.#recheck++
    this.#merges.reset()
    this.unhandledFrom = PREFIX_END
  }

  /** Drops the waiting events that a complete recheck has not seen, such as a failed put on a disk that is lost. */
  endRecheck(): void {
    for (const [key, { recheck }] of this.#waiting)
      if (recheck < this.#recheck) this.#waiting.delete(key)
  }

  /**
   * Reads the nodes that answer, however few replicas an event has. That skips nothing: a node's next poll brings what
   * it has stored meanwhile, and the position waits for a recheck of all nodes.
   */
  scan(range: ScanOptions, poll?: Poll): Pages {
    const { batchSize, peers } = this.#host
    // Each page costs a merge and a save on all members, so it should fill a batch for each of them.
    const pageRows = this.by === undefined ? 0 : batchSize * (peers.size + 1)
    return this.#host.scan({ maxUnreachable: Infinity, ...range }, poll, pageRows)
  }

  /** Yields this member's unhandled events of each page. The earlier events of newly assigned slots come first. */
  async *select(pages: Pages): AsyncGenerator<ClaimedText[], void> {
    while (this.#mustReread) yield* this.#reread()
    for await (const page of pages) {
      while (this.#mustReread) yield* this.#reread()
      yield await this.#claim(page)
    }
  }

  /** True if the worker has held the event's slot ever since the event was selected. */
  owns({ jobKey, epoch }: ClaimedText): boolean {
    return epoch !== undefined && this.#worker.epochOf(jobKey!) === epoch
  }

  get #mustReread(): boolean {
    return this.#isRereadDue || this.#assignments !== this.#worker.countAssignments()
  }

  /** Reads the waiting events that this member owns by now. It ends early if further slots are assigned. */
  async *#reread(): AsyncGenerator<ClaimedText[], void> {
    const assignments = this.#worker.countAssignments()
    const isOutdated = () => assignments !== this.#worker.countAssignments()
    const hasNewSlots = assignments !== this.#assignments
    /** The start of the overflow that is left to read. */
    let rest = PREFIX_END
    this.isRereading = true
    try {
      for (const range of this.#ownedRanges()) {
        for await (const page of this.scan(range)) {
          if (isOutdated()) return
          yield await this.#claim(page)
        }
      }
      if (this.#overflow !== PREFIX_END && (hasNewSlots || this.#waiting.size < MAX_WAITING / 2)) {
        rest = this.#overflow
        this.#overflow = PREFIX_END
        for await (const page of this.scan({ from: rest })) {
          if (isOutdated()) return
          yield await this.#claim(page)
          rest = page.at(-1)?.key ?? rest
          // Without new slots this only refills the map, so a long backlog is not read again and again.
          if (!hasNewSlots && this.#overflow !== PREFIX_END) break
        }
        rest = PREFIX_END
      }
      this.#assignments = assignments
      this.#isRereadDue = false
    } finally {
      this.#overflow = lower(this.#overflow, rest)
      this.isRereading = false
    }
  }

  /** Returns several ranges, since days of handled events may lie between a late event and the next. */
  #ownedRanges(): ScanOptions[] {
    const owned = [...this.#waiting].filter(
      ([, one]) => this.#worker.epochOf(one.jobKey) !== undefined,
    )
    const ranges: { from: string; to: string }[] = []
    let lastMs = -Infinity
    for (const key of owned.map(([key]) => key).sort()) {
      const timeMs = keyTimeMs(key) ?? 0
      if (timeMs - lastMs > RANGE_GAP_MS) ranges.push({ from: key, to: '' })
      ranges.at(-1)!.to = `${key}0`
      lastMs = timeMs
    }
    return ranges
  }

  #jobKeyOf(key: string, text: string): string {
    const [{ by }, { name }] = [this, this.copy]
    if (by === undefined) return name
    const value = subjectOf(text, by)
    if (value !== undefined) this.#withoutValue = undefined
    if (this.#withoutValue?.add(key).size === SAMPLE_EVENTS) {
      this.#withoutValue = undefined
      this.#host.fieldMissing(this.#ownName, by)
    }
    return value ?? name
  }

  async #claim(page: readonly StoredText[]): Promise<ClaimedText[]> {
    const { progress } = this.copy
    const isUnhandled = ({ key }: StoredText) => !progress.has(key)
    // Take the epochs first: only a merge from after a handover has all keys of the former owner.
    const events = page.filter(isUnhandled).map(({ key, text }) => {
      const jobKey = this.#jobKeyOf(key, text)
      return { key, text, jobKey, epoch: this.#worker.epochOf(jobKey) }
    })
    if (events.length === 0) return []
    await this.#merges.merge(events.map(({ key }) => key))
    const unhandled = events.filter(isUnhandled)
    for (const { key, jobKey } of unhandled) {
      this.unhandledFrom = lower(this.unhandledFrom, key)
      const fits = key < this.#overflow && this.#waiting.size < MAX_WAITING
      if (fits || this.#waiting.has(key)) this.#waiting.set(key, { jobKey, recheck: this.#recheck })
      else this.#overflow = lower(this.#overflow, key)
    }
    // Lowered before the handler, which may never return. Only `refresh` raises it, so that most pages cost no write.
    const lowest = unhandled[0]?.key ?? PREFIX_END
    if (lowest < (progress.backlogFrom ?? PREFIX_END)) await progress.setBacklogFrom(lowest)
    return unhandled.filter(({ epoch }) => epoch !== undefined)
  }
}

export function lower(a: string, b: string): string {
  return a < b ? a : b
}
