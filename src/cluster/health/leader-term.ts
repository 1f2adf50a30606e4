import { type CancelTimer, type Env, wallMs } from '../../core/env.ts'
import { Detector, isSameHealth } from './detector.ts'
import type { DetectorEffect, DetectorOptions, Health } from './detector.ts'
import { isReady, isRestarting, withHealth } from '../member.ts'
import type { Member } from '../member.ts'
import { checkMember, type Prober } from './prober.ts'
import type { Head, Registry } from '../registry/registry.ts'
import type { Replica } from '../view/replica.ts'
import { hasOrphans } from '../view/view.ts'
import type { Draft, View } from '../view/view.ts'
import { Workforce, workersOf } from '../work/workforce.ts'
import { StallTimer } from './stall-timer.ts'

export interface MonitorOptions extends DetectorOptions {
  readonly leaseMs: number
}

export interface MonitorParts {
  readonly env: Env
  readonly registry: Registry
  readonly replica: Replica
  readonly prober: Prober
  readonly options: MonitorOptions
  readonly onError: (error: unknown) => void
  /** Called after each poll of the cluster's shared state that had no error. */
  readonly onPolled: () => void
  /** True while this process is known to be cut off from most members, whose health checks it would fail. */
  readonly isIsolated: () => boolean
}

/**
 * Fraction of the lease period without heartbeats after which a worker is suspected of having
 * failed.
 */
const SILENT_SHARE = 0.5
/** A member loses its work to others once its worker has been gone for this many lease periods. */
const ABSENT_LEASES = 3
/** Safety factor when waiting out another process's lease, since clocks run at different rates. */
export const LEASE_MARGIN = 1.25
/** Number of failure detector ticks per health check interval. Checks are spread over the ticks. */
const TICKS_PER_INTERVAL = 200
const TICK_MIN_MS = 5
const TICK_MAX_MS = 100

/** The duties of the leading health monitor during one election term: health checks, and expiry of worker leases. */
export class LeaderTerm {
  readonly term: number
  readonly detector: Detector
  readonly #parts: MonitorParts
  readonly #workerBeats: StallTimer
  readonly #recoveries = new StallTimer()
  readonly #restarts = new StallTimer()
  readonly #absences = new StallTimer()
  readonly #workforce: Workforce
  readonly #pendingHealth = new Map<string, Health & { incarnation: number }>()
  #silent = new Set<string>()
  #hasOrphans = false
  #cancelTick: CancelTimer = () => {}
  #isCommitting = false
  #closed = false

  constructor(term: number, workers: StallTimer, parts: MonitorParts) {
    this.term = term
    this.#workerBeats = workers
    this.#parts = parts
    this.detector = new Detector(parts.options)
    this.#workforce = new Workforce(parts.replica)
    this.onView(this.#parts.replica.view)
    this.#tick()
  }

  close(): void {
    this.#closed = true
    this.#cancelTick()
  }

  onView(view: View): void {
    this.#hasOrphans = hasOrphans(view)
    const watched = [...view.members.values()].filter((member) => !isRestarting(member))
    this.detector.watch(watched, this.#parts.env.monotonicMs())
  }

  async supervise(head: Head): Promise<void> {
    await this.#endRecovery(head)
    const working = await this.#fenceSilentWorkers()
    // A registry that lost data accepts no change until its recovery has ended.
    if (head.recovering && !head.isWhole) return
    await this.#updateWorkerFlags(working)
    await this.#expireRestartGraces()
    await this.#adoptOrphans()
    await this.#commitHealth()
  }

  async #expireRestartGraces(): Promise<void> {
    const now = this.#parts.env.monotonicMs()
    const restarting = [...this.#parts.replica.view.members.values()].filter(isRestarting)
    this.#restarts.keep(restarting.map(({ id }) => id))
    const overdue = restarting.filter(
      ({ id, incarnation, restartGraceMs = 0 }) =>
        this.#restarts.since(id, `${incarnation}`, now) >= restartGraceMs,
    )
    if (overdue.length === 0) return
    await this.#parts.replica.change(({ members }) => {
      const still = overdue.filter(
        ({ id, incarnation }) => members.get(id)?.incarnation === incarnation,
      )
      const expired = still.map(({ id }) => ({
        ...members.get(id)!,
        ready: false,
        restartGraceMs: 0,
      }))
      return expired.length > 0 ? { members: expired } : undefined
    }, this.term)
  }

  async #adoptOrphans(): Promise<void> {
    if (!this.#hasOrphans) return
    await this.#parts.replica.change((view) => (hasOrphans(view) ? {} : undefined), this.term)
  }

  async #endRecovery({ run, recovering }: Head): Promise<void> {
    if (!recovering) return
    const now = this.#parts.env.monotonicMs()
    const recoveringMs = this.#recoveries.since('recovery', run, now)
    if (recoveringMs < this.#parts.options.leaseMs * LEASE_MARGIN) return
    await this.#parts.registry.endRecovery(this.term, run)
    // Rebalances for the keys that were distributed during the recovery.
    await this.#parts.replica.change(() => ({}), this.term)
    await this.#parts.registry.publish({ type: 'changed' })
  }

