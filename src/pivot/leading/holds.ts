import type { Env } from '../../core/env.ts'
import type { PivotKey } from '../protocol/keys.ts'

/** Time limit of a hold. It can be short, since a Go node polls its leader before it starts to list. */
export const HOLD_LIMIT_MS = 5000

/** Delay before nodes are notified again after a refusal outside a hold. */
const REFUSED_MS = 500

interface Hold {
  holders: number
  hasRefused: boolean
}

/**
 * Briefly refuses `/activity` requests for a key while a returning Go node is read. A Go node pulls before it serves
 * its own list, and the pull would delete the unsent entries to be rescued. After a refusal it skips the pull and
 * lists everything. Nodes are notified again when the hold ends.
 */
export class Holds {
  readonly #env: Env
  readonly #notifyAll: (key: PivotKey) => void
  readonly #held = new Map<PivotKey, Hold>()
  readonly #refused = new Set<PivotKey>()

  /** @param notifyAll notifies every node to pull the key */
  constructor(env: Env, notifyAll: (key: PivotKey) => void) {
    this.#env = env
    this.#notifyAll = notifyAll
  }

  /** Holds a key until the returned function is called, at most for {@link HOLD_LIMIT_MS}. */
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

  /** True if the key is held. Records the refusal, to notify nodes later. */
  refuses(key: PivotKey): boolean {
    const hold = this.#held.get(key)
    if (hold === undefined) return false
    hold.hasRefused = true
    return true
  }

  /** Schedules a notification of all nodes after a refusal outside a hold. */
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
