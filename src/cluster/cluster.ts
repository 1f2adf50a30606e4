import { type Env, wallMs } from '../core/env.ts'
import { skerryError } from '../core/errors.ts'
import { Deferred } from '../core/deferred.ts'
import { sleep } from '../core/sleep.ts'
import { slotAssignerFor } from './ring/assigner.ts'
import { EventStream } from './view/event-stream.ts'
import { type ClusterEvent, errorEvent } from './view/events.ts'
import {
  asEventNode,
  assertFieldsKnown,
  keepsEvents,
  newMember,
  withHealth,
  workforceOf,
} from './member.ts'
import type { Member, MemberInput } from './member.ts'
import { Monitor } from './health/monitor.ts'
import type { ResolvedClusterOptions } from './options.ts'
import { checkMember, type Prober, type ProbeResult } from './health/prober.ts'
import type { Head, KeyChange, Notice, Registry } from './registry/registry.ts'
import type { SavedRoster } from './view/roster.ts'
import { Replica } from './view/replica.ts'
import type { Rendezvous } from './ring/rendezvous.ts'
import { assertId, spread } from './ring/ring.ts'
import { ownerFirst, slotOf } from './ring/slots.ts'
import { type ClusterStatus, healthOf, type NodeHealth, sorted, statusOf } from './status.ts'
import { type Draft, rendezvousOf, type View } from './view/view.ts'
import { type JobErrorListener, JobHealth } from './work/job-health.ts'
import { KeyMarkers } from './work/key-markers.ts'
import { Worker } from './work/worker.ts'
import { Workload } from './work/workload.ts'

export interface ClusterParts {
  readonly env: Env
  readonly registry: Registry
  readonly prober: Prober
  readonly options: ResolvedClusterOptions
  /**
   * Creates the error that methods throw while the cluster is still connecting. If set, `worker()` is allowed during
   * that time.
   */
  readonly waiting?: (() => Error) | undefined
  /** Called once the registry answers again after an `error` event, with the message of that error. */
  readonly recovered?: (message: string) => void
  /** Called when the registry begins or ceases to wait for leases from before its start. */
  readonly recovering?: (isRecovering: boolean) => void
  /** Called when a job throws or becomes overdue. */
  readonly jobError?: JobErrorListener
}

const POLLS_PER_LEASE = 10

/**
 * Monitors the health of a cluster's members, and distributes work among them. Create one with
 * `createCluster`.
 *
 * All processes that use the same registry and name form one cluster: they see the same members,
 * key owners and events.
 */
export class Cluster extends EventStream<ClusterEvent> {
  readonly #parts: ClusterParts
  readonly #replica: Replica
  readonly #monitor: Monitor | undefined
  readonly #workload: Workload
  /** The latest worker of each member. */
  readonly #workers = new Map<string, Worker>()
  /** All workers that have not finished stopping. A member may start a new one before that. */
  readonly #liveWorkers = new Set<Worker>()
  readonly #jobHealth: JobHealth
  #takesWork = true
  readonly #rosterListeners: ((roster: SavedRoster) => void)[] = []
  #state: 'new' | 'starting' | 'started' | 'destroyed' = 'new'
  readonly #started = new Deferred<void>()
  #abortStart: () => void = () => {}
  #unsubscribe: () => void = () => {}
  #destroying: Promise<void> | undefined
  #rendezvous: { view: View; rendezvous: Rendezvous } | undefined
  #lastError = ''
  /** The last life of the registry in which this process has recorded a call of `distribute`. */
  #distributedIn: string | undefined

