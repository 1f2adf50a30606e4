import { murmur3 } from '../ring/hash.ts'
import type { Member, MemberStatus } from '../member.ts'

export interface DetectorOptions {
  readonly intervalMs: number
  readonly timeoutMs: number
  /**
   * Limit on concurrent health checks. Slow checks are exempt, so that hanging members can't delay the checks of
   * others.
   */
  readonly concurrency: number
  readonly maxFailures: number
}

/** The result of a health check. `unready` means HTTP 503: the member is alive but takes no work. */
export type ProbeOutcome = 'alive' | 'unready' | 'missed'

/** An action for the detector's caller to perform. */
export type DetectorEffect =
  /** Run a health check of the member, and pass the result to `recordProbe`. */
  | { readonly kind: 'probe'; readonly id: string; readonly incarnation: number }
  /** Ask other nodes to health-check the member. If one of them reaches the member, call `recordVouch`. */
  | { readonly kind: 'ask'; readonly id: string; readonly incarnation: number }
  | ({ readonly kind: 'health'; readonly id: string; readonly incarnation: number } & Health)

export interface Health {
  readonly status: MemberStatus
  readonly ready: boolean
  readonly failures: number
}

/**
 * Upper bound of a monitor's local health score (from the Lifeguard protocol); higher means less
 * healthy.
 */
const SCORE_MAX = 7
/**
 * The number of check intervals for which no member is declared dead when most checks fail at once. Such a mass failure
 * may come from the checking process's own network.
 */
const SELF_SUSPICION_ROUNDS = 3
/** If this fraction of the members fails health checks, the failure detector suspects its own network. */
const WIDESPREAD_SHARE = 0.75
const WIDESPREAD_MEMBERS_MIN = 4
/**
 * A health check counts as slow after this fraction of its timeout. Slow checks don't count towards the concurrency
 * limit.
 */
const HANGING_SHARE = 0.1
/**
 * The wait for other monitors to confirm a death, as a fraction of the health check timeout. This shortened wait
 * applies only if the member's worker has stopped its heartbeats too.
 */
const SILENT_SHARE = 0.3
/** The event loop counts as stalled if a timer is late by this fraction of the health check timeout. */
const LATE_SHARE = 0.25

/**
 * A failure detector for HTTP health checks, based on Lifeguard (Dadgar et al., 2018; hashicorp/memberlist). A member
 * is declared dead after consecutive missed checks, unless another monitor can still reach it. The detector distrusts
 * itself if its event loop lags, or if most members fail at once. It then checks less often, and waits longer before
 * declaring a member dead.
 *
 * The class does no IO: methods take `now` (monotonic milliseconds) and return actions.
 *
 *     alive ──miss──▶ suspect ──maxFailures misses, nobody vouches──▶ dead
 *       ▲────────────answer───────┴────────────────answer──────────────┘
 */
export class Detector {
  readonly #options: DetectorOptions
  readonly #targets = new Map<string, Target>()
  #effects: DetectorEffect[] = []
  #score = 0
  #lagged = false
  #roundEndsAt: number | undefined

  constructor(options: DetectorOptions) {
    this.#options = options
  }

  /**
   * The failure detector's distrust of its own results, from 0 (none) to 7. A higher score makes it check less often.
   */
  get score(): number {
    return this.#score
  }

