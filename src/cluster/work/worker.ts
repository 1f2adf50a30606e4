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
import { WorkerCheckpoints } from './checkpoints.ts'
import { Workforce, workersOf } from './workforce.ts'

/** A slot this worker may work on from now on, and the keys in it at this moment. */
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
      /** `moved`: another worker gets the slots once this one is done; `lost`: the lease ran out. */
      readonly reason: 'moved' | 'lost'
      readonly slots: readonly Right[]
      /** The slots are given back when all these promises are settled. */
      readonly waitUntil: (done: Promise<unknown>) => void
    }
  | ErrorEvent

export interface WorkerOptions {
  readonly slots: number
  readonly leaseMs: number
  /** Slots in handover at one time, of one worker. */
  readonly moveConcurrency: number
  /** Time after which slots are given back although `waitUntil` is not settled. */
  readonly handoverTimeoutMs: number
}

export interface WorkerParts {
  readonly env: Env
  readonly registry: Registry
  readonly replica: Replica
  readonly options: WorkerOptions
  /** Resolves once the cluster has started. */
  readonly started: Promise<void>
}

const BEATS_PER_LEASE = 4
/** Time after a sleep of the machine within which a worker finds that its lease ran out. */
const EXPIRY_LOOK_MS = 250
/** One verb on the registry carries so many slots. */
const BATCH = 256

/**
 * Holds the right to work on slots, for one member. The table says what is assigned; the right
 * follows it in two phases: the old holder is told `revoked`, finishes and gives back, then the new
 * one is told `assigned`. What doesn't move is never interrupted.
 *
 * A right ends by itself when the worker could not renew its lease, by its own monotonic clock and
 * before anybody else can get it. What takes effect outside should carry the epoch, and whoever
 * receives it refuse an epoch lower than the highest seen: that holds even against a worker that
 * stood still between the check and the effect.
 *
 * @example
 * const worker = cluster.worker('node-1')
 * await worker.run(async (feed, { signal }) => {
 *   while (!signal.aborted) await poll(feed, { signal })
 * })
 */