  /**
   * Triggers health checks for workers that miss heartbeats. Ends a worker's session once its lease has expired.
   * @returns the ids of the cluster members with a worker session
   */
  async #fenceSilentWorkers(): Promise<ReadonlySet<string>> {
    const sessions = await this.#parts.registry.sessions()
    const now = this.#parts.env.monotonicMs()
    const { leaseMs } = this.#parts.options
    const silences = this.#workerBeats.watch(sessions, now)
    const isSilent = (index: number): boolean => silences[index]! >= leaseMs * SILENT_SHARE
    const beating = workersOf(sessions.filter((_, index) => !isSilent(index)))
    const working = workersOf(sessions)
    const idle = this.#withoutSessionFor(0, working)
    this.#silent = new Set([
      ...workersOf(sessions.filter((_, index) => isSilent(index))),
      ...this.#withoutSessionFor(leaseMs * SILENT_SHARE, working),
      // A silent member stays silent after its session is fenced.
      ...idle.filter((id) => this.#silent.has(id)),
    ])
    for (const id of beating) this.#silent.delete(id)
    this.detector.recordSilence(this.#silent, now)
    let fenced = 0
    for (const [index, session] of sessions.entries()) {
      if (silences[index]! < leaseMs * LEASE_MARGIN) continue
      if (await this.#parts.registry.fence(this.term, session)) fenced++
    }
    if (fenced > 0) await this.#parts.registry.publish({ type: 'changed' })
    return working
  }

  /** Lists the ids of members that should run a worker but have had no worker session for at least `leastMs`. */
  #withoutSessionFor(leastMs: number, working: ReadonlySet<string>): string[] {
    const now = this.#parts.env.monotonicMs()
    const idle = [...this.#parts.replica.view.members.values()].filter(
      (member) =>
        member.hasWorker && isReady(member) && !isRestarting(member) && !working.has(member.id),
    )
    this.#absences.keep(idle.map(({ id }) => id))
    return idle
      .filter(({ id, incarnation }) => this.#absences.since(id, `${incarnation}`, now) >= leastMs)
      .map(({ id }) => id)
  }

  async #updateWorkerFlags(working: ReadonlySet<string>): Promise<void> {
    const gone = this.#withoutSessionFor(this.#parts.options.leaseMs * ABSENT_LEASES, working)
    await this.#workforce.update(working, new Set(gone), this.term)
  }

  #tick(): void {
    const { intervalMs } = this.#parts.options
    const periodMs = Math.min(TICK_MAX_MS, Math.max(TICK_MIN_MS, intervalMs / TICKS_PER_INTERVAL))
    const due = this.#parts.env.monotonicMs() + periodMs
    this.#cancelTick = this.#parts.env.setTimer(periodMs, () => {
      const now = this.#parts.env.monotonicMs()
      this.detector.recordLag(now - due)
      this.#perform(this.detector.tick(now))
      this.#tick()
    })
  }

  #perform(effects: readonly DetectorEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'probe')
        this.#probe(effect.id, effect.incarnation).catch(this.#parts.onError)
      else if (effect.kind === 'health') this.#pendingHealth.set(effect.id, effect)
      else {
        void this.#requestChecks(effect.id, effect.incarnation)
      }
    }
    if (this.#pendingHealth.size > 0) void this.#commitHealth().catch(this.#parts.onError)
  }

  async #requestChecks(id: string, incarnation: number): Promise<void> {
    try {
      await this.#parts.registry.publish({ type: 'ask', id, incarnation })
    } catch (error) {
      // A monitor that can't ask the others may be disconnected itself, so it declares no death.
      this.detector.recordVouch(id, incarnation)
      this.#parts.onError(error)
    }
  }

  async #probe(id: string, incarnation: number): Promise<void> {
    const { prober, replica, options } = this.#parts
    const { members } = replica.view
    const member = members.get(id)
    const { outcome } =
      member === undefined
        ? { outcome: 'missed' as const }
        : await checkMember(prober, member, members, options.timeoutMs)
    if (this.#closed) return
    this.#perform(
      this.detector.recordProbe(id, incarnation, outcome, this.#parts.env.monotonicMs()),
    )
  }

  async #commitHealth(): Promise<void> {
    if (this.#isCommitting || this.#pendingHealth.size === 0 || this.#closed) return
    this.#isCommitting = true
    try {
      while (this.#pendingHealth.size > 0 && !this.#closed) {
        const found = new Map(this.#pendingHealth)
        const nowMs = wallMs(this.#parts.env)
        const draft = (view: View): Draft | undefined => {
          const members = withChangedHealth(view.members, found, nowMs)
          return members.length > 0 ? { members } : undefined
        }
        if (!(await this.#parts.replica.change(draft, this.term))) return
        for (const [id, health] of found) {
          if (this.#pendingHealth.get(id) === health) this.#pendingHealth.delete(id)
        }
      }
    } finally {
      this.#isCommitting = false
    }
  }
}

function withChangedHealth(
  members: ReadonlyMap<string, Member>,
  found: ReadonlyMap<string, Health & { incarnation: number }>,
  nowMs: number,
): Member[] {
  const rows: Member[] = []
  for (const [id, health] of found) {
    const member = members.get(id)
    if (member?.incarnation !== health.incarnation || isSameHealth(member, health)) continue
    rows.push(withHealth(member, health, nowMs))
  }
  return rows
}