  watch(members: Iterable<Member>, now: number): void {
    const gone = new Set(this.#targets.keys())
    for (const member of members) {
      gone.delete(member.id)
      const known = this.#targets.get(member.id)
      if (known?.incarnation === member.incarnation) {
        // Reports the health again, since a registry that lost writes may show an older one.
        if (!isSameHealth(known, member)) this.#report(known)
        continue
      }
      this.#targets.set(member.id, newTarget(member, this.#firstProbeAt(member.id, now)))
    }
    for (const id of gone) this.#targets.delete(id)
  }

  /**
   * Returns the actions that are due, such as health checks to send. Call it many times per check interval, to spread
   * the checks evenly.
   */
  tick(now: number): DetectorEffect[] {
    this.#endRound(now)
    const due: Target[] = []
    let freeProbes = this.#options.concurrency
    for (const target of this.#targets.values()) {
      if (target.sentAt !== undefined) {
        if (now - target.sentAt < this.#options.timeoutMs * HANGING_SHARE) freeProbes--
      } else if (target.probeAt <= now) due.push(target)
      if (target.deadAt !== undefined && target.deadAt <= now) this.#declareDead(target)
    }
    due.sort((a, b) => a.probeAt - b.probeAt)
    for (const target of due.slice(0, Math.max(0, freeProbes))) this.#probe(target, now)
    return this.#takeEffects()
  }

  recordProbe(
    id: string,
    incarnation: number,
    outcome: ProbeOutcome,
    now: number,
  ): DetectorEffect[] {
    const target = this.#targets.get(id)
    const sentAt = target?.sentAt
    if (target?.incarnation !== incarnation || sentAt === undefined) return []
    const { timeoutMs } = this.#options
    const late = now - sentAt > timeoutMs * (1 + LATE_SHARE)
    const inconclusive = target.stalled || late
    if (outcome === 'missed' && late) this.#lagged = true
    target.sentAt = undefined
    target.stalled = false
    if (outcome !== 'missed') this.#recover(target, outcome === 'alive')
    else if (!inconclusive) this.#miss(target, now)
    else if (target.deadAt === undefined) target.askedAt = undefined
    return this.#takeEffects()
  }

  /** Records that a suspect member has answered another monitor's health check, so it is not declared dead. */
  recordVouch(id: string, incarnation: number): void {
    const target = this.#targets.get(id)
    if (target?.incarnation !== incarnation || target.status !== 'suspect') return
    if (target.askedAt === undefined && target.deadAt === undefined) return
    target.vouched = true
  }

  /**
   * Records the members whose workers have stopped sending heartbeats. They are checked at once,
   * and one failed check declares them dead.
   */
  recordSilence(silent: ReadonlySet<string>, now: number): void {
    for (const target of this.#targets.values()) {
      const isSilent = silent.has(target.id)
      if (isSilent && !target.silent) target.probeAt = now
      // The worker is back before the death was announced, so one miss is no longer enough.
      if (!isSilent && target.silent && target.failures < this.#options.maxFailures) {
        target.deadAt = undefined
        target.askedAt = undefined
      }
      target.silent = isSilent
    }
  }

  /** Records an event loop stall of `lagMs`. After a long stall, failures of the probes in flight are ignored. */
  recordLag(lagMs: number): void {
    if (lagMs < this.#options.timeoutMs * LATE_SHARE) return
    this.#lagged = true
    for (const target of this.#targets.values()) target.stalled = target.sentAt !== undefined
  }

  #probe(target: Target, now: number): void {
    const { id, incarnation } = target
    const { intervalMs, maxFailures } = this.#options
    target.sentAt = now
    const stretched = intervalMs * (1 + this.#score)
    // Keeps the member's phase, so that probes stay spread over the interval, unless far behind.
    target.probeAt = Math.max(target.probeAt + stretched, now + stretched / 2)
    this.#effects.push({ kind: 'probe', id, incarnation })
    const mayBeLast = target.failures > 0 && target.failures >= maxFailures - 1
    const asks = target.status === 'suspect' && mayBeLast && target.askedAt === undefined
    if (asks) this.#requestChecks(target, now)
  }

  #requestChecks(target: Target, now: number): void {
    target.askedAt = now
    target.vouched = false
    this.#effects.push({ kind: 'ask', id: target.id, incarnation: target.incarnation })
  }

  #miss(target: Target, now: number): void {
    // Further misses add nothing while other monitors are asked.
    if (target.status === 'dead' || target.deadAt !== undefined) return
    target.failures++
    target.status = 'suspect'
    this.#report(target)
    if (target.failures < this.#options.maxFailures && !target.silent) return
    if (target.askedAt === undefined) this.#requestChecks(target, now)
    const waitMs = this.#options.timeoutMs * (target.silent ? SILENT_SHARE : 1)
    target.deadAt = target.askedAt! + waitMs
    if (target.deadAt <= now) this.#declareDead(target)
  }

  /**
   * Declares a member dead, unless another monitor has reached it or this monitor suspects its own
   * network.
   */
  #declareDead(target: Target): void {
    target.deadAt = undefined
    target.askedAt = undefined
    if (target.vouched || this.#suspectsItself()) {
      target.vouched = false
      target.failures = Math.max(1, this.#options.maxFailures - 1)
      return
    }
    target.status = 'dead'
    this.#report(target)
  }

  #recover(target: Target, ready: boolean): void {
    const changed = target.status !== 'alive' || target.failures > 0 || target.ready !== ready
    Object.assign(target, { ...HEALTHY, ready })
    if (changed) this.#report(target)
  }

  #report({ id, incarnation, status, ready, failures }: Target): void {
    this.#effects.push({ kind: 'health', id, incarnation, status, ready, failures })
  }

  /**
   * Updates the detector's self-distrust score, once per check interval. The score rises after an event loop stall or a
   * mass failure of checks, and falls otherwise.
   */
  #endRound(now: number): void {
    this.#roundEndsAt ??= now + this.#options.intervalMs
    if (now < this.#roundEndsAt) return
    this.#roundEndsAt = now + this.#options.intervalMs
    const bad = this.#lagged || this.#isFailureWidespread()
    this.#score = Math.min(SCORE_MAX, Math.max(0, this.#score + (bad ? 1 : -1)))
    this.#lagged = false
  }

  #suspectsItself(): boolean {
    return this.#isFailureWidespread() && this.#score < SELF_SUSPICION_ROUNDS
  }

