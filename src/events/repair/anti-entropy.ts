import { backoffSpanMs } from '../../core/backoff.ts'
import { type CancelTimer, wallMs } from '../../core/env.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import { MemoryEngine } from '../../store/memory.ts'
import { auditReplicas, type ReplicaAudit } from './audit.ts'
import { type Findings, forgetBefore } from './comparison.ts'
import { Handoff } from './handoff.ts'
import { Hints, type Hint } from './hints.ts'
import type { Nodes } from '../reading/nodes.ts'
import type { ResolvedOptions } from '../options.ts'
import type { RepairReport } from '../placement/census.ts'
import type { ReplicaPlaces } from '../placement/replica-places.ts'
import { Records } from '../log/records.ts'
import { UnderReplicatedEvents, type UnderReplicated } from './under-replicated.ts'
import { Sweep, type RepairOptions, type SweepScope } from './sweep.ts'
import type { PeerBook } from '../peers/peers.ts'

export interface AntiEntropyHost {
  readonly options: ResolvedOptions
  /** Reads and writes the replicas on all nodes; undefined if the storage or transport is write-only. */
  readonly nodes: Nodes | undefined
  readonly peers: PeerBook
  readonly places: ReplicaPlaces
  /** True if retention has dropped the event on any node. */
  isDropped(key: string): boolean
  deliver(target: string, key: string, text: string): Promise<void>
  readonly conflict: (key: string, nodes: readonly string[]) => void
  listed(event: UnderReplicated): void
  handedOff(target: string, events: number): void
  failed(error: unknown): void
}

export interface RepairCounts {
  /** The number of finished repair scans, full or partial. */
  readonly sweeps: number
  readonly copied: number
}

/** The record that exists while the replicas of a removed peer are being replaced. */
const RESTORING = 'restoring'

const TOO_LONG_AWAY = 'was away for longer than hints are kept'

/** Limit on the backoff between retries, as a multiple of `retryIntervalMs`. */
const MAX_RETRY_FACTOR = 32

/**
 * Restores missing replicas in the background: by hinted handoff, by retrying under-replicated events, and by repair
 * scans over all nodes. Pending work is durable, and retried until it is done.
 */
export class AntiEntropy {
  readonly hints: Hints
  readonly underReplicated: UnderReplicatedEvents
  readonly #host: AntiEntropyHost
  readonly #records: Records
  readonly #handoff: Handoff
  readonly #swept: Findings = new Map()
  readonly #audited: Findings = new Map()
  readonly #runningSweeps = new Set<Sweep>()
  readonly #tasks = new Set<Promise<unknown>>()
  /** The number of peer removals, and how many of them a complete sweep has repaired. */
  #removals = 0
  #restored = 0
  /** The number of running sweeps that follow a removal. */
  #sharedSweeps = 0
  /** Resolves once the stored list of under-replicated events is counted. Work on the whole list waits for that. */
  #counting = Promise.resolve()
  #sweeps = 0
  #copied = 0
  /** Retries in a row that made no progress. */
  #fruitlessRetries = 0
  #isRetrying = false
  #cancelRetry: CancelTimer | undefined
  #cancelSweep: CancelTimer | undefined
  #isClosed = false

