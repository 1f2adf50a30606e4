import { wallMs } from '../../core/env.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import { keyTimeMs } from '../log/key.ts'
import type { Nodes } from '../reading/nodes.ts'
import type { ResolvedOptions } from '../options.ts'
import type { PeerBook } from '../peers/peers.ts'
import type { DroppingStore, LogExtent } from '../peers/storage.ts'

export interface RetentionHost {
  readonly options: ResolvedOptions
  readonly store: DroppingStore
  /** Reads from peers. Undefined without a transport, in which case a node with peers deletes no events. */
  readonly nodes: Nodes | undefined
  readonly peers: PeerBook
  /** The lowest event key in the range, across all nodes. */
  firstKey(from: string, to: string): Promise<string | undefined>
  /** Called before this node or its peers may delete the events below a key. It must not reject. */
  expiring(below: string): Promise<void>
  /** Called after events with keys below `start` were deleted, to cancel their pending replication. */
  dropped(start: string): Promise<void>
  runInBackground(work: () => Promise<unknown>): void
  isClosed(): boolean
}

export interface RetentionStatus {
  /** The time of this node's oldest event, in milliseconds since the epoch; absent if it has none. */
  readonly oldestMs?: number | undefined
  /** The retention cutoff: events with lower keys were deleted. Empty until the first deletion. */
  readonly start: string
  /**
   * Ids of the nodes that block the deletion of expired events. A node blocks it while it is unreachable, is still
   * exporting, or has no retention set.
   */
  readonly waitingFor: readonly string[]
}

type PeerExtents = ReadonlyMap<string, LogExtent | undefined>

const CHECK_INTERVAL_MS = 60_000
const TRUST_MS = 3_600_000

/** The time for which an unreachable node delays the deletion of events, as a fraction of the retention period. */
const ABSENCE_SHARE = 0.1

/**
 * Deletes expired events in whole time partitions, consistently across nodes.
 *
 * A partition is deleted only once all nodes agree, so a single fast clock deletes nothing. A node blocks the deletion
 * while it is exporting, or if it reports no cutoff. An unreachable node blocks it for a tenth of the retention period,
 * and catches up when it returns.
 */
export class Retention {
  readonly #host: RetentionHost

  readonly #task: PeriodicTask
  /** The `beforeDrop` hook has been run for all events below this key. */
  #hookDoneBelow = ''
  #peerStart = ''
  #waitingFor: readonly string[] = []
  /** The members that only peers know. They count as unreachable. */
  #unknown = new Set<string>()
  #reportedStart = ''
  #trusted = ''
  /**
   * The next retention cutoff, and the monotonic time at which it was computed. It takes effect only after a delay, so
   * that a briefly wrong clock deletes no events.
   */
  #candidate: { readonly start: string; readonly atMs: number } | undefined

