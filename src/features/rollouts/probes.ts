import type { Env } from '../../core/env.ts'
import { UNANSWERED_MS } from '../../sync/fleet/fleet.ts'
import type { Link } from '../../sync/link/link.ts'

/** Minimum silence before a peer gets an extra ping. Only metered connections normally stay silent this long. */
const QUIET_MS = 20_000

/** Timeout of a ping. It is just long enough for a silent peer to be reported as unreachable. */
const PROBE_MS = UNANSWERED_MS + 100

/**
 * Size of the token bucket that limits the pings to one peer. It suffices for an hour of dashboard polling. One token
 * is added every 30 minutes, which keeps the traffic below 0.5 MB a month.
 */
const BUDGET_PROBES = 180
const REFILL_MS = 1_800_000

/**
 * Pings silent peers, so that the rollout status of a setting shows which peers are reachable. A metered connection may
 * otherwise be dead for minutes unnoticed. The pings are rate-limited by a token bucket.
 */
export class Probes {
  readonly #env: Env
  /** Rate limit on pings: the time at which each peer's token bucket will be full. It survives reconnects. */
  readonly #refilledMs = new Map<string, number>()

  constructor(env: Env) {
    this.#env = env
  }

  /**
   * Pings a peer that has sent nothing recently, and waits for the answer or a timeout.
   * @param isUrgent true to ping even if the rate limit on pings to this peer has been reached
   */
  async probe(link: Link, isUrgent: boolean): Promise<void> {
    if (link.wire.silentMs < QUIET_MS || link.wire.unansweredMs >= UNANSWERED_MS) return
    if (isUrgent || this.#spend(link.peer!.nodeId)) await link.wire.probe(PROBE_MS)
  }

  /** Takes a token from the peer's token bucket for pings. Returns false if the bucket is empty. */
  #spend(peer: string): boolean {
    const nowMs = this.#env.monotonicMs()
    for (const [id, atMs] of this.#refilledMs) if (atMs <= nowMs) this.#refilledMs.delete(id)
    const refilledMs = (this.#refilledMs.get(peer) ?? nowMs) + REFILL_MS
    if (refilledMs - nowMs > BUDGET_PROBES * REFILL_MS) return false
    this.#refilledMs.set(peer, refilledMs)
    return true
  }
}
