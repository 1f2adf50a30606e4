import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { errorEvent, type ErrorEvent } from '../view/events.ts'
import { EventStream } from '../view/event-stream.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import type { KeyChange, Registry, Right } from '../registry/registry.ts'
import type { Replica } from '../view/replica.ts'
import { slotOf } from '../ring/slots.ts'
import { Handovers, type RevokeReason } from './handovers.ts'
import { HeldKeys } from './held-keys.ts'
import { Isolation } from './isolation.ts'
import type { JobHealth } from './job-health.ts'
import { type JobFunction, Jobs } from './jobs.ts'
import { Lease, SLOTS_BATCH } from './lease.ts'
import { Workforce } from './workforce.ts'

/** A hash slot that was newly leased to this worker, with the work keys (job names) in it. */
export interface Assignment extends Right {
  readonly keys: readonly string[]
}

export type WorkerEvent =
  | {
      readonly type: 'assigned'
      readonly nodeId: string
      readonly slots: readonly Assignment[]
    }
  | {
      readonly type: 'revoked'
      readonly nodeId: string
      /** The reason why the worker must stop: `moved` for an orderly handover, `lost` if its lease has ended. */
      readonly reason: 'moved' | 'lost'
      readonly slots: readonly Right[]
      /** Lets a listener delay handing the revoked slots to another worker until `done` settles. */
      readonly waitUntil: (done: Promise<unknown>) => void
    }
  | ErrorEvent

export interface WorkerOptions {
  readonly slots: number
  readonly leaseMs: number
  readonly moveConcurrency: number
  /** Time limit for jobs and listeners to finish before their hash slots move. The slots are then released anyway. */
  readonly handoverTimeoutMs: number
  readonly restartGraceMs: number
}

export interface WorkerParts {
  readonly env: Env
  readonly registry: Registry
  readonly replica: Replica
  readonly options: WorkerOptions
  readonly started: Promise<void>
  readonly health: JobHealth
  /** True if this process has stopped the worker of the member `id`. */
  readonly isStopping: (id: string) => boolean
  /** Called once the worker has stopped. */
  readonly onStopped: () => void
}

/**
 * Holds the leases on the slots assigned to one member. A slot moves in two phases: the old worker receives
 * `revoked`, finishes and releases the slot; then the new worker receives `assigned`. Other slots are never
 * interrupted.
 *
 * A lease that is not renewed expires by the worker's monotonic clock, before another worker can claim the slot. Send
 * the epoch with external side effects as a fencing token, and have the receiver reject epochs below the highest
 * seen. This also protects against a worker that stalls between check and effect.
 *
 * @example
 * const worker = cluster.worker('node-1')
 * await worker.run(async (feed, { signal }) => {
 *   while (!signal.aborted) await poll(feed, { signal })
 * })
 */
export class Worker extends EventStream<WorkerEvent> {
  readonly id: string
  readonly #parts: WorkerParts
  readonly #lease: Lease
  readonly #task: PeriodicTask
  /** The fencing token of each slot that the current session holds, including those being handed over. */
  readonly #leased = new Map<number, number>()
  readonly #handovers: Handovers
  /**
   * Hash slots that this worker does not use, but may still hold a lease on. For example, the reply to its claim was
   * lost.
   */
  readonly #unreleased = new Set<number>()
  readonly #workforce: Workforce
  readonly #keys: HeldKeys
  readonly #isolation: Isolation
  #jobs: Jobs | undefined
  #flagUpdate: Promise<void> | undefined
  #hasBegun = false
  #assignments = 0
  /** True once the program has asked for keys or events, and so may run the jobs by itself. */
  #isObserved = false
  #isStopping = false
  #stopped: Promise<void> | undefined

