import type { Env } from '../../core/env.ts'
import { UNANSWERED_MS } from '../../sync/fleet/fleet.ts'
import type { Link } from '../../sync/link/link.ts'

/** A link is probed after this silence. Only a metered link stays silent for so long while it works. */
const QUIET_MS = 20_000

/** A probe outlasts {@link UNANSWERED_MS}, even if its timer fires early. */
const PROBE_MS = UNANSWERED_MS + 100

/** Each peer has a budget of 180 probes, enough for an hour of questions. It regains one every 30 minutes: 0.5 MB a month. */
const BUDGET_PROBES = 180
const REFILL_MS = 1_800_000

/**
 * Pings quiet links before a rollout is shown, since a metered link may have been dead for minutes. A token bucket
 * limits the cost of a dashboard that stays open.
 */
export class Probes {
  readonly #env: Env
  /** The time at which each peer's budget is full again. It outlives the link, so that a new link does not refill it. */
  readonly #refilledMs = new Map<string, number>()

  constructor(env: Env) {
    this.#env = env
  }

  /**
   * Resolves once the peer has answered or counts as away.
   * @param isUrgent true to probe regardless of the budget
   */
  async probe(link: Link, isUrgent: boolean): Promise<void> {
    if (link.wire.silentMs < QUIET_MS || link.wire.unansweredMs >= UNANSWERED_MS) return
    if (isUrgent || this.#spend(link.peer!.nodeId)) await link.wire.probe(PROBE_MS)
  }

  /** Takes one probe from a peer's budget; false if the budget is used up. */
  #spend(peer: string): boolean {
    const nowMs = this.#env.monotonicMs()
    for (const [id, atMs] of this.#refilledMs) if (atMs <= nowMs) this.#refilledMs.delete(id)
    const refilledMs = (this.#refilledMs.get(peer) ?? nowMs) + REFILL_MS
    if (refilledMs - nowMs > BUDGET_PROBES * REFILL_MS) return false
    this.#refilledMs.set(peer, refilledMs)
    return true
  }
}