  constructor(host: RetentionHost) {
    this.#host = host

    this.#task = new PeriodicTask(
      host.options.env,
      CHECK_INTERVAL_MS,
      () => new Promise((resolve) => host.runInBackground(() => this.#run().finally(resolve))),
    )
  }

  /** The highest retention cutoff among this node and its peers. Events with lower keys have expired. */
  get start(): string {
    const { start } = this.#host.store
    return this.#peerStart > start ? this.#peerStart : start
  }

  get status(): RetentionStatus {
    const { oldest, start } = this.#host.store
    const oldestMs = oldest === undefined ? undefined : keyTimeMs(oldest)
    return { oldestMs, start, waitingFor: this.#waitingFor }
  }

  /** Checks for expired events now, and periodically afterwards. */
  check(): void {
    if (this.#host.options.retentionMs !== undefined) void this.#task.wake()
  }

  close(): void {
    void this.#task.stop()
  }

  async #run(): Promise<void> {
    const { store, options } = this.#host
    const { env, retentionMs = Infinity } = options
    const due = store.startFor(wallMs(env) - retentionMs)
    const trusted = this.#trustedCutoff(due)
    const extents = await this.#fetchExtents()
    // Catch up with a deletion that peers have already made, as far as this node's clock confirms it.
    await this.#dropBefore(least(due, this.#peerStart))
    await this.#runBeforeDrop(trusted)
    const droppable = least(trusted, this.#hookDoneBelow)
    await this.#host.expiring(droppable)
    store.agreeToDrop(droppable)
    const withoutAbsent = store.startFor(wallMs(env) - retentionMs * (1 + ABSENCE_SHARE))
    await this.#dropBefore(this.#agreedCutoff(extents, droppable, withoutAbsent))
  }

  /**
   * Returns the retention cutoff to apply now, given `start`, the cutoff by the current wall clock. A new cutoff
   * applies only after a delay, so that a briefly wrong clock deletes no events. The delay is a tenth of the retention
   * period, and at most one hour.
   */
  #trustedCutoff(start: string): string {
    const { env, retentionMs = 0 } = this.#host.options
    const nowMs = env.monotonicMs()
    const fresh = { start, atMs: nowMs }
    if (this.#candidate === undefined || start < this.#candidate.start) this.#candidate = fresh
    if (nowMs - this.#candidate.atMs >= Math.min(TRUST_MS, retentionMs / 10)) {
      this.#trusted = this.#candidate.start
      this.#candidate = fresh
    }
    if (start < this.#trusted) this.#trusted = start
    return this.#trusted
  }

  /**
   * Asks each reachable peer for its current and its proposed retention cutoff. A peer maps to undefined if its store
   * never deletes events.
   */
  async #fetchExtents(): Promise<PeerExtents> {
    const { nodes, peers } = this.#host
    const unknownIn = nodes?.unknownMembers()
    this.#unknown = new Set()
    const asked = peers.up.map(async (peer) => {
      const page = await nodes?.first(peer)
      if (page && unknownIn) for (const id of unknownIn(page)) this.#unknown.add(id)
      return [peer.id, isValid(page?.log) ? page.log : undefined] as const
    })
    const answers = await Promise.allSettled(asked)
    const extents = new Map(
      answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : [])),
    )
    for (const extent of extents.values()) {
      if (extent && extent.start > this.#peerStart) this.#peerStart = extent.start
    }
    return extents
  }

  /** Returns the event key below which all nodes agree to drop events; empty unless a majority of nodes answered. */
  #agreedCutoff(extents: PeerExtents, droppable: string, withoutAbsent: string): string {
    const ids = [...new Set([...this.#host.peers.list.map(({ id }) => id), ...this.#unknown])]
    let agreed = droppable
    const waitingFor: string[] = []
    for (const id of ids) {
      const start = extents.has(id) ? (extents.get(id)?.droppable ?? '') : withoutAbsent
      if (start < droppable) waitingFor.push(id)
      agreed = least(agreed, start)
    }
    const isMajority = this.#host.peers.isComplete && 2 * (extents.size + 1) > ids.length + 1
    const absent = ids.filter((id) => !extents.has(id))
    this.#waitingFor = isMajority ? waitingFor : [...new Set([...waitingFor, ...absent])]
    return isMajority ? agreed : ''
  }

  /** Calls the `beforeDrop` hook for each non-empty time partition below `upTo`, in order. */
  async #runBeforeDrop(upTo: string): Promise<void> {
    const { options, store } = this.#host
    if (this.#hookDoneBelow < this.start) this.#hookDoneBelow = this.start
    if (options.beforeDrop === undefined) {
      if (upTo > this.#hookDoneBelow) this.#hookDoneBelow = upTo
      return
    }
    while (this.#hookDoneBelow < upTo && !this.#host.isClosed()) {
      const first = await this.#host.firstKey(this.#hookDoneBelow, upTo)
      if (first === undefined) {
        this.#hookDoneBelow = upTo
        return
      }
      const { from, below } = store.intervalOf(first)
      await options.beforeDrop({ from, below })
      this.#hookDoneBelow = below
    }
  }

  async #dropBefore(key: string): Promise<void> {
    const { store } = this.#host
    // Round down to a whole interval, since a peer may use another interval length.
    const start = key === '' ? '' : store.intervalOf(key).from
    if (start > store.start) await this.#host.expiring(start)
    await store.dropBefore(start)
    if (this.start === this.#reportedStart) return
    await this.#host.dropped(this.start)
    this.#reportedStart = this.start
  }
}

function isValid(extent: LogExtent | undefined): extent is LogExtent {
  const isStart = (key: string) => key === '' || keyTimeMs(key) !== undefined
  return extent !== undefined && isStart(extent.start) && isStart(extent.droppable)
}

function least(a: string, b: string): string {
  return a < b ? a : b
}