  constructor(id: string, parts: WorkerParts) {
    super(parts.env, (error) => errorEvent(id, error))
    const { env, registry, replica, options } = parts
    const { leaseMs, handoverTimeoutMs } = options
    this.id = id
    this.#parts = parts
    this.#workforce = new Workforce(replica)
    this.#isolation = new Isolation(env, leaseMs)
    this.#keys = new HeldKeys(env, registry, leaseMs, (slot) => this.#jobs?.update(slot))
    // Each heartbeat wakes this task, so its own period matters only while heartbeats fail.
    this.#task = new PeriodicTask(env, leaseMs, () =>
      this.#reportingErrors(() => this.#reconcile()),
    )
    this.#lease = new Lease(
      { env, registry, workerId: id, leaseMs },
      {
        rights: () => Array.from(this.#leased, ([slot, epoch]) => ({ slot, epoch })),
        reasserted: (rights, kept) => this.#onReasserted(rights, kept),
        expired: () => this.#onExpired(),
        renewed: () => void this.#task.wake(),
        failed: (error) => this.#fail(error),
      },
    )
    this.#handovers = new Handovers(env, handoverTimeoutMs, {
      announce: (rights, reason) => this.#announce(rights, reason),
      endJobs: (slot) => this.#jobs?.end(slot),
      overdue: (slots) => {
        for (const slot of slots) this.#jobs?.abandon(slot)
        this.#fail(skerryError('HANDOVER_OVERDUE', id, handoverTimeoutMs))
      },
      finished: (slot) => this.#onHandedOver(slot),
    })
  }

  get stopped(): boolean {
    return this.#isStopping
  }

  /** True once the worker has registered with the cluster, until it stops or loses its session. */
  get started(): boolean {
    return this.#lease.session !== undefined && !this.#isStopping
  }

  /** The fraction of all slots that this worker holds, from 0 to 1. */
  shareOfSlots(): number {
    return this.#lease.session === undefined ? 0 : this.#leased.size / this.#parts.options.slots
  }

  /** The longest wait for a `revoked` listener, in milliseconds. For shared consumers; not a public API. */
  handoverTimeoutMs(): number {
    return this.#parts.options.handoverTimeoutMs
  }

  /** The number of `assigned` events so far. For shared consumers; not a public API. */
  countAssignments(): number {
    return this.#assignments
  }

  /** Counts the held keys if the program has no way to learn of them. For shared consumers; not a public API. */
  countUnattendedKeys(): number {
    if (this.#jobs || this.#isObserved || this.listeners('assigned').length > 0) return 0
    return this.rights().reduce((sum, { slot }) => sum + this.#keys.of(slot).length, 0)
  }

  /**
   * Reports whether a consumer reaches no majority, though the other members could form one. If that lasts, the worker
   * leaves its slots to others until it ends. For shared consumers; not a public API.
   */
  reportIsolation(consumer: object, isIsolated: boolean): void {
    this.#isolation.report(consumer, isIsolated)
  }

  /** True once such reports have lasted. Not a public API. */
  isIsolated(): boolean {
    return this.#isolation.isLasting
  }

  override events(): AsyncIterableIterator<WorkerEvent> {
    this.#isObserved = true
    return super.events()
  }

  /** Starts acquiring the work assigned to this member. Add listeners first, so that they miss no event. */
  async start(): Promise<void> {
    await this.#parts.started
    if (this.#isStopping) throw skerryError('CLUSTER_CLOSED')
    this.#hasBegun = true
    await this.#lease.renew()
    await this.#task.wake()
    await this.#flagUpdate
  }

  /**
   * Starts the worker, and calls `work` for each key that it owns now or later. When a key is
   * reassigned, the job's signal is aborted, and the key moves once `work` has returned. A call
   * that throws is retried after a pause; a call that returns is not. Resolves once the worker has
   * started.
   *
   * @example
   * await cluster.worker('node-1').run(async (feed, { signal }) => {
   *   while (!signal.aborted) await poll(feed, { signal })
   * })
   */
  async run(work: JobFunction): Promise<void> {
    if (this.#jobs) throw skerryError('OPTION_INVALID', 'run', 'a function', 'it runs one already')
    const { env, registry, options, health } = this.#parts
    const { leaseMs, handoverTimeoutMs } = options
    this.#jobs = new Jobs(
      {
        ...{ env, registry, health, leaseMs, handoverTimeoutMs },
        keysOf: (slot) => this.#keys.of(slot),
        lease: this.#lease,
        sessionFor: ({ slot, epoch }) =>
          this.#leased.get(slot) === epoch ? this.#lease.session : undefined,
        beatNow: () => this.look(),
        reloadKeys: async (slot) => {
          await this.#keys.read([slot])
          await this.#jobs?.settled()
        },
        failed: (error) => this.#fail(error),
      },
      work,
    )
    for (const right of this.rights()) this.#jobs.add(right)
    await this.start()
    await this.#jobs.settled()
  }

  /**
   * Stops the worker, and hands its work to the other workers. Each hash slot moves once its jobs and the `revoked`
   * listeners have finished, or after `handoverTimeoutMs`. A second call waits for the same stop.
   */
  async stop(): Promise<void> {
    if (!this.#isStopping) this.#stopped = this.#stop()
    // A `revoked` listener may call this before the line above has returned.
    await Promise.resolve()
    return this.#stopped
  }

  /** Like {@link stop}, but resolves as soon as the jobs have returned or are overdue, whatever the registry does. */
  async endJobs(): Promise<void> {
    void this.stop()
    await this.#handovers.settled()
  }

  async #stop(): Promise<void> {
    this.#isStopping = true
    this.#lease.stopReopening()
    const withdrawn = this.#reportingErrors(() => this.#withdraw())
    this.#handovers.begin(this.#active(), 'moved')
    await this.#handovers.settled()
    await Promise.all([this.#task.stop(), this.#reportingErrors(() => this.#lease.close())])
    await withdrawn
    this.close()
    this.#parts.onStopped()
  }

  /** Has this member's slots reassigned, since nobody can claim a released slot before that. */
  async #withdraw(): Promise<void> {
    await this.#flagUpdate
    // With a grace period, the slots are meant to wait for a restart.
    if (this.#hasBegun && this.#parts.options.restartGraceMs === 0) {
      await this.#workforce.withdraw(this.id, this.#parts.isStopping)
    }
  }

  /**
   * The fencing token for `key`; undefined if this worker does not own the key now. Needs no round trip, so call it
   * before each side effect.
   */
  epochOf(key: string): number | undefined {
    return this.epochOfSlot(slotOf(key, this.#parts.options.slots))
  }

  /** Returns the fencing token for a hash slot; undefined if this worker holds no valid lease on it. */
  epochOfSlot(slot: number): number | undefined {
    const isHeld = this.#lease.session !== undefined && !this.#handovers.has(slot)
    return isHeld ? this.#leased.get(slot) : undefined
  }

  /** Lists the hash slots on which this worker holds a valid lease, with their fencing tokens. */
  rights(): Right[] {
    return this.#lease.session === undefined ? [] : this.#active()
  }

  /**
   * Fetches the work keys (job names) that this worker owns, each with its fencing token. Returns the cached keys while
   * the cluster's registry is unreachable.
   */
  async keys(): Promise<Map<string, number>> {
    this.#isObserved = true
    await this.#keys.renew(this.rights().map(({ slot }) => slot))
    const epochs = new Map<string, number>()
    for (const { slot, epoch } of this.rights()) {
      for (const key of this.#keys.of(slot)) epochs.set(key, epoch)
    }
    return epochs
  }

  /**
   * Makes the worker check its slot assignments now, without waiting for its next poll.
   * @param change a change of keys that the registry has announced
   */
  look(change?: KeyChange): void {
    if (!this.#hasBegun) return
    this.#keys.note(change)
    void this.#lease.renew()
  }

  /** Lists the leased slots that are not being handed over. */
  #active(): Right[] {
    const rights: Right[] = []
    for (const [slot, epoch] of this.#leased) {
      if (!this.#handovers.has(slot)) rights.push({ slot, epoch })
    }
    return rights
  }

  /** Claims the hash slots assigned to this worker, and releases the slots no longer assigned to it. */
  async #reconcile(): Promise<void> {
    const { replica, options } = this.#parts
    if (this.#lease.session === undefined) return
    // Not awaited: under contention it could take long.
    this.#flagUpdate ??= this.#updateWorkerFlags().finally(() => (this.#flagUpdate = undefined))
    const head = await replica.refresh()
    if (!this.#isStopping) await this.#keys.follow(head)
    const { owners } = replica.view
    // Keys outlast a lost lease, since the registry may return without them.
    this.#keys.retain(
      (slot) => owners[slot] === this.id || this.#leased.has(slot) || head.recovering,
    )
    // Keep the jobs during recovery, since the registry can't grant their slots to another worker.
    if (head.recovering) return
    const surplus = this.#active().filter(({ slot }) => owners[slot] !== this.id)
    const room = Math.max(0, options.moveConcurrency - this.#handovers.size)
    this.#handovers.begin(surplus.slice(0, room), 'moved')
    await this.#release()
    await this.#claimMissing()
  }

  async #updateWorkerFlags(): Promise<void> {
    const { registry, replica, isStopping } = this.#parts
    const member = replica.view.members.get(this.id)
    if (!this.started || member === undefined) return
    await this.#reportingErrors(async () => {
      // Jobs need no majority, so a worker that is cut off takes slots again if no other is left.
      if (this.isIsolated() && this.#workforce.hasSuccessor(this.id, isStopping))
        await this.#workforce.withdraw(this.id, isStopping)
      else if (!member.hasWorker) await this.#workforce.enroll(this.id, await registry.sessions())
    })
  }

  async #claimMissing(): Promise<void> {
    const { registry, replica } = this.#parts
    const { session, generation } = this.#lease
    const { owners, version } = replica.view
    const isCurrent = () => this.started && this.#lease.generation === generation
    const missing: number[] = []
    owners.forEach((id, slot) => {
      if (id === this.id && !this.#leased.has(slot) && !this.#handovers.has(slot))
        missing.push(slot)
    })
    for (let at = 0; at < missing.length && session && isCurrent(); at += SLOTS_BATCH) {
      const batch = missing.slice(at, at + SLOTS_BATCH)
      for (const slot of batch) this.#unreleased.add(slot)
      const answer = await registry.claim(session, version, batch)
      if (typeof answer === 'string') return
      const { granted } = answer
      if (granted.length > 0) await this.#keys.read(granted.map(({ slot }) => slot))
      if (!isCurrent()) return
      for (const slot of batch) this.#unreleased.delete(slot)
      if (granted.length > 0) this.#accept(granted)
    }
  }

  #accept(granted: readonly Right[]): void {
    for (const right of granted) {
      this.#leased.set(right.slot, right.epoch)
      this.#jobs?.add(right)
    }
    this.#assignments++
    const slots = granted.map((right) => ({ ...right, keys: this.#keys.of(right.slot) }))
    this.publish({ type: 'assigned', nodeId: this.id, slots })
  }

  async #announce(slots: readonly Right[], reason: RevokeReason): Promise<void> {
    const pending: Promise<unknown>[] = []
    const waitUntil = (done: Promise<unknown>): void => void pending.push(done)
    this.publish({ type: 'revoked', nodeId: this.id, reason, slots, waitUntil })
    for (const result of await Promise.allSettled(pending)) {
      if (result.status === 'rejected') this.#fail(result.reason)
    }
  }

  #onHandedOver(slot: number): void {
    if (this.#leased.delete(slot)) this.#unreleased.add(slot)
    // Closing the session releases the last slots of a stop.
    if (!this.#isStopping || this.#handovers.size > 0) void this.#task.wake()
  }

  /**
   * Releases the leases on hash slots that this worker will not claim again. The request names the assignment's
   * version, so that a delayed request can't undo a newer claim.
   */
  async #release(): Promise<void> {
    const { registry, replica } = this.#parts
    const { session, isReasserting } = this.#lease
    const { owners, version } = replica.view
    const slots = [...this.#unreleased].filter(
      (slot) => this.#isStopping || owners[slot] !== this.id,
    )
    // A release could overtake the request that registers the slot again.
    if (slots.length === 0 || session === undefined || isReasserting) return
    if (!(await registry.release(session, version, slots))) return void (await replica.refresh())
    for (const slot of slots) this.#unreleased.delete(slot)
    await registry.publish({ type: 'changed' })
  }

  #onReasserted(rights: readonly Right[], kept: ReadonlySet<number>): void {
    const lost = new Set(rights.map(({ slot }) => slot).filter((slot) => !kept.has(slot)))
    this.#handovers.begin(
      this.#active().filter(({ slot }) => lost.has(slot)),
      'lost',
    )
  }

  #onExpired(): Promise<void> {
    const rights = this.#active()
    this.#leased.clear()
    this.#unreleased.clear()
    this.#handovers.begin(rights, 'lost')
    return this.#handovers.settled()
  }

  async #reportingErrors(step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      this.#fail(error)
    }
  }

  #fail(error: unknown): void {
    this.publish(errorEvent(this.id, error))
  }
}