  #isFailureWidespread(): boolean {
    let counted = 0
    let failing = 0
    for (const { status } of this.#targets.values()) {
      if (status === 'dead') continue
      counted++
      if (status === 'suspect') failing++
    }
    return counted >= WIDESPREAD_MEMBERS_MIN && failing >= counted * WIDESPREAD_SHARE
  }

  /**
   * Returns the time of a member's first health check. Checks are spread over the interval to avoid
   * a burst.
   */
  #firstProbeAt(id: string, now: number): number {
    return now + (murmur3(id) / 0x1_0000_0000) * this.#options.intervalMs
  }

  #takeEffects(): DetectorEffect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }
}

interface Target {
  readonly id: string
  readonly incarnation: number
  status: MemberStatus
  ready: boolean
  failures: number
  probeAt: number
  sentAt: number | undefined
  /** True if this process was stalled during the current health check. A failure of that check is then ignored. */
  stalled: boolean
  /** Time at which other monitors were asked to probe the member. */
  askedAt: number | undefined
  vouched: boolean
  silent: boolean
  /** Time at which the member is declared dead, unless a health check succeeds first. */
  deadAt: number | undefined
}

const HEALTHY = {
  status: 'alive',
  failures: 0,
  askedAt: undefined,
  vouched: false,
  deadAt: undefined,
} as const

export function isSameHealth(one: Health, other: Health): boolean {
  const { status, ready, failures } = one
  return status === other.status && ready === other.ready && failures === other.failures
}

function newTarget(member: Member, probeAt: number): Target {
  const { id, incarnation, status, ready, failures } = member
  // One literal gives all targets the same hidden class. With a spread, V8 makes each tick ten times as slow.
  return {
    id,
    incarnation,
    status,
    ready,
    failures,
    probeAt,
    sentAt: undefined,
    stalled: false,
    askedAt: undefined,
    vouched: false,
    silent: false,
    deadAt: undefined,
  }
}
