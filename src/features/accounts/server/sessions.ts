import type { BetterAuthPlugin, GenericEndpointContext } from 'better-auth'
import { APIError, createAuthEndpoint, getAuthoritativeSessionFromCtx } from 'better-auth/api'
import { deleteSessionCookie } from 'better-auth/cookies'
import type { AccountTokens } from './tokens.ts'

/** The routes of `followAccount`. */
export function sessionsPlugin(tokens: AccountTokens): BetterAuthPlugin {
  return {
    id: 'skerry-sessions',
    endpoints: {
      skerryToken: createAuthEndpoint('/skerry-token', { method: 'GET' }, async (call) => {
        const { session, user } = await sessionOf(call)
        const { id, name, email } = user
        const isGuest = user['isAnonymous'] === true
        return {
          token: tokens.issue(session),
          session: session.id,
          user: { id, name, email, isGuest },
        }
      }),
      skerryIsDeleted: createAuthEndpoint(
        '/skerry-is-deleted',
        { method: 'POST' },
        async (call) => {
          const token = (call.body as { token?: unknown } | undefined)?.token
          return { isDeleted: typeof token === 'string' && tokens.isOfDeletedUser(token) }
        },
      ),
      // Unlike `/sign-out`, this spares a newer session of the same browser, and fails if the store does.
      skerrySignOut: createAuthEndpoint('/skerry-sign-out', { method: 'POST' }, async (call) => {
        const { session } = await sessionOf(call)
        if ((call.body as { session?: unknown } | undefined)?.session === session.id) {
          await call.context.internalAdapter.deleteSession(session.token)
          deleteSessionCookie(call)
        }
        return {}
      }),
    },
  }
}

/** Finds and extends the caller's session. It answers 401 only if there is none, since a page does not ask again. */
async function sessionOf(call: GenericEndpointContext) {
  // Bypasses the cookie cache, which would hide that a session has ended.
  const extended = await getAuthoritativeSessionFromCtx(call)
  if (extended) return extended
  // That call also gives null if the store fails, or is too full for the extension.
  const { authCookies, internalAdapter, secret } = call.context
  const token = await call.getSignedCookie(authCookies.sessionToken.name, secret)
  const found = token && (await internalAdapter.findSession(token))
  if (found && found.session.expiresAt > new Date()) return found
  throw new APIError('UNAUTHORIZED', { code: 'UNAUTHORIZED', message: 'Unauthorized' })
}
