import type { Env } from '../../../core/env.ts'
import type { PivotKey } from '../protocol/keys.ts'

/** The longest time for which a leader refuses its followers' polls while it fetches one follower's unsent writes. */
export const HOLD_LIMIT_MS = 5000

/** After refusing a follower's poll, the leader waits this long and then tells all followers to poll again. */
const REFUSED_MS = 500

interface Hold {
  holders: number
  hasRefused: boolean
}

/**
 * Briefly refuses followers' polls while the leader fetches unsent writes from a follower that runs the Go library
 * pivot. After a poll, such a follower deletes every entry that the leader lacks, including those writes. Refused
 * followers are told when to poll again.
 */
export class Holds {
  readonly #env: Env
  readonly #notifyAll: (key: PivotKey) => void
  readonly #holds = new Map<PivotKey, Hold>()
  readonly #refused = new Set<PivotKey>()

  constructor(env: Env, notifyAll: (key: PivotKey) => void) {
    this.#env = env
    this.#notifyAll = notifyAll
  }

  /** Refuses followers' polls of `key` until the returned function is called or {@link HOLD_LIMIT_MS} passes. */
  begin(key: PivotKey): () => void {
    const hold = this.#holds.get(key) ?? { holders: 0, hasRefused: false }
    hold.holders++
    this.#holds.set(key, hold)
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

  /**
   * True if this leader is temporarily refusing followers' polls of the replicated path or glob `key`. If so, also
   * arranges to notify the followers once they can poll again.
   */
  refuses(key: PivotKey): boolean {
    const hold = this.#holds.get(key)
    if (hold === undefined) return false
    hold.hasRefused = true
    return true
  }

  /**
   * Records that this leader refused a follower's poll of `key`. After a short delay, tells all followers to poll
   * again.
   */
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
    this.#holds.delete(key)
    if (hold.hasRefused) this.#notifyAll(key)
  }
}
