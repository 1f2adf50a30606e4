import { hash } from 'node:crypto'
import { type Env, wallMs } from '../../core/env.ts'
import type { Principal } from '../access/access.ts'

/** The time for which a verified token is accepted without checking its signature again. */
const CACHE_MS = 60_000

const MAX_CACHED_TOKENS = 10_000

/** Remembers the JSON Web Tokens whose signatures were checked lately, so that most requests need not wait. */
export class VerifiedTokens {
  readonly #env: Env
  readonly #verify: (token: string, nowMs: number) => Promise<Principal>
  readonly #cache = new Map<string, { principal: Principal; untilMs: number }>()

  constructor(env: Env, verify: (token: string, nowMs: number) => Promise<Principal>) {
    this.#env = env
    this.#verify = verify
  }

  clear(): void {
    this.#cache.clear()
  }

  /** @throws the errors of `verify` */
  principalOf(token: string): Principal | Promise<Principal> {
    const nowMs = wallMs(this.#env)
    const digest = hash('sha256', token, 'base64url')
    const known = this.#cache.get(digest)
    if (known && known.untilMs > nowMs && !known.principal.isWithdrawn?.()) return known.principal
    return this.#verify(token, nowMs).then((principal) => {
      this.#cache.delete(digest)
      const untilMs = Math.min(principal.expiresMs!, nowMs + CACHE_MS)
      this.#cache.set(digest, { principal, untilMs })
      const [oldest] = this.#cache.keys()
      if (this.#cache.size > MAX_CACHED_TOKENS) this.#cache.delete(oldest!)
      return principal
    })
  }
}