  constructor(host: AntiEntropyHost) {
    this.#host = host
    const { env, maxHints, hintWindowMs, hintsPerSecond, engine } = host.options
    const records = new Records(engine ?? new MemoryEngine())
    this.#records = records
    this.hints = new Hints(records, env, maxHints)
    this.underReplicated = new UnderReplicatedEvents(records, env)
    this.#handoff = new Handoff({
      ...{ env, hintWindowMs, hintsPerSecond, hints: this.hints },
      deliver: (target, { key, text }) => host.deliver(target, key, text),
      delivered: (target, keys) => this.#noteDelivered(target, keys),
      expired: (target, hint) => this.#abandon(target, hint, TOO_LONG_AWAY),
      refused: (target, hint, why) => this.#abandon(target, hint, why),
      isClosed: () => this.#isClosed,
    })
  }

  async open(): Promise<void> {
    await Promise.all([this.hints.open(), this.underReplicated.countPage()])
    // Only a limit needs the count before the first put. After a long outage, counting takes minutes.
    if (this.#host.options.maxUnderReplicated < Infinity) await this.#countListed()
    else this.#counting = this.#countListed().catch((error: unknown) => this.#host.failed(error))
    this.runInBackground(() => this.#counting)
    if (this.#host.nodes && this.#records.get(RESTORING) !== undefined) this.#removals++
    this.#scheduleRetry()
    this.#scheduleSweep()
  }

  async #countListed(): Promise<void> {
    const slice = new TimeSlice(this.#host.options.env)
    while (!this.underReplicated.isCounted && !this.#isClosed) {
      await this.underReplicated.countPage()
      if (slice.isOver) await slice.next()
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry?.()
    this.#cancelSweep?.()
  }

  /** True from the removal of a peer until a sweep has reached all others, and replaced its replicas. */
  get isRestoring(): boolean {
    return this.#restored < this.#removals
  }

  /** True while a sweep copies events to this node. A node that joins after a removal knows of it in no other way. */
  get isFilling(): boolean {
    return [...this.#runningSweeps].some(({ hasCopiedHere }) => hasCopiedHere)
  }

  /** True while a background task is running. Scheduled tasks don't count. */
  get isBusy(): boolean {
    return this.#tasks.size > 0
  }

  /** Resolves once the currently running background tasks have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#tasks)
  }

  /** Runs work in the background and reports its failure. */
  runInBackground(work: () => Promise<unknown>): void {
    const task = work().catch((error: unknown) => this.#host.failed(error))
    this.#tasks.add(task)
    void task.then(() => this.#tasks.delete(task))
  }

  /**
   * Stores an event for later delivery to `target`, a node that missed it (hinted handoff). If the hint queue is full,
   * marks the event as under-replicated instead.
   */
  storeHint(target: string, key: string, text: string): void {
    this.runInBackground(async () => {
      const isKnown = target === this.#host.options.id || this.#host.peers.get(target) !== undefined
      if (!isKnown) await this.list(key, [], `${target} was dropped`, text)
      else if (!(await this.hints.add(target, key, text))) {
        await this.list(key, [], `no room for a hint to ${target}`, text)
      }
      this.#scheduleRetry()
    })
  }

  /** Cancels the hinted handoff of the event `key` to the node `target`, which has acknowledged it after all. */
  acknowledgedLate(target: string, key: string, holders: readonly string[]): void {
    this.runInBackground(async () => {
      await this.hints.remove(target, [key])
      if (this.underReplicated.has(key)) await this.list(key, holders, '')
    })
  }

  /** Adds an event to the list of under-replicated events, or removes the event if it has all its replicas. */
  list(key: string, found: readonly string[], why: string, text?: string): Promise<void> {
    const holders = new Set([...(this.underReplicated.get(key)?.holders ?? []), ...found])
    return this.#record(key, [...holders], why, text)
  }

  /** Updates an event's entry in the list of under-replicated events, given all nodes known to have it (`holders`). */
  async #record(key: string, holders: readonly string[], why: string, text?: string) {
    const missing = this.#host.places.missing(holders)
    if (missing === 0 || this.#host.isDropped(key)) {
      await this.underReplicated.remove(key)
      return
    }
    const known = this.underReplicated.get(key)
    const keepText = this.#host.nodes === undefined
    const event = await this.underReplicated.set({
      ...{ key, holders, missing },
      reason: why === '' ? (known?.reason ?? 'a replica is missing') : why,
      ...(keepText ? { text: known?.text ?? text } : {}),
    })
    if (!known) this.#host.listed(event)
    this.#scheduleRetry()
  }

  /** Removes the hints and under-replication records of events below the retention cutoff. */
  async forgetBefore(start: string): Promise<void> {
    for (const findings of [this.#swept, this.#audited]) forgetBefore(findings, start)
    await this.#counting
    await Promise.all([this.hints.removeBefore(start), this.underReplicated.removeBefore(start)])
  }

  /** Starts handoff and repair for a peer that has joined or returned. */
  peerReturned(target: string): void {
    this.#endBackoff()
    if (this.hints.countFor(target) > 0) this.runInBackground(() => this.#handOff(target))
    if (this.underReplicated.size > 0) this.runInBackground(() => this.#repairUnderReplicated())
  }

  /** Discards the writes kept for a removed peer, and re-replicates the events that it stored. */
  async peerRemoved(target: string): Promise<void> {
    if (!this.#host.nodes) return this.#abandonAll(target)
    this.#removals++
    this.#sharedSweeps++
    this.runInBackground(() => this.#records.write([{ key: RESTORING, value: '' }]))
    try {
      await this.#abandonAll(target)
      await this.repair({}, 'share')
    } finally {
      this.#sharedSweeps--
      // Only another sweep can tell whether the other nodes have done their shares.
      this.#endBackoff()
      this.#scheduleRetry()
    }
  }

  async #abandonAll(target: string): Promise<void> {
    for (;;) {
      const page = await this.hints.page(target, undefined, 500)
      if (page.length === 0) break
      for (const hint of page) await this.#abandon(target, hint, 'was dropped')
    }
  }

  /**
   * Scans all nodes, and copies events until each has enough replicas.
   * @param isStopped ends the sweep early by returning true
   */
  async repair(
    options: RepairOptions,
    scope: SweepScope = 'all',
    isStopped = () => false,
  ): Promise<RepairReport> {
    const { nodes, peers } = this.#host
    if (!nodes) throw skerryError('EVENTS_WRITE_ONLY', 'repair')
    if (!this.underReplicated.isCounted) await this.#counting
    const sweep = new Sweep(
      {
        ...this.#host,
        nodes,
        findings: this.#swept,
        underReplicated: this.underReplicated,
        list: (key, holders, reason) => this.#record(key, holders, reason),
        isClosed: () => this.#isClosed || isStopped(),
      },
      scope,
    )
    const removals = this.#removals
    const isWhole = scope !== 'own' && !options.from && options.to === undefined && peers.isComplete
    this.#runningSweeps.add(sweep)
    const report = await sweep.run(options).finally(() => this.#runningSweeps.delete(sweep))
    this.#sweeps++
    this.#copied += report.copied
    const isComplete = isWhole && report.unreachable.length === 0 && !sweep.hasDeferred
    if (isComplete && !this.#isClosed && removals > this.#restored) {
      this.#restored = removals
      if (!this.isRestoring) await this.#records.write([{ key: RESTORING }])
    }
    return report
  }

  async audit(): Promise<ReplicaAudit> {
    const { nodes } = this.#host
    if (!nodes) throw skerryError('EVENTS_WRITE_ONLY', 'audit')
    return auditReplicas({ ...this.#host, nodes, findings: this.#audited })
  }

  get repaired(): RepairCounts {
    return { sweeps: this.#sweeps, copied: this.#copied }
  }

  async #handOff(target: string): Promise<void> {
    // A running handoff is counted by the call that started it.
    if (this.#handoff.isRunning(target)) return
    const taken = await this.#handoff.run(target)
    if (taken > 0) this.#host.handedOff(target, taken)
  }

  /**
   * Deletes the expired hints for an unavailable node, and records their events as
   * under-replicated.
   */
  async #expire(target: string): Promise<void> {
    const { env, hintWindowMs } = this.#host.options
    const dueMs = wallMs(env) - hintWindowMs
    let page = await this.hints.page(target, undefined, 500)
    while (page.length > 0 && !this.#isClosed) {
      for (const hint of page) {
        if (hint.sinceMs < dueMs) await this.#abandon(target, hint, TOO_LONG_AWAY)
      }
      page = await this.hints.page(target, page.at(-1)?.key, 500)
    }
  }

  async #noteDelivered(target: string, keys: readonly string[]): Promise<void> {
    const listed = keys.filter((key) => this.underReplicated.has(key))
    await Promise.all(listed.map((key) => this.list(key, [target], '')))
  }

  async #abandon(target: string, { key, text }: Hint, reason: string): Promise<void> {
    await this.hints.remove(target, [key])
    // A substitute may have the replica, but only a repair scan can find that out.
    if (this.#host.nodes === undefined || !this.underReplicated.has(key)) {
      await this.list(key, [], `${target} ${reason}`, text)
    }
  }

  /** Brings the next retry forward, since the outage that its pause has grown with is over. */
  #endBackoff(): void {
    const hasBackedOff = this.#fruitlessRetries > 0
    this.#fruitlessRetries = 0
    if (!hasBackedOff || this.#isRetrying) return
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.#scheduleRetry()
  }

  /** Schedules a retry if hints or missing replicas remain. Backs off while there is no progress. */
  #scheduleRetry(): void {
    const isIdle = this.hints.total === 0 && this.underReplicated.size === 0 && !this.isRestoring
    if (this.#cancelRetry || this.#isClosed || isIdle) return
    const { env, retryIntervalMs } = this.#host.options
    const maxMs = retryIntervalMs * MAX_RETRY_FACTOR
    const delayMs = backoffSpanMs(this.#fruitlessRetries, retryIntervalMs, maxMs)
    this.#cancelRetry = env.setTimer(delayMs, () => {
      this.runInBackground(async () => {
        const before = this.hints.total + this.underReplicated.size
        this.#isRetrying = true
        await this.#retry().finally(() => {
          this.#isRetrying = false
          this.#cancelRetry = undefined
          const better = this.hints.total + this.underReplicated.size < before
          this.#fruitlessRetries = better ? 0 : this.#fruitlessRetries + 1
          this.#scheduleRetry()
        })
      })
    })
  }

  async #retry(): Promise<void> {
    const work = this.hints.targets.map((target) =>
      this.#isAvailable(target) ? this.#handOff(target) : this.#expire(target),
    )
    await Promise.all(work)
    if (this.underReplicated.size > 0) await this.#repairUnderReplicated()
    const { list, up } = this.#host.peers
    const mayRestore = this.#sharedSweeps === 0 && up.length === list.length
    if (this.isRestoring && mayRestore) await this.repair({})
  }

  /** Repairs the events recorded as under-replicated, once hinted handoff has finished. */
  async #repairUnderReplicated(): Promise<void> {
    await Promise.all([this.#counting, this.#handoff.settled()])
    if (!this.#host.nodes) return this.#repairFromTexts()
    const range = this.underReplicated.range()
    if (range) await this.repair(range)
  }

  async #repairFromTexts(): Promise<void> {
    let after: string | undefined
    while (!this.#isClosed) {
      const page = await this.underReplicated.page(after, 100)
      for (const { key, text, holders } of page) {
        after = key
        if (text !== undefined) await this.#replicate(key, text, holders)
      }
      if (page.length === 0) return
    }
  }

  async #replicate(key: string, text: string, known: readonly string[]): Promise<void> {
    const { places } = this.#host
    const rule = places.ruleFor(key, known)
    const holders = [...known]
    let untried = places.ids.filter((id) => !known.includes(id) && this.#isAvailable(id))
    while (rule.missing(holders) > 0) {
      const id = rule.next(holders, untried)
      if (id === undefined) return
      untried = untried.filter((other) => other !== id)
      try {
        await this.#host.deliver(id, key, text)
        holders.push(id)
        await this.list(key, [id], '')
      } catch (error) {
        await this.list(key, [], `${id}: ${messageOf(error)}`)
      }
    }
  }

  #isAvailable(id: string): boolean {
    return id === this.#host.options.id || this.#host.peers.get(id)?.available === true
  }

  #scheduleSweep(): void {
    const { env, sweepIntervalMs } = this.#host.options
    if (sweepIntervalMs === 0 || this.#isClosed) return
    this.#cancelSweep = env.setTimer(sweepIntervalMs, () => {
      // Every node repairs all events here, to cover those that their assigned node failed to repair.
      this.runInBackground(() => this.repair({}).finally(() => this.#scheduleSweep()))
    })
  }
}
