import type { Tokens } from './dial.ts'
import type { ClientError } from './error.ts'
import type { Platform } from './platform.ts'
import { type SessionToken, sessionToken } from '../core/session.ts'
import { refreshAt, type SignedIn } from './sign-in.ts'

/** The longest timer, since timers stand still while a device sleeps. Also the pause after a network failure. */
const CHECK_MS = 30_000

const MIN_PAUSE_MS = 250

export interface RenewalHost {
  /** Asks the app for its tokens again, and passes them to {@link Renewal.track}. */
  reload(): Promise<unknown>
  /** Called when {@link Renewal.newest} may have changed. */
  changed(): void
  renewed(signedIn: SignedIn, url: string): void
}

interface Session {
  held: SessionToken
  /** True if the last request failed. */
  hasFailed?: boolean
  /** Cancels the wait for the next request. Undefined while one is under way. */
  cancel?: (() => void) | undefined
}

/**
 * Renews the tokens of sign-ins at half of their remaining time. The device's clock may be wrong, so that time is
 * taken from the node's answer, and the first request goes out at once.
 */
export class Renewal {
  readonly #platform: Platform
  readonly #urls: readonly string[]
  readonly #host: RenewalHost
  /** At most one for each node. */
  readonly #sessions = new Map<string, Session>()
  /** The session of each node, in the order of the URLs. */
  #sessionAt: readonly (string | undefined)[] = []
  #isStopped = false

  constructor(platform: Platform, urls: readonly string[], host: RenewalHost) {
    this.#platform = platform
    this.#urls = urls
    this.#host = host
  }

  /** Renews these tokens from now on, and no others. */
  track(tokens: Tokens): void {
    const given = this.#urls.map((url) => sessionToken(tokens(url)))
    this.#sessionAt = given.map((each) => each?.session)
    for (const [id, session] of this.#sessions) {
      if (this.#sessionAt.includes(id)) continue
      session.cancel?.()
      this.#sessions.delete(id)
    }
    for (const held of given) {
      if (held === undefined) continue
      const known = this.#sessions.get(held.session)
      if (known === undefined) {
        const session = { held }
        this.#sessions.set(held.session, session)
        this.#schedule(session, 0)
      } else if (held.expiresMs >= known.held.expiresMs) known.held = held
    }
  }

  /** Returns the newest token of the same sign-in, or else the token itself. */
  newest(token: string | undefined): string | undefined {
    return this.#sessions.get(sessionToken(token)?.session ?? '')?.held.token ?? token
  }

  /** Repeats failed requests at once. */
  retry(): void {
    for (const session of this.#sessions.values())
      if (session.hasFailed && session.cancel) this.#schedule(session, 0)
  }

  stop(): void {
    this.#isStopped = true
    for (const session of this.#sessions.values()) session.cancel?.()
  }

  #isTracked(session: Session): boolean {
    return !this.#isStopped && this.#sessions.get(session.held.session) === session
  }

  #schedule(session: Session, delayMs: number): void {
    const { after, nowMs } = this.#platform
    session.cancel?.()
    if (!this.#isTracked(session)) return
    const [startMs, stepMs] = [nowMs(), Math.min(delayMs, CHECK_MS)]
    session.cancel = after(stepMs, () => {
      // The wall clock counts sleep too. If it was set instead, the request is at worst early.
      const leftMs = delayMs - Math.max(stepMs, nowMs() - startMs)
      if (leftMs > 0) return this.#schedule(session, leftMs)
      session.cancel = undefined
      void this.#renew(session).then((ms) => this.#schedule(session, Math.max(ms, MIN_PAUSE_MS)))
    })
  }

  /** Resolves to the delay of the next request. */
  async #renew(session: Session): Promise<number> {
    const { token, session: id, issuedMs, expiresMs } = session.held
    try {
      // A token may be given for several nodes. Only the issuing node accepts it, or any server of that node's store.
      const [signedIn, url] = await Promise.any(
        this.#urls
          .filter((_, at) => this.#sessionAt[at] === id)
          .map(async (url) => [await refreshAt(this.#platform, url, token), url] as const),
      )
      const next = sessionToken(signedIn.token)!
      // Ignore a small gain. Otherwise an app would loop if it makes a new client for each token, or if its token
      // function signs in at each call.
      const gains = () =>
        next.expiresMs - session.held.expiresMs > (next.expiresMs - next.issuedMs) / 10
      // The user may have signed out meanwhile, also in another tab. Saving the new token would undo that.
      if (gains() && this.#isTracked(session)) await this.#host.reload()
      if (!this.#isTracked(session)) return Infinity
      const isGain = gains()
      if (isGain) session.held = next
      session.hasFailed = false
      this.#host.changed()
      if (isGain) this.#host.renewed(signedIn, url)
      return (session.held.expiresMs - next.issuedMs) / 2
    } catch (error) {
      // The old token still counts. If it has ended, the connection reports that.
      session.hasFailed = true
      const errors = (error as { errors?: ClientError[] } | undefined)?.errors
      // A refusal may pass too: another server of the store may answer, or the node may be upgraded.
      const isRefused = errors?.every(({ status }) => status < 408)
      return Math.min((expiresMs - issuedMs) / 20, isRefused ? Infinity : CHECK_MS)
    }
  }
}
