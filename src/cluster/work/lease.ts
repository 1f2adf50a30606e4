import { type CancelTimer, type Env, elapsedMs, randomId } from '../../core/env.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import type { Registry, Right } from '../registry/registry.ts'

const BEATS_PER_LEASE = 4
/**
 * The part of a lease after which a worker gives it up, so that its jobs can return before it ends. A smaller part
 * would leave the last heartbeat too little time.
 */
const USED_SHARE = 0.9
/** The interval between checks for an expired lease. Polling notices an expiry soon after the machine has slept. */
const EXPIRY_POLL_MS = 250
/** The most hash slots in one request to the registry. */
export const SLOTS_BATCH = 256

export interface LeaseParts {
  readonly env: Env
  readonly registry: Registry
  readonly workerId: string
  readonly leaseMs: number
}

/** The worker, as its lease sees it. */
export interface LeaseHolder {
  /** Lists the slots that the session holds, including those whose jobs are still finishing. */
  rights(): Right[]
  /** Called after `rights` were registered again. The slots that are not in `kept` belong to another worker. */
  reasserted(rights: readonly Right[], kept: ReadonlySet<number>): void
  /** Called when the session has ended. Resolves once its jobs have returned or are overdue. */
  expired(): Promise<void>
  renewed(): void
  failed(error: unknown): void
}

/**
 * Keeps a worker's session in the registry alive, and opens a new one after a loss. It never waits for jobs, keys or
 * claims, so no amount of work delays a renewal.
 */
export class Lease {
  readonly #parts: LeaseParts
  readonly #holder: LeaseHolder
  readonly #task: PeriodicTask
  /** Expired sessions without jobs. Closing them frees their slots before the leader would. */
  readonly #expired = new Set<string>()
  #session: string | undefined
  #validUntil = 0
  #cancelExpiry: CancelTimer = () => {}
  #generation = 0
  #isReasserting = false
  #isLastSession = false

  constructor(parts: LeaseParts, holder: LeaseHolder) {
    this.#parts = parts
    this.#holder = holder
    const periodMs = parts.leaseMs / BEATS_PER_LEASE
    this.#task = new PeriodicTask(parts.env, periodMs, () =>
      this.#beat().catch((error: unknown) => holder.failed(error)),
    )
  }

  /** The id of the session; undefined unless the lease is valid now. */
  get session(): string | undefined {
    return elapsedMs(this.#parts.env) < this.#validUntil ? this.#session : undefined
  }

  /** Changes whenever the registry may have forgotten a grant. A grant that was requested before is then void. */
  get generation(): number {
    return this.#generation
  }

  /** True until all slots are registered again after a restart of the registry. */
  get isReasserting(): boolean {
    return this.#isReasserting
  }

  /** Sends a heartbeat now, and periodically from then on. */
  renew(): Promise<void> {
    return this.#task.wake()
  }

  /** Goes on renewing the current session, but opens no other. */
  stopReopening(): void {
    this.#isLastSession = true
  }

  /** Closes the session, which frees all its slots. No job may be running. */
  async close(): Promise<void> {
    await this.#task.stop()
    this.#cancelExpiry()
    if (this.#session !== undefined) this.#expired.add(this.#session)
    this.#session = undefined
    await this.#closeExpired()
  }

  async #beat(): Promise<void> {
    const { env, registry, workerId } = this.#parts
    if (this.session === undefined) this.#expire()
    if (this.#expired.size > 0) await this.#closeExpired()
    // The lease runs from the time of sending, so that it expires here before the leader fences it.
    const sentAt = elapsedMs(env)
    const session = this.#session
    if (session === undefined) {
      if (this.#isLastSession) return
      const opened = randomId(env)
      await registry.openSession(opened, workerId)
      this.#session = opened
      return this.#extend(sentAt)
    }
    const answer = await registry.beatSession(session)
    if (answer === 'recovering') this.#isReasserting = true
    // After an interrupted attempt the registry knows the session, but not all of its slots.
    const isHeld =
      answer !== 'unknown' &&
      this.session === session &&
      (!this.#isReasserting || (await this.#reassert(session)))
    if (isHeld && this.session === session) return this.#extend(sentAt)
    this.#expire()
    void this.renew()
  }

  /** Registers the slots again after the registry has lost them in a restart. Returns false if it is too late. */
  async #reassert(session: string): Promise<boolean> {
    const { registry, workerId: worker } = this.#parts
    this.#generation++
    const rights = this.#holder.rights()
    const kept = new Set<number>()
    const run = rights.length > SLOTS_BATCH ? (await registry.head()).run : undefined
    for (let at = 0; at === 0 || at < rights.length; at += SLOTS_BATCH) {
      const batch = rights.slice(at, at + SLOTS_BATCH)
      const answer = await registry.reassert({ session, worker }, batch)
      if (answer === 'closed') return false
      for (const slot of answer) kept.add(slot)
    }
    // After another restart between two requests, the registry knows the session, but only its later slots.
    if (run !== undefined && run !== (await registry.head()).run) {
      return this.session === session && this.#reassert(session)
    }
    this.#isReasserting = false
    if (this.#session === session) this.#holder.reasserted(rights, kept)
    return true
  }

  #extend(sentAt: number): void {
    this.#isReasserting = false
    this.#validUntil = sentAt + this.#parts.leaseMs * USED_SHARE
    this.#watchExpiry()
    this.#holder.renewed()
  }

  /** Polls for lease expiry. One long timer could fire too late, since timers stop while the machine sleeps. */
  #watchExpiry(): void {
    const { env } = this.#parts
    this.#cancelExpiry()
    const restMs = Math.max(0, this.#validUntil - elapsedMs(env))
    this.#cancelExpiry = env.setTimer(Math.min(restMs, EXPIRY_POLL_MS), () => {
      if (this.session === undefined) this.#expire()
      else this.#watchExpiry()
    })
  }

  #expire(): void {
    const session = this.#session
    if (session === undefined) return
    this.#session = undefined
    this.#generation++
    this.#cancelExpiry()
    // The registry may still count the session, and closing it early would free slots whose jobs are running.
    void this.#holder.expired().then(() => {
      this.#expired.add(session)
      return this.renew()
    })
  }

  async #closeExpired(): Promise<void> {
    const { registry } = this.#parts
    if (this.#expired.size === 0) return
    for (const session of this.#expired) {
      await registry.closeSession(session)
      this.#expired.delete(session)
    }
    await registry.publish({ type: 'changed' })
  }
}