export class Worker extends EventStream<WorkerEvent> {
  /** The member it works for. */
  readonly id: string
  readonly #parts: WorkerParts
  readonly #task: PeriodicTask
  readonly #held = new Map<number, number>()
  /** Revoked, but not given back yet. */
  readonly #leaving = new Map<number, number>()
  /** Not held, though the registry may think so: revoked just now, or the answer to a claim was lost. */
  readonly #strays = new Set<number>()
  readonly #workforce: Workforce
  readonly #keys: HeldKeys
  readonly #checkpoints: WorkerCheckpoints
  #jobs: Jobs | undefined
  #enlisting: Promise<void> | undefined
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
    this.#checkpoints = new WorkerCheckpoints(parts, {
      session: () => this.#session,
      mayWrite: (right) => this.#mayFinish(right),
      look: () => this.look(),
    })
    const periodMs = parts.options.leaseMs / BEATS_PER_LEASE
    this.#task = new PeriodicTask(parts.env, periodMs, () => this.#step())
  }

  /** Whether it was told to stop. */
  get stopped(): boolean {
    return this.#stopping
  }

  /** Whether it works, or is about to. */
  get started(): boolean {
    return this.#session !== undefined && !this.#stopping
  }

  /** Starts claiming slots. Add listeners first. */
  async start(): Promise<void> {
    await this.#parts.started
    if (this.#stopping) throw skerryError('CLUSTER_CLOSED')
    await this.#task.wake()
    await this.#enlisting
  }

  /**
   * Calls `work` for each key that this worker has the right to, now or later, and aborts its signal when the key has to
   * go. The key moves once the function has returned. One that fails is called again after a pause; one that returns
   * before is not. Starts the worker too, and resolves then.
   *
   * @example
   * await cluster.worker('node-1').run(async (feed, { signal }) => {
   *   while (!signal.aborted) await poll(feed, { signal })
   * })
   */
  async run(work: JobFunction): Promise<void> {
    if (this.#jobs) throw skerryError('OPTION_INVALID', 'run', 'a function', 'it runs one already')
    const { env } = this.#parts
    this.#jobs = new Jobs(
      {
        env,
        keys: () => this.#heldKeys(),
        readCheckpoint: (key) => this.#checkpoints.read(key),
        writeCheckpoint: (...given) => this.#checkpoints.write(...given),
        failed: (error) => this.#fail(error),
      },
      work,
    )
    await this.start()
    this.#jobs.look()
  }

  /** Gives everything back, once jobs and the listeners of `revoked` are done. */
  async stop(): Promise<void> {
    this.#stopping = true
    // Keeps renewing the lease, since finishing jobs still need their rights.
    await this.#giveBack([...this.#held.keys()], 'moved')
    await this.#task.stop()
    await this.#giveBack([...this.#held.keys()], 'moved')
    this.#cancelExpiry()
    if (this.#session !== undefined) {
      await this.#quietly(async () => {
        await this.#closeSession()
        await this.#parts.registry.publish({ type: 'changed' })
      })
    }
    this.close()
  }

  /**
   * The epoch to work on `key` with; undefined if this worker has no right to it at this moment. No
   * round trip: ask before each effect.
   */
  epochOf(key: string): number | undefined {
    return this.epochOfSlot(slotOf(key, this.#parts.options.slots))
  }

  /** The same for a slot. */
  epochOfSlot(slot: number): number | undefined {
    return this.#isValid() ? this.#held.get(slot) : undefined
  }

  /** Every slot this worker may work on now. */
  rights(): Right[] {
    if (!this.#isValid()) return []
    return Array.from(this.#held, ([slot, epoch]) => ({ slot, epoch }))
  }

  /**
   * The keys this worker may work on now, each with its epoch; new ones are found here. While the registry is away, these
   * are the keys that were there last.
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

  /** Checks the table for changes now. */
  look(): void {
    if (this.#session !== undefined) void this.#task.wake()
  }

  async #step(): Promise<void> {
    try {
      await this.#beat()
      // Not awaited: while others change the cluster too, it may take longer than the lease lasts.
      this.#enlisting ??= this.#enlist().finally(() => (this.#enlisting = undefined))
      await this.#reconcile()
    } catch (error) {
      this.#fail(error)
    }
  }

  async #beat(): Promise<void> {
    const { env, registry } = this.#parts
    if (this.#session !== undefined && !this.#isValid()) {
      await this.#giveBack([...this.#held.keys()], 'lost')
      await this.#closeSession()
    }
    if (this.#session === undefined && this.#stopping) return
    // Counts the lease from before the beat is sent, so that it ends here before the leader fences it.
    const sentAt = elapsedMs(env)
    if (this.#session === undefined) {
      const session = randomId(env)
      await registry.openSession(session, this.id)
      this.#session = session
      this.#strays.clear()
      this.#extend(sentAt)
      return
    }
    const answer = await registry.beatSession(this.#session)
    if (answer === 'held') this.#extend(sentAt)
    else if (answer === 'recovering' && this.#isValid()) await this.#reassert(sentAt)
    else this.#expire()
  }

  /** Sets `hasWorker` for this member and all others with a session. */
  async #enlist(): Promise<void> {
    const { registry, replica } = this.#parts
    const member = replica.view.members.get(this.id)
    if (!this.started || member === undefined || member.hasWorker) return
    await this.#quietly(async () => this.#workforce.note(workersOf(await registry.sessions())))
  }

  /** Claims assigned slots, and hands over all others. */
  async #reconcile(): Promise<void> {
    const { replica, options } = this.#parts
    const session = this.#session
    if (session === undefined || this.#stopping) return
    const head = await replica.refresh()
    if (await this.#keys.follow(head, [...this.#held.keys()])) this.#jobs?.look()
    const { owners } = replica.view
    const surplus = [...this.#held.keys()].filter((slot) => owners[slot] !== this.id)
    const room = Math.max(0, options.moveConcurrency - this.#leaving.size)
    // Not awaited: a listener that takes its time must not keep this worker from its beat.
    void this.#handOver(surplus.slice(0, room))
    await this.#releaseStrays(session)
    await this.#claimMissing(session)
  }

  async #claimMissing(session: string): Promise<void> {
    const { registry, replica } = this.#parts
    const { owners, version } = replica.view
    const missing: number[] = []
    owners.forEach((id, slot) => {
      if (id === this.id && !this.#held.has(slot) && !this.#leaving.has(slot)) missing.push(slot)
    })
    for (let at = 0; at < missing.length; at += BATCH) {
      const batch = missing.slice(at, at + BATCH)
      for (const slot of batch) this.#strays.add(slot)
      const answer = await registry.claim(session, version, batch)
      if (typeof answer !== 'string' && answer.granted.length > 0) {
        await this.#take(session, answer.granted)
      }
      for (const slot of batch) this.#strays.delete(slot)
      if (typeof answer === 'string') return
    }
  }

  async #take(session: string, granted: readonly Right[]): Promise<void> {
    await this.#keys.read(granted.map(({ slot }) => slot))
    if (this.#session !== session || !this.#isValid()) return
    for (const { slot, epoch } of granted) this.#held.set(slot, epoch)
    const slots = granted.map((right) => ({ ...right, keys: this.#keys.of(right.slot) }))
    this.publish({ type: 'assigned', nodeId: this.id, slots })
    this.#jobs?.look()
  }

  async #handOver(slots: readonly number[]): Promise<void> {
    if (slots.length === 0) return
    await this.#giveBack(slots, 'moved')
    this.look()
  }

  /** Revokes and waits for the listeners; only then may slots be released. */
  async #giveBack(slots: readonly number[], reason: 'moved' | 'lost'): Promise<void> {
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
    this.#keys.forget(rights.map(({ slot }) => slot))
    for (const { slot } of rights) {
      this.#leaving.delete(slot)
      if (this.#session === session) this.#strays.add(slot)
    }
  }

  /**
   * Releases slots that the registry may still attribute to this session. Runs between claims and names the table
   * version, so a late release can't undo a newer claim.
   */
  async #releaseStrays(session: string): Promise<void> {
    const { registry, replica } = this.#parts
    const { owners, version } = replica.view
    const stray = [...this.#strays].filter((slot) => owners[slot] !== this.id)
    if (stray.length === 0 || !(await registry.release(session, version, stray))) return
    for (const slot of stray) this.#strays.delete(slot)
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

  /** Reasserts the held rights after the registry has lost its sessions. */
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
    this.#extend(sentAt)
    const lost = [...this.#held.keys()].filter((slot) => !kept.has(slot))
    await this.#giveBack(lost, 'lost')
  }

  async #closeSession(): Promise<void> {
    const session = this.#session
    this.#session = undefined
    if (session !== undefined) await this.#parts.registry.closeSession(session)
  }

  #extend(sentAt: number): void {
    const { options } = this.#parts
    this.#validUntil = sentAt + options.leaseMs
    this.#watchExpiry()
  }

  /** Looks often: timers stand still while the machine sleeps, and others take over meanwhile. */
  #watchExpiry(): void {
    const { env } = this.#parts
    this.#cancelExpiry()
    const restMs = Math.max(0, this.#validUntil - elapsedMs(env))
    this.#cancelExpiry = env.setTimer(Math.min(restMs, EXPIRY_LOOK_MS), () => {
      if (this.#isValid()) return this.#watchExpiry()
      void this.#giveBack([...this.#held.keys()], 'lost').catch((error: unknown) =>
        this.#fail(error),
      )
    })
  }

  /** Drops all rights; the next beat opens a new session. */
  #expire(): void {
    this.#validUntil = 0
    void this.#task.wake()
  }

  /** True while it holds this right, or finishes work on it. */
  #mayFinish({ slot, epoch }: Right): boolean {
    return this.#isValid() && (this.#held.get(slot) ?? this.#leaving.get(slot)) === epoch
  }

  #isValid(): boolean {
    return elapsedMs(this.#parts.env) < this.#validUntil
  }

  async #quietly(step: () => Promise<void>): Promise<void> {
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
