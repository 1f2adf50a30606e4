// Better Auth has no hook for a sign-in that it refuses with `account_not_linked`. It looks the address up just before,
// and only if the provider's account is not linked yet. That is not documented, so oauth.test.ts checks it.
import type { BetterAuthPlugin, GenericEndpointContext, User } from 'better-auth'
import { createAuthMiddleware, getOAuthState, sendVerificationEmailFn } from 'better-auth/api'
import type { Tables } from '../database/tables.ts'
import { RECEIPTS } from './receipts.ts'

/** The routes at which a provider's identity signs in. */
const OAUTH_ROUTES = [
  '/callback/:id',
  '/sign-in/social',
  '/one-tap/callback',
  '/callback/:id/oauth-proxy',
  '/oauth-proxy-callback',
]

/**
 * Mails the verification link to an imported, unverified user who signs in by OAuth. That sign-in is still refused: only
 * the link drops a password that somebody else may have chosen for the address.
 */
export function importedOAuthPlugin(tables: Tables): BetterAuthPlugin {
  const handler = createAuthMiddleware(async (call) => {
    const { internalAdapter } = call.context
    const findUserByEmail: typeof internalAdapter.findUserByEmail = async (...query) => {
      const found = await internalAdapter.findUserByEmail(...query)
      if (found && !found.user.emailVerified && tables.get(RECEIPTS, found.user.id))
        await sendLink(call, found.user)
      return found
    }
    return { context: { context: { internalAdapter: { findUserByEmail } } } }
  })
  const matcher = ({ path = '' }: { path?: string }) => OAUTH_ROUTES.includes(path)
  return { id: 'skerry-imported-oauth', hooks: { before: [{ matcher, handler }] } }
}

async function sendLink(call: GenericEndpointContext, user: User): Promise<void> {
  const { emailVerification } = call.context.options
  if (!emailVerification?.sendVerificationEmail || !emailVerification.sendOnSignIn) return
  const { callbackURL } = (await getOAuthState()) ?? (Object(call.body) as { callbackURL?: string })
  const sending = sendVerificationEmailFn({ ...call, body: { callbackURL } }, user)
  await call.context.runInBackgroundOrAwait(sending)
}
