import type { CancelTimer, Env } from '../../core/env.ts'
import { comparePositions, type KeeperReply, type Position } from './messages.ts'

/**
 * The state of a node that keeps the registry. `catching-up`: its disk is new, restored or damaged, so it can't lead
 * until it has the data of the others.
 */
export interface KeeperHealth {
  readonly url: string
  readonly state: 'ready' | 'catching-up' | 'unreachable'
}

export interface RollCallParts {
  readonly env: Env
  readonly peers: readonly string[]
  ask(peer: string): Promise<KeeperReply>
  pauseMs(): number
  answered(): void
}

/** The number of unanswered calls in a row from which a keeper counts as unreachable. */
const MISSES_MAX = 3

/** Polls the other keepers for their log positions: for the status, and to detect this keeper's data loss. */
export class RollCall {
  readonly #parts: RollCallParts
  readonly #replies = new Map<string, KeeperReply>()
  readonly #misses = new Map<string, number>()
  readonly #timers = new Map<string, CancelTimer>()
  #isClosed = false

  constructor(parts: RollCallParts) {
    this.#parts = parts
  }

  start(): void {
    for (const peer of this.#parts.peers) this.#callIn(0, peer)
  }

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#timers.values()) cancel()
  }

  /** The highest term and position of the other keepers; undefined until each of them has answered. */
  get highest(): { readonly term: number; readonly position: Position } | undefined {
    const replies = [...this.#replies.values()]
    if (replies.length < this.#parts.peers.length) return undefined
    const positions = replies.map(({ position }) => position).sort(comparePositions)
    return { term: Math.max(...replies.map(({ term }) => term)), position: positions.at(-1)! }
  }

  get health(): KeeperHealth[] {
    return this.#parts.peers.map((url) => {
      if ((this.#misses.get(url) ?? 0) >= MISSES_MAX) return { url, state: 'unreachable' }
      return { url, state: this.#replies.get(url)?.isCatchingUp ? 'catching-up' : 'ready' }
    })
  }

  async #call(peer: string): Promise<void> {
    const reply = await this.#parts.ask(peer).catch(() => undefined)
    if (this.#isClosed) return
    this.#misses.set(peer, reply ? 0 : (this.#misses.get(peer) ?? 0) + 1)
    if (reply) {
      this.#replies.set(peer, reply)
      this.#parts.answered()
    }
    this.#callIn(this.#parts.pauseMs(), peer)
  }

  #callIn(delayMs: number, peer: string): void {
    const cancel = this.#parts.env.setTimer(delayMs, () => void this.#call(peer))
    this.#timers.set(peer, cancel)
  }
}
