import type { BetterAuthPlugin } from 'better-auth'
import { createAuthEndpoint, sensitiveSessionMiddleware } from 'better-auth/api'
import { deleteSessionCookie } from 'better-auth/cookies'
import type { AccountTokens } from './tokens.ts'

/** The routes of `followAccount`. */
export function sessionsPlugin(tokens: AccountTokens): BetterAuthPlugin {
  // Bypasses the cookie cache, which would hide that a session has ended.
  const use = [sensitiveSessionMiddleware]
  return {
    id: 'skerry-sessions',
    endpoints: {
      skerryToken: createAuthEndpoint('/skerry-token', { method: 'GET', use }, async (call) => {
        const { session, user } = call.context.session
        const { id, name, email } = user
        return { token: tokens.issue(session), session: session.id, user: { id, name, email } }
      }),
      // Unlike `/sign-out`, this spares a newer session of the same browser, and fails if the store does.
      skerrySignOut: createAuthEndpoint(
        '/skerry-sign-out',
        { method: 'POST', use },
        async (call) => {
          const { session } = call.context.session
          if ((call.body as { session?: unknown } | undefined)?.session === session.id) {
            await call.context.internalAdapter.deleteSession(session.token)
            deleteSessionCookie(call)
          }
          return {}
        },
      ),
    },
  }
}
