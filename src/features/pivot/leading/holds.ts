import type { Env } from '../../../core/env.ts'
import type { PivotKey } from '../protocol/keys.ts'

/**
 * Time limit for refusing the polls of a key. It can be short, since a Go node polls right before it serves its list.
 */
export const HOLD_LIMIT_MS = 5000

/** Delay between a one-off refusal of a poll and the notification that makes nodes poll again. */
const REFUSED_MS = 500

interface Hold {
  holders: number
  hasRefused: boolean
}

/**
 * Briefly refuses polls (`/activity`) for a key while the leader fetches a returning Go node's entries. A Go node pulls
 * before it serves its own list, and that pull would delete its unsent writes. After a refusal it skips the pull. Nodes
 * are notified when the hold ends.
 */
export class Holds {
  readonly #env: Env
  readonly #notifyAll: (key: PivotKey) => void
  readonly #held = new Map<PivotKey, Hold>()
  readonly #refused = new Set<PivotKey>()

  constructor(env: Env, notifyAll: (key: PivotKey) => void) {
    this.#env = env
    this.#notifyAll = notifyAll
  }

  /** Refuses polls for a key until the returned function is called, at most for {@link HOLD_LIMIT_MS}. */
  begin(key: PivotKey): () => void {
    const hold = this.#held.get(key) ?? { holders: 0, hasRefused: false }
    hold.holders++
    this.#held.set(key, hold)
    let isOver = false
    const end = (): void => {
      if (isOver) return
      isOver = true
      cancel()
      this.#release(key, hold)
    }
    const cancel = this.#env.setTimer(HOLD_LIMIT_MS, end)
    return end
  }

  /** True if polls for the key are being refused. Nodes are then notified when the hold ends. */
  refuses(key: PivotKey): boolean {
    const hold = this.#held.get(key)
    if (hold === undefined) return false
    hold.hasRefused = true
    return true
  }

  /** Schedules a notification of all nodes after a one-off refusal of a poll. */
  refused(key: PivotKey): void {
    if (this.#refused.has(key)) return
    this.#refused.add(key)
    this.#env.setTimer(REFUSED_MS, () => {
      this.#refused.delete(key)
      this.#notifyAll(key)
    })
  }

  #release(key: PivotKey, hold: Hold): void {
    hold.holders--
    if (hold.holders > 0) return
    this.#held.delete(key)
    if (hold.hasRefused) this.#notifyAll(key)
  }
}