  constructor(parts: ClusterParts) {
    const { env, registry, options } = parts
    super(env, (error) => errorEvent(options.id, error))
    this.#parts = parts
    this.#jobHealth = new JobHealth(parts.jobError)
    this.#workload = new Workload(registry, options.slots, env)
    const assigner = slotAssignerFor({ ...options, algorithm: options.ring }, () =>
      this.#workload.usedSlots(),
    )
    this.#replica = new Replica(env, registry, assigner, {
      event: (event) => this.publish(event),
      view: (view) => this.#onView(view),
      recovering: parts.recovering,
    })
    this.#monitor = options.monitor ? this.#newMonitor() : undefined
  }

  /** The options of this cluster, with defaults filled in. */
  get options(): ResolvedClusterOptions {
    return this.#parts.options
  }

  /**
   * Connects to the registry (the cluster's shared state), and loads the members and their assigned work.
   * @throws SKERRY_REGISTRY_UNAVAILABLE, SKERRY_CLUSTER_MISMATCH
   */
  async start(): Promise<void> {
    this.#assertNew()
    try {
      await this.connect()
    } catch (error) {
      await this.destroy()
      throw error
    }
  }

  /** Connects to the cluster's shared state. Unlike {@link start}, it may be called again after a failure. */
  async connect(): Promise<void> {
    this.#assertNew()
    this.#state = 'starting'
    const destroyed = new Promise<never>((_, reject) => {
      this.#abortStart = () => reject(skerryError('CLUSTER_CLOSED'))
    })
    try {
      await Promise.race([this.#openRegistry(), destroyed])
    } catch (error) {
      if (this.#isStarting) this.#state = 'new'
      throw error
    }
    this.#state = 'started'
    this.#started.resolve()
    this.publish({ type: 'started', nodeId: this.#parts.options.id })
  }

  get #isStarting(): boolean {
    return this.#state === 'starting'
  }

  async #openRegistry(): Promise<void> {
    const { registry, options } = this.#parts
    await registry.open(options.slots)
    this.#assertNotDestroyed()
    await this.#replica.load()
    this.#assertNotDestroyed()
    this.#unsubscribe = registry.subscribe((notice) => this.#onNotice(notice))
    await this.#monitor?.start()
    this.#assertNotDestroyed()
  }

  /**
   * Adds a member, or updates the member with this id. The member starts as alive, and is assigned work at once.
   * @throws SKERRY_MEMBER_INVALID naming what is wrong
   */
  async join(input: MemberInput): Promise<Member> {
    assertFieldsKnown(input)
    const given = newMember(input, 0)
    await this.#change(({ members }) => {
      const known = members.get(given.id)
      const member = known && keepsEvents(known) ? asEventNode(given) : given
      const incarnation = this.#nextIncarnation((known?.incarnation ?? 0) + 1)
      // Keeps the member in the workforce, since its worker is about to start again.
      const hasWorker = known?.hasWorker === true || this.#workers.get(member.id)?.started === true
      return { members: [{ ...member, incarnation, ...(hasWorker && { hasWorker }) }] }
    })
    return this.#member(given.id)
  }

  /**
   * Removes a member, and reassigns its work to the other members.
   * @throws SKERRY_MEMBER_UNKNOWN
   */
  async leave(id: string): Promise<void> {
    this.#assertStarted()
    await this.#replica.refresh()
    this.#member(id)
    await this.#change(() => (this.#replica.roster.members.has(id) ? { left: [id] } : undefined))
  }

  /**
   * Moves all work off a member, and resolves once the handover is complete. The member takes no work until it joins
   * again.
   * @throws SKERRY_MEMBER_UNKNOWN
   * @throws SKERRY_DRAIN_IMPOSSIBLE if no other member can take over
   * @throws SKERRY_DRAIN_CANCELLED if the member joins again before its work has moved
   */
  async drain(id: string): Promise<void> {
    await this.#change((view) => {
      const member = memberOf(view, id)
      const others = workforceOf(view.members.values()).filter((other) => other.id !== id)
      if (others.length === 0) throw skerryError('DRAIN_IMPOSSIBLE', id)
      return member.draining ? undefined : { members: [{ ...member, draining: true }] }
    })
    while (this.#state === 'started' && (await this.#holdsLeases(id))) {
      const hasRejoined = this.#replica.roster.members.get(id)?.draining === false
      if (hasRejoined) throw skerryError('DRAIN_CANCELLED', id)
      await sleep(this.#parts.env, this.#parts.options.leaseMs / POLLS_PER_LEASE)
    }
    this.#assertStarted()
  }

  /**
   * Announces a member's graceful shutdown, so that it is not reported as dead. Its work moves to
   * other members, at once or after `restartGraceMs`. It gets work again once it rejoins or passes
   * a health check.
   * @throws SKERRY_MEMBER_UNKNOWN
   */
  async stepAside(id: string): Promise<void> {
    const { restartGraceMs } = this.#parts.options
    const aside = restartGraceMs > 0 ? { restartGraceMs } : { ready: false }
    await this.#change((view) => {
      const member = memberOf(view, id)
      if (member.stopped || member.status === 'dead') return undefined
      const incarnation = this.#nextIncarnation(member.incarnation + 1)
      const awaySinceMs = member.awaySinceMs ?? wallMs(this.#parts.env)
      return { members: [{ ...member, ...aside, incarnation, stopped: true, awaySinceMs }] }
    })
  }

  /**
   * Adds work keys (names of jobs). Each key is assigned to exactly one member.
   * @returns the number of new keys
   * @throws SKERRY_WORK_KEY_INVALID
   */
  async distribute(keys: Iterable<string>): Promise<number> {
    this.#assertStarted()
    const { count, change, life } = await this.#workload.add(keys)
    const hasMarked =
      life !== undefined && life !== this.#distributedIn && (await this.#markDistributed(life))
    // A new marker is a further change of keys. Workers would wait for its notice, and hold back the next changes.
    if (count > 0 || hasMarked) await this.#rebalanceKeys(hasMarked ? undefined : change)
    return count
  }

  /**
   * Ends the finding of lost keys. Reports a failure as an event, since the caller's keys have been added.
   * @returns true if the marker is new
   */
  async #markDistributed(life: string): Promise<boolean> {
    const { registry, options } = this.#parts
    try {
      const isNew = await new KeyMarkers(registry, options.slots).add('distributed', life)
      this.#distributedIn = life
      return isNew
    } catch (error) {
      this.#report(error)
      return false
    }
  }

  /**
   * Removes work keys (names of jobs), which ends their jobs.
   * @returns the number of keys removed
   * @throws SKERRY_WORK_KEY_INVALID
   */
  async release(keys: Iterable<string>): Promise<number> {
    this.#assertStarted()
    const { count, change } = await this.#workload.remove(keys)
    if (count > 0) await this.#rebalanceKeys(change)
    return count
  }

  /**
   * Lists the work keys (names of jobs) that are assigned to a member.
   * @throws SKERRY_MEMBER_UNKNOWN
   */
  async getNodeKeys(id: string): Promise<string[]> {
    this.#assertStarted()
    await this.#replica.refresh()
    this.#member(id)
    return this.#workload.of(id, this.#replica.view.owners)
  }

  /** Returns the id of the member responsible for `key`, without a request; undefined if no member is. */
  getKeyNode(key: string | number): string | undefined {
    this.#assertNotWaiting()
    return this.#replica.view.owners[this.#slotOf(key)] || undefined
  }

  /**
   * Returns up to `n` member ids for `key`: the owner first, then fallbacks spread over
   * availability zones.
   */
  getKeyNodes(key: string | number, n: number): string[] {
    this.#assertNotWaiting()
    const { view } = this.#replica
    if (this.#rendezvous?.view !== view) this.#rendezvous = { view, rendezvous: rendezvousOf(view) }
    const slot = this.#slotOf(key)
    const owner = view.owners[slot] || undefined
    return owner === undefined
      ? []
      : spread(ownerFirst(owner, slot, this.#rendezvous.rendezvous), n)
  }

  members(): Member[] {
    this.#assertNotWaiting()
    return sorted(this.#replica.roster)
  }

  /**
   * Persists the member list across restarts, so that this process can restore it to a registry that has lost it. Call
   * this before the cluster starts.
   * @param saved what `save` was last called with
   * @param save called with each state of the registry, the first included; must not throw
   */
  keepRoster(saved: SavedRoster | undefined, save: (roster: SavedRoster) => void): void {
    if (this.#state !== 'new')
      throw skerryError('OPTION_INVALID', 'keepRoster', 'called now', 'call it before start()')
    if (saved) this.#replica.roster.recall(saved)
    this.#rosterListeners.push(save)
  }

  /**
   * Returns the health of a cluster member.
   * @throws SKERRY_MEMBER_UNKNOWN
   */
  getNodeHealth(id: string): NodeHealth {
    this.#assertNotWaiting()
    return healthOf(this.#member(id))
  }

  /**
   * Runs a health check now, without changing the member's status.
   * @throws SKERRY_MEMBER_UNKNOWN
   */
  async pingNode(id: string): Promise<ProbeResult> {
    this.#assertStarted()
    const { prober, options } = this.#parts
    const { members } = this.#replica.roster
    return checkMember(prober, this.#member(id), members, options.heartbeatTimeoutMs)
  }

  /**
   * Resets a member's count of failed health checks, and marks the member alive.
   * @throws SKERRY_MEMBER_UNKNOWN
   */
  async resetNodeFailures(id: string): Promise<void> {
    await this.#change((view) => {
      const member = memberOf(view, id)
      const incarnation = this.#nextIncarnation(member.incarnation + 1)
      const health = { status: 'alive', ready: member.ready, failures: 0 } as const
      return { members: [{ ...withHealth(member, health, wallMs(this.#parts.env)), incarnation }] }
    })
  }

  /**
   * Returns the worker that runs the jobs of member `id` in this process. Creates it on first use, and again after a
   * stop.
   * @throws SKERRY_MEMBER_INVALID
   */
  worker(id: string): Worker {
    if (!this.#isWaiting) this.#assertStarted()
    const known = this.#workers.get(id)
    if (known && !known.stopped) return known
    assertId(id)
    const worker: Worker = new Worker(id, {
      ...this.#parts,
      replica: this.#replica,
      started: this.#started.promise,
      health: this.#jobHealth,
      isStopping: (other) => this.#workers.get(other)?.stopped === true,
      onStopped: () => this.#liveWorkers.delete(worker),
    })
    this.#workers.set(id, worker)
    this.#liveWorkers.add(worker)
    if (!this.#takesWork) void worker.stop()
    return worker
  }

  /**
   * Stops all workers of this process for good, as the first step of a shutdown. Resolves once their jobs have returned
   * or are overdue. The cluster stays usable until {@link destroy}.
   */
  async endJobs(): Promise<void> {
    this.#takesWork = false
    await Promise.all(Array.from(this.#liveWorkers, (worker) => worker.endJobs()))
  }

  /** Returns the cluster's leader, each member with its number of hash slots, and the jobs of this process. */
  status(): ClusterStatus {
    const status = statusOf(this.#parts.options.id, this.#replica.view, this.#replica.head)
    return this.#workers.size === 0 ? status : { ...status, jobs: this.#jobHealth.status() }
  }

  /**
   * Shuts down: workers hand over their jobs, a leader resigns, and timers and sockets are closed.
   * A pending `start()` fails at once.
   */
  async destroy(): Promise<void> {
    this.#destroying ??= this.#shutDown()
    return this.#destroying
  }

  async #shutDown(): Promise<void> {
    const { registry } = this.#parts
    const isStarting = this.#state !== 'started'
    this.#state = 'destroyed'
    this.#abortStart()
    this.#started.reject(skerryError('CLUSTER_CLOSED'))
    // Closes the registry first, to fail its pending calls: no lease is held yet.
    if (isStarting && !this.#monitor?.leads) await registry.close()
    await Promise.all(Array.from(this.#liveWorkers, (worker) => worker.stop()))
    this.#unsubscribe()
    this.#parts.prober.close()
    await this.#monitor?.stop()
    await registry.close()
    this.close()
  }

  async #change(draft: (view: View) => Draft | undefined): Promise<void> {
    this.#assertStarted()
    await this.#replica.change(draft)
  }

  /**
   * Returns a member's next incarnation number, which tells its joins apart. Uses at least the current time, so that
   * the number also grows if the member was removed in between.
   */
  #nextIncarnation(incarnation: number): number {
    return Math.max(incarnation, wallMs(this.#parts.env))
  }

  /**
   * Rebalances the work after keys were added or removed. Reports a failure as an event, since the caller's change of
   * keys has already succeeded.
   */
  async #rebalanceKeys(keys: KeyChange | undefined): Promise<void> {
    try {
      await this.#replica.change(() => (refusesChanges(this.#replica.head) ? undefined : {}))
      await this.#parts.registry.publish({ type: 'changed', ...(keys && { keys }) })
    } catch (error) {
      this.#report(error)
    }
  }

  #slotOf(key: string | number): number {
    return slotOf(key, this.#parts.options.slots)
  }

  async #holdsLeases(id: string): Promise<boolean> {
    const { registry } = this.#parts
    const [sessions, rights] = await Promise.all([registry.sessions(), registry.rights()])
    const mine = new Set(
      sessions.filter(({ worker }) => worker === id).map(({ session }) => session),
    )
    return [...rights.values()].some((session) => mine.has(session))
  }

  #member(id: string): Member {
    return memberOf(this.#replica.roster, id)
  }

  #onView(view: View): void {
    for (const save of this.#rosterListeners) save(this.#replica.roster.saved)
    this.#monitor?.onView(view)
    for (const worker of this.#liveWorkers) worker.look()
  }

  #onNotice(notice: Notice): void {
    if (notice.type !== 'changed') return
    for (const worker of this.#liveWorkers) worker.look(notice.keys)
    this.#replica.refresh().then(
      () => this.#clearError(),
      (error: unknown) => this.#report(error),
    )
  }

  #newMonitor(): Monitor {
    const { options } = this.#parts
    return new Monitor(options.id, {
      ...this.#parts,
      replica: this.#replica,
      options: {
        intervalMs: options.heartbeatIntervalMs,
        timeoutMs: options.heartbeatTimeoutMs,
        concurrency: options.heartbeatConcurrency,
        maxFailures: options.heartbeatMaxFailures,
        leaseMs: options.leaseMs,
      },
      onError: (error) => this.#report(error),
      onPolled: () => this.#clearError(),
      isIsolated: () => [...this.#liveWorkers].some((worker) => worker.isIsolated()),
    })
  }

  /** Emits an `error` event. A lasting failure is emitted only once. */
  #report(error: unknown): void {
    const event = errorEvent(this.#parts.options.id, error)
    if (this.#state === 'destroyed' || event.error.message === this.#lastError) return
    this.#lastError = event.error.message
    this.publish(event)
  }

  #clearError(): void {
    if (this.#lastError !== '') this.#parts.recovered?.(this.#lastError)
    this.#lastError = ''
  }

  #assertNew(): void {
    this.#assertNotDestroyed()
    if (this.#state === 'new') return
    throw skerryError(
      'CLUSTER_CLOSED',
      "was started already; call start() only once, and never on a server's cluster",
    )
  }

  #assertNotDestroyed(): void {
    if (this.#state === 'destroyed')
      throw skerryError('CLUSTER_CLOSED', 'is destroyed; create a new one')
  }

  #assertStarted(): void {
    this.#assertNotWaiting()
    if (this.#state !== 'started') throw skerryError('CLUSTER_CLOSED')
  }

  get #isWaiting(): boolean {
    return this.#parts.waiting !== undefined && ['new', 'starting'].includes(this.#state)
  }

  #assertNotWaiting(): void {
    if (this.#isWaiting) throw this.#parts.waiting!()
  }
}

function refusesChanges(head: Head | undefined): boolean {
  return head?.recovering === true && !head.isWhole
}

function memberOf(view: Pick<View, 'members'>, id: string): Member {
  const member = view.members.get(id)
  if (member === undefined) throw skerryError('MEMBER_UNKNOWN', id)
  return member
}
