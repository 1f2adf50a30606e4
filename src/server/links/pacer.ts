import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'

/** The number of handshakes that may run at once. */
const WINDOW = { least: 2, first: 8, most: 256 }

/** The period of the timer that measures the delay of the event loop while peers wait. */
const TICK_MS = 50

/** The window grows by one after a tick that is less late than `idle`, and halves after one later than `busy`. */
const DELAY_MS = { idle: 20, busy: 300 }

/** The longest wait for a turn. A peer gives its upgrade 10 s, and a late answer would be wasted. */
const MAX_WAIT_MS = 6000

interface Waiter {
  readonly sinceMs: number
  readonly admit: (end: () => void) => void
  readonly refuse: (error: Error) => void
}

/**
 * Limits how many incoming links are in their handshake at once. After a takeover all peers dial together. If all were
 * let in, each turn of the event loop would take seconds on a slow machine. A renewal of the store's lease needs
 * several turns, so the server would lose the links that it has just accepted.
 *
 * The limit follows the delay of the event loop, since handshakes over slow connections are long but cheap. The limit
 * on open sockets bounds the queue.
 */
export class LinkPacer {
  readonly #env: Pick<Env, 'monotonicMs' | 'setTimer'>
  readonly #waiting: Waiter[] = []
  #window = WINDOW.first
  #running = 0
  #cancelTick: CancelTimer | undefined

  constructor(env: Pick<Env, 'monotonicMs' | 'setTimer'>) {
    this.#env = env
  }

  /**
   * Waits until a handshake may begin, first come, first served.
   * @returns a function to call when the handshake has succeeded or failed. Further calls do nothing.
   * @throws SKERRY_LINKS_BUSY if the wait is too long. The peer dials again after its backoff.
   */
  turn(): Promise<() => void> {
    return new Promise((admit, refuse) => {
      this.#waiting.push({ sinceMs: this.#env.monotonicMs(), admit, refuse })
      this.#advance()
    })
  }

  /** Refuses all that wait. */
  refuseAll(error: Error): void {
    for (const { refuse } of this.#waiting.splice(0)) refuse(error)
    this.#advance()
  }

  #advance(): void {
    const oldestMs = this.#env.monotonicMs() - MAX_WAIT_MS
    while ((this.#waiting[0]?.sinceMs ?? Infinity) <= oldestMs)
      this.#waiting.shift()!.refuse(skerryError('LINKS_BUSY'))
    while (this.#waiting.length > 0 && this.#running < this.#window)
      this.#waiting.shift()!.admit(this.#begin())
    if (this.#waiting.length > 0) return void (this.#cancelTick ??= this.#nextTick())
    this.#cancelTick?.()
    this.#cancelTick = undefined
    // Reset the limit, since the one learned from this burst of connections may not suit the next.
    if (this.#running === 0) this.#window = WINDOW.first
  }

  #begin(): () => void {
    this.#running++
    let isEnded = false
    return () => {
      if (isEnded) return
      isEnded = true
      this.#running--
      this.#advance()
    }
  }

  #nextTick(): CancelTimer {
    const dueMs = this.#env.monotonicMs() + TICK_MS
    return this.#env.setTimer(TICK_MS, () => {
      this.#cancelTick = undefined
      const delayMs = this.#env.monotonicMs() - dueMs
      if (delayMs > DELAY_MS.busy) this.#window = Math.max(WINDOW.least, this.#window >> 1)
      else if (delayMs < DELAY_MS.idle) this.#window = Math.min(WINDOW.most, this.#window + 1)
      this.#advance()
    })
  }
}
