import type { CancelTimer, Env } from '../../core/env.ts'
import { elapsedMs, randomId } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { errorEvent, type ErrorEvent } from '../view/events.ts'
import { EventStream } from '../view/event-stream.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import type { Registry, Right } from '../registry/registry.ts'
import type { Replica } from '../view/replica.ts'
import { slotOf } from '../ring/slots.ts'
import { HeldKeys } from './held-keys.ts'
import { type JobFunction, Jobs } from './jobs.ts'
import { Workforce, workersOf } from './workforce.ts'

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
}

export interface WorkerParts {
  readonly env: Env
  readonly registry: Registry
  readonly replica: Replica
  readonly options: WorkerOptions
  readonly started: Promise<void>
}

const BEATS_PER_LEASE = 4
/** The interval between checks for an expired lease. Polling notices an expiry soon after the machine has slept. */
const EXPIRY_POLL_MS = 250
const BATCH = 256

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
  readonly #task: PeriodicTask
  readonly #held = new Map<number, number>()
  /** The hash slots being handed over, each with its fencing token. Their jobs are still finishing. */
  readonly #leaving = new Map<number, number>()
  /**
   * Hash slots that this worker does not use, but may still hold a lease on. For example, the reply to its claim was
   * lost.
   */
  readonly #unreleased = new Set<number>()
  readonly #workforce: Workforce
  readonly #keys: HeldKeys
  #jobs: Jobs | undefined
  #flagUpdate: Promise<void> | undefined
  #session: string | undefined
  #validUntil = 0
  #cancelExpiry: CancelTimer = () => {}
  #stopping = false

  constructor(id: string, parts: WorkerParts) {
    super(parts.env, (error) => errorEvent(id, error))
    this.id = id
    this.#parts = parts
    this.#workforce = new Workforce(parts.env, parts.replica)
    this.#keys = new HeldKeys(parts.env, parts.registry, parts.options.leaseMs)
    const periodMs = parts.options.leaseMs / BEATS_PER_LEASE
    this.#task = new PeriodicTask(parts.env, periodMs, () => this.#step())
  }

  get stopped(): boolean {
    return this.#stopping
  }

  /** True once the worker has registered with the cluster, until it stops or loses its session. */
  get started(): boolean {
    return this.#session !== undefined && !this.#stopping
  }

  /** Starts acquiring the work assigned to this member. Add listeners first, so that they miss no event. */
  async start(): Promise<void> {
    await this.#parts.started
    if (this.#stopping) throw skerryError('CLUSTER_CLOSED')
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
    const { env, registry, options } = this.#parts
    this.#jobs = new Jobs(
      {
        ...{ env, registry, leaseMs: options.leaseMs },
        keys: () => this.#heldKeys(),
        sessionFor: (right) => (this.#holdsLease(right) ? this.#session : undefined),
        beatNow: () => this.look(),
        failed: (error) => this.#fail(error),
      },
      work,
    )
    await this.start()
    this.#jobs.reconcile()
  }

  /** Stops the worker. Waits for its jobs and `revoked` event listeners to finish, then releases its hash slots. */
  async stop(): Promise<void> {
    this.#stopping = true
    // Keeps renewing the lease, since finishing jobs still need their rights.
    await this.#stopWork([...this.#held.keys()], 'moved')
    await this.#task.stop()
    await this.#stopWork([...this.#held.keys()], 'moved')
    this.#cancelExpiry()
    if (this.#session !== undefined) {
      await this.#reportingErrors(async () => {
        await this.#closeSession()
        await this.#parts.registry.publish({ type: 'changed' })
      })
    }
    this.close()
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
    return this.#isLeaseValid() ? this.#held.get(slot) : undefined
  }

  /** Lists the hash slots on which this worker holds a valid lease, with their fencing tokens. */
  rights(): Right[] {
    if (!this.#isLeaseValid()) return []
    return Array.from(this.#held, ([slot, epoch]) => ({ slot, epoch }))
  }

  /**
   * Fetches the work keys (job names) that this worker owns, each with its fencing token. Returns the cached keys while
   * the cluster's registry is unreachable.
   */
  async keys(): Promise<Map<string, number>> {
    await this.#keys.renew(this.rights().map(({ slot }) => slot))
    return new Map(Array.from(this.#heldKeys(), ([key, { epoch }]) => [key, epoch]))
  }

  #heldKeys(): Map<string, Right> {
    const found = new Map<string, Right>()
    for (const right of this.rights()) {
      for (const key of this.#keys.of(right.slot)) found.set(key, right)
    }
    return found
  }

  /** Makes the worker check its slot assignments now, without waiting for its next poll. */
  look(): void {
    if (this.#session !== undefined) void this.#task.wake()
  }

  async #step(): Promise<void> {
    try {
      await this.#heartbeat()
      // Not awaited: under contention it could outlast the lease.
      this.#flagUpdate ??= this.#updateWorkerFlags().finally(() => (this.#flagUpdate = undefined))
      await this.#reconcile()
    } catch (error) {
      this.#fail(error)
    }
  }

  async #heartbeat(): Promise<void> {
    const { env, registry } = this.#parts
    if (this.#session !== undefined && !this.#isLeaseValid()) {
      await this.#stopWork([...this.#held.keys()], 'lost')
      await this.#closeSession()
    }
    if (this.#session === undefined && this.#stopping) return
    // The lease runs from the time of sending, so that it expires here before the leader fences it.
    const sentAt = elapsedMs(env)
    if (this.#session === undefined) {
      const session = randomId(env)
      await registry.openSession(session, this.id)
      this.#session = session
      this.#unreleased.clear()
      this.#extendLease(sentAt)
      return
    }
    const answer = await registry.beatSession(this.#session)
    if (answer === 'held') this.#extendLease(sentAt)
    else if (answer === 'recovering' && this.#isLeaseValid()) await this.#reassert(sentAt)
    else this.#expire()
  }

  async #updateWorkerFlags(): Promise<void> {
    const { registry, replica } = this.#parts
    const member = replica.view.members.get(this.id)
    if (!this.started || member === undefined || member.hasWorker) return
    await this.#reportingErrors(async () =>
      this.#workforce.update(workersOf(await registry.sessions())),
    )
  }

  /** Claims the hash slots assigned to this worker, and releases the slots no longer assigned to it. */
  async #reconcile(): Promise<void> {
    const { replica, options } = this.#parts
    const session = this.#session
    if (session === undefined || this.#stopping) return
    const head = await replica.refresh()
    if (await this.#keys.follow(head)) this.#jobs?.reconcile()
    const { owners } = replica.view
    // Keys outlast a lost lease, since the registry may return without them.
    this.#keys.retain((slot) => owners[slot] === this.id || this.#held.has(slot) || head.recovering)
    const surplus = [...this.#held.keys()].filter((slot) => owners[slot] !== this.id)
    // Jobs stay where they are while no other worker could be granted them.
    const room = head.recovering ? 0 : Math.max(0, options.moveConcurrency - this.#leaving.size)
    // Not awaited: a slow listener must not delay the heartbeat.
    void this.#handOver(surplus.slice(0, room))
    await this.#releaseUnassigned(session)
    await this.#claimMissing(session)
  }

  async #claimMissing(session: string): Promise<void> {
    const { env, registry, replica, options } = this.#parts
    const beatAt = elapsedMs(env) + options.leaseMs / BEATS_PER_LEASE
    const { owners, version } = replica.view
    const missing: number[] = []
    owners.forEach((id, slot) => {
      if (id === this.id && !this.#held.has(slot) && !this.#leaving.has(slot)) missing.push(slot)
    })
    for (let at = 0; at < missing.length; at += BATCH) {
      const batch = missing.slice(at, at + BATCH)
      for (const slot of batch) this.#unreleased.add(slot)
      const answer = await registry.claim(session, version, batch)
      if (typeof answer !== 'string' && answer.granted.length > 0) {
        await this.#accept(session, answer.granted)
      }
      for (const slot of batch) this.#unreleased.delete(slot)
      if (typeof answer === 'string') return
      // Renews the lease in between, since all claims may outlast it on a slow line.
      if (answer.granted.length > 0 && elapsedMs(env) >= beatAt) return this.look()
    }
  }

  async #accept(session: string, granted: readonly Right[]): Promise<void> {
    await this.#keys.read(granted.map(({ slot }) => slot))
    if (this.#session !== session || !this.#isLeaseValid()) return
    for (const { slot, epoch } of granted) this.#held.set(slot, epoch)
    const slots = granted.map((right) => ({ ...right, keys: this.#keys.of(right.slot) }))
    this.publish({ type: 'assigned', nodeId: this.id, slots })
    this.#jobs?.reconcile()
  }

  async #handOver(slots: readonly number[]): Promise<void> {
    if (slots.length === 0) return
    await this.#stopWork(slots, 'moved')
    this.look()
  }

  /**
   * Stops work on these slots, and waits for their jobs and listeners to finish. The slots may then
   * be released.
   */
  async #stopWork(slots: readonly number[], reason: 'moved' | 'lost'): Promise<void> {
    const rights: Right[] = []
    for (const slot of slots) {
      const epoch = this.#held.get(slot)
      if (epoch === undefined) continue
      this.#held.delete(slot)
      this.#leaving.set(slot, epoch)
      rights.push({ slot, epoch })
    }
    if (rights.length === 0) return
    const session = this.#session
    await this.#revoke(rights, reason)
    for (const { slot } of rights) {
      this.#leaving.delete(slot)
      if (this.#session === session) this.#unreleased.add(slot)
    }
  }

  /**
   * Releases the leases on hash slots that are no longer assigned to this worker. The request names the assignment's
   * version, so that a delayed request can't undo a newer claim.
   */
  async #releaseUnassigned(session: string): Promise<void> {
    const { registry, replica } = this.#parts
    const { owners, version } = replica.view
    const unassigned = [...this.#unreleased].filter((slot) => owners[slot] !== this.id)
    if (unassigned.length === 0 || !(await registry.release(session, version, unassigned))) return
    for (const slot of unassigned) this.#unreleased.delete(slot)
    await registry.publish({ type: 'changed' })
  }

  async #revoke(slots: readonly Right[], reason: 'moved' | 'lost'): Promise<void> {
    const pending: Promise<unknown>[] = []
    const waitUntil = (done: Promise<unknown>): void => void pending.push(done)
    this.publish({ type: 'revoked', nodeId: this.id, reason, slots, waitUntil })
    if (this.#jobs) pending.push(this.#jobs.end(slots))
    if (pending.length === 0) return
    const { env, options } = this.#parts
    await new Promise<void>((resolve) => {
      const cancel = env.setTimer(options.handoverTimeoutMs, () => {
        this.#fail(skerryError('HANDOVER_OVERDUE', this.id, options.handoverTimeoutMs))
        resolve()
      })
      void Promise.allSettled(pending).then((results) => {
        cancel()
        for (const result of results) if (result.status === 'rejected') this.#fail(result.reason)
        resolve()
      })
    })
  }

  /** Registers this worker's leases again, after the cluster's registry has lost them in a restart. */
  async #reassert(sentAt: number): Promise<void> {
    const { registry } = this.#parts
    const session = this.#session
    if (session === undefined) return
    const rights = [...this.#held, ...this.#leaving].map(([slot, epoch]) => ({ slot, epoch }))
    const kept = new Set<number>()
    for (let at = 0; at === 0 || at < rights.length; at += BATCH) {
      const answer = await registry.reassert(
        { session, worker: this.id },
        rights.slice(at, at + BATCH),
      )
      if (answer === 'closed') return this.#expire()
      for (const slot of answer) kept.add(slot)
    }
    this.#extendLease(sentAt)
    const lost = [...this.#held.keys()].filter((slot) => !kept.has(slot))
    await this.#stopWork(lost, 'lost')
  }

  async #closeSession(): Promise<void> {
    const session = this.#session
    this.#session = undefined
    if (session !== undefined) await this.#parts.registry.closeSession(session)
  }

  #extendLease(sentAt: number): void {
    const { options } = this.#parts
    this.#validUntil = sentAt + options.leaseMs
    this.#watchExpiry()
  }

  /** Polls for lease expiry. One long timer could fire too late, since timers stop while the machine sleeps. */
  #watchExpiry(): void {
    const { env } = this.#parts
    this.#cancelExpiry()
    const restMs = Math.max(0, this.#validUntil - elapsedMs(env))
    this.#cancelExpiry = env.setTimer(Math.min(restMs, EXPIRY_POLL_MS), () => {
      if (this.#isLeaseValid()) return this.#watchExpiry()
      void this.#stopWork([...this.#held.keys()], 'lost').catch((error: unknown) =>
        this.#fail(error),
      )
    })
  }

  #expire(): void {
    this.#validUntil = 0
    void this.#task.wake()
  }

  /** True while this worker has a valid lease on the slot under the fencing token `epoch`, even mid-handover. */
  #holdsLease({ slot, epoch }: Right): boolean {
    return this.#isLeaseValid() && (this.#held.get(slot) ?? this.#leaving.get(slot)) === epoch
  }

  #isLeaseValid(): boolean {
    return elapsedMs(this.#parts.env) < this.#validUntil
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
