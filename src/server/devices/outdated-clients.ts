import type { Env } from '../../core/env.ts'
import type { Finding } from '../../core/fleet/findings.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import type { Principal } from '../access/access.ts'

/** Limit on the remembered users. Beyond it, the one who was refused longest ago is dropped. */
export const MAX_OUTDATED_USERS = 1000

/** How long a refused user stays listed. A phone may be opened only once a day. */
export const OUTDATED_LISTED_MS = 86_400_000

interface Refusal {
  /** Undefined without a token. */
  readonly user: string | undefined
  readonly listedUntilMs: number
}

/** Counts the users whose client was refused for its release. Their app only looks offline, so they can't report it. */
export class OutdatedClients {
  readonly #env: Env
  /** By user, or by address without a token, in the order of their latest attempts. */
  readonly #refusals = new Map<string, Refusal>()

  constructor(env: Env) {
    this.#env = env
  }

  /** @param client the result of `clientOf` */
  record(client: string, { authenticated, name, userName }: Principal): void {
    this.#refusals.delete(client)
    this.#refusals.set(client, {
      user: authenticated ? (userName ?? name) : undefined,
      listedUntilMs: this.#env.monotonicMs() + OUTDATED_LISTED_MS,
    })
    if (this.#refusals.size > MAX_OUTDATED_USERS)
      this.#refusals.delete(this.#refusals.keys().next().value!)
  }

  /** Called when a current client connects. An old app on another device of that user is listed at its next attempt. */
  remove(client: string): void {
    this.#refusals.delete(client)
  }

  diagnose(node: string): Finding[] {
    const nowMs = this.#env.monotonicMs()
    const refusals = [...this.#refusals.values()].filter((one) => nowMs < one.listedUntilMs)
    if (refusals.length === 0) return []
    const atLeast = refusals.length === MAX_OUTDATED_USERS ? 'at least ' : ''
    const users = refusals.flatMap(({ user }) => user ?? [])
    const names = users.length > 0 ? `: ${listed(users)}` : ''
    return [
      {
        kind: 'outdated',
        urgency: 'later',
        node,
        says: `has refused the apps of ${atLeast}${counted(refusals.length, 'user')} in the last day, since their client is of Skerry 0.8.0 or older${names}.`,
        advice:
          'Build the app with this release, and have these users update it. Until then it looks offline to them, and keeps its unsent writes.',
      },
    ]
  }
}
