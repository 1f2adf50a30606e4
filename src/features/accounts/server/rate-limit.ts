import type { BetterAuthOptions, BetterAuthPlugin } from 'better-auth'
import { APIError, createAuthMiddleware } from 'better-auth/api'
import type { Env } from '../../../core/env.ts'
import { currentCaller } from './database/caller.ts'
import { TokenBuckets } from './token-buckets.ts'

type RateLimit = NonNullable<BetterAuthOptions['rateLimit']>

/** Two tries for each of a class of 30, who share one address. */
const SIGN_UPS = { window: 60, max: 60 }

/** Each page asks for its token several times during a sign-up. */
const TOKEN_FACTOR = 10

const INVITATIONS = { size: 2000, periodMs: 86_400_000 }

/** None of these routes tells whether a password is right. */
const RULES: RateLimit['customRules'] = {
  '/sign-up/email': SIGN_UPS,
  '/sign-in/anonymous': SIGN_UPS,
  '/skerry-token': (_request, { window, max }) => ({ window, max: max * TOKEN_FACTOR }),
}

/** Adds the node's defaults to the app's option `rateLimit`. */
export function rateLimitWith(given: RateLimit = {}): RateLimit {
  const own = given.customRules
  return {
    ...given,
    enabled: given.enabled ?? true,
    // The first rule that matches counts, so the app's come first, and also replace those of the same path.
    customRules: { ...own, ...RULES, ...own },
  }
}

/** Limits the invitations of each user, since each is a mail to an address of their choice. */
export function invitationRatePlugin(env: Env, rate = INVITATIONS): BetterAuthPlugin {
  const buckets = new TokenBuckets(env, rate)
  const handler = createAuthMiddleware(async () => {
    const user = currentCaller()?.user
    const waitMs = user === undefined ? 0 : buckets.take(user)
    if (waitMs === 0) return
    const message = `A user can send ${rate.size} invitations a day`
    const headers = { 'retry-after': `${Math.ceil(waitMs / 1000)}` }
    throw new APIError('TOO_MANY_REQUESTS', { code: 'TOO_MANY_INVITATIONS', message }, headers)
  })
  const matcher = ({ path }: { path?: string }) => path === '/organization/invite-member'
  return { id: 'skerry-invitation-rate', hooks: { before: [{ matcher, handler }] } }
}
