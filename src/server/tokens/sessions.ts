import { type Env, wallMs } from '../../core/env.ts'
import type { Open, Principal } from '../access/access.ts'

/**
 * The interval between checks for ended tokens of streaming HTTP responses, and of sockets after a jump of the clock.
 */
const LOOK_MS = 5_000

const EXPIRED = 'the token has expired; connect again with a new one'
const WITHDRAWN = 'the token was revoked, or its rights have changed'

/** A client or peer connection that was authenticated by a token. */
export interface Tracked {
  /** The user or node identified by the connection's current token. */
  readonly principal: Principal
  /** Updates this connection's principal after a token renewal. The caller's identity must stay the same. */
  renew(principal: Principal): void
  close(): void
}

/** Ends sockets, links and long responses when their token expires or is revoked. */
export class Sessions {
  readonly #env: Env
  readonly #graceMs: number
  readonly #open = new Set<Open>()
  #answers: () => Iterable<Open> = () => []
  #cancel = (): void => undefined

  /** Creates a tracker of connections. Each may stay open for `graceMs` after its token has expired. */
  constructor(env: Env, graceMs: number) {
    this.#env = env
    this.#graceMs = graceMs
  }

  /**
   * Tracks an authenticated client or peer connection, so that it ends when its token becomes invalid.
   * @param end called with the reason when the token expires or is revoked
   */
  begin(principal: Principal, end: Open['end']): Tracked {
    const open = { principal, end }
    this.#open.add(open)
    // The permissions may have changed while the token was checked.
    if (principal.isWithdrawn?.()) end(WITHDRAWN, 'permissions-changed')
    let cancel = this.#expire(open)
    return {
      get principal() {
        return open.principal
      },
      renew: (next) => {
        // Verifying the new token takes time, in which the connection may close.
        if (!this.#open.has(open)) return
        cancel()
        open.principal = next
        cancel = this.#expire(open)
      },
      close: () => {
        this.#open.delete(open)
        cancel()
      },
    }
  }

  /**
   * Starts periodically checking the open HTTP responses, and ends those whose token has ended. It checks the sockets
   * too, since their timers don't notice that the clock was set, or that the machine has slept.
   */
  include(answers: () => Iterable<Open>): void {
    this.#answers = answers
    const look = (): void => {
      this.#cancel = this.#env.setTimer(LOOK_MS, look)
      const endMs = wallMs(this.#env) - this.#graceMs
      for (const { principal, end } of [...this.#open, ...answers()]) {
        if ((principal.expiresMs ?? Infinity) <= endMs) end(EXPIRED, 'token-expired')
        else if (principal.isWithdrawn?.()) end(WITHDRAWN, 'permissions-changed')
      }
    }
    look()
  }

  stop(): void {
    this.#cancel()
  }

  /** Ends the sessions whose tokens were revoked or changed. `holds` returns true for a still valid identity. */
  withdraw(holds: (principal: Principal) => boolean): void {
    for (const { principal, end } of [...this.#open, ...this.#answers()]) {
      if (!holds(principal)) end(WITHDRAWN, 'permissions-changed')
    }
  }

  #expire({ principal: { expiresMs }, end }: Open): () => void {
    return expiresMs === undefined ? () => undefined : this.#endAt(expiresMs + this.#graceMs, end)
  }

  #endAt(timeMs: number, end: Open['end']): () => void {
    let cancel = (): void => undefined
    const wait = (): void => {
      const leftMs = timeMs - wallMs(this.#env)
      if (leftMs <= 0) return end(EXPIRED, 'token-expired')
      cancel = this.#env.setTimer(leftMs, wait)
    }
    wait()
    return () => cancel()
  }
}
