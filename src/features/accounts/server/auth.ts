import type { Auth, AuthContext, BetterAuthOptions } from 'better-auth'
import { betterAuth } from 'better-auth/minimal'
import type { OrganizationOptions } from 'better-auth/plugins/organization'
import type { Env } from '../../../core/env.ts'
import { invalid } from '../../../server/options/kinds.ts'
import { adapterOn } from './database/adapter.ts'
import { callerPlugin } from './database/caller.ts'
import type { Database } from './database/database.ts'
import { deleteTrigger } from './deletion.ts'
import { encryptionPlugin } from './encryption.ts'
import { withGuests } from './guests.ts'
import { hashingPlugin } from './hashing.ts'
import { idsPlugin } from './ids.ts'
import { importedOAuthPlugin } from './import/oauth.ts'
import type { ImportedPasswords } from './import/passwords.ts'
import { inviteLinksPlugin, type TeamApi } from './invite-links.ts'
import type { MailFailures } from './mail-failures.ts'
import { watchingSenders } from './mail-senders.ts'
import type { Mailboxes } from './mailboxes.ts'
import { type AccountOptions, pluginIn } from './options.ts'
import { invitationRatePlugin, rateLimitWith } from './rate-limit.ts'
import { ADDRESS_HEADER, BASE_PATH } from './route.ts'
import { sessionsPlugin } from './sessions.ts'
import { toleratingStaleCookies } from './stale-cookies.ts'
import { suspensionsPlugin } from './suspensions.ts'
import type { AccountTokens } from './tokens.ts'
import { dropUnproven, verificationPlugin } from './verification.ts'

const SESSION_SECONDS = 90 * 86_400
const MAX_TEAMS_OF_CREATOR = 100

/** The tables whose rows the node reads by the names of their fields. */
const READ_MODELS = ['user', 'session', 'account', 'verification', 'member', 'invitation']

interface Parts {
  readonly env: Env
  readonly database: Database
  readonly tokens: AccountTokens
  readonly imported: ImportedPasswords
  readonly mails: MailFailures
  /** Undefined if the app has turned the rate limits off. */
  readonly mailboxes: Mailboxes | undefined
}

/** Configures Better Auth for a node. */
export async function createAuth(
  given: AccountOptions,
  { env, database, tokens, imported, mails, mailboxes }: Parts,
): Promise<Auth> {
  const options = toleratingStaleCookies(
    withGuests(watchingSenders(given, mails, mailboxes), database),
  )
  const { secret, emailAndPassword: passwords, emailVerification } = options
  const { origin, pathname } = new URL(options.baseURL + BASE_PATH)
  // The plugin reads its options at each request. That is not documented, so addresses.test.ts checks it.
  const teams: OrganizationOptions = pluginIn(options, 'organization')?.options ?? {}
  teams.requireEmailVerificationOnInvitation = true
  teams.organizationLimit ??= MAX_TEAMS_OF_CREATOR
  const auth: Auth = betterAuth<BetterAuthOptions>({
    ...options,
    baseURL: origin,
    basePath: pathname,
    database: adapterOn(database, deleteTrigger(teams)),
    telemetry: { enabled: false },
    // Better Auth lets NODE_ENV decide on the rate limit and on the check of origins.
    rateLimit: rateLimitWith(options.rateLimit),
    advanced: {
      disableOriginCheck: false,
      ...options.advanced,
      ipAddress: { ipAddressHeaders: [ADDRESS_HEADER] },
    },
    session: { expiresIn: SESSION_SECONDS, ...options.session },
    account: { ...options.account, encryptOAuthTokens: true },
    verification: { ...options.verification, storeIdentifier: 'hashed' },
    emailAndPassword: passwords && {
      ...passwords,
      requireEmailVerification: passwords.requireEmailVerification ?? true,
      revokeSessionsOnPasswordReset: true,
    },
    emailVerification: {
      sendOnSignIn: true,
      ...emailVerification,
      async beforeEmailVerification(user, request) {
        await emailVerification?.beforeEmailVerification?.(user, request)
        await dropUnproven(database, await auth.$context, user.id, request)
      },
    },
    plugins: [
      hashingPlugin(imported),
      ...(options.plugins ?? []),
      callerPlugin(),
      idsPlugin(database.tables, secret),
      verificationPlugin(database.tables),
      importedOAuthPlugin(database.tables),
      sessionsPlugin(tokens),
      suspensionsPlugin(database.tables),
      encryptionPlugin(secret),
      ...(mailboxes ? [invitationRatePlugin(env)] : []),
      ...(options.inviteLinks
        ? [inviteLinksPlugin(database, secret, () => auth.api as unknown as TeamApi)]
        : []),
    ],
  })
  checkOutcome(await auth.$context)
  return auth
}

/** Checks what plugins can add to, and so is known only once they have started. */
function checkOutcome({ options, tables }: AuthContext): void {
  const { emailAndPassword: passwords, emailVerification } = options
  if (
    passwords?.enabled &&
    passwords.requireEmailVerification &&
    !emailVerification?.sendVerificationEmail
  ) {
    const why = 'nobody could sign in; add it, or set requireEmailVerification to false'
    invalid('emailVerification.sendVerificationEmail', '', why)
  }
  for (const model of READ_MODELS) {
    for (const [field, { fieldName = field }] of Object.entries(tables[model]?.fields ?? {}))
      if (fieldName !== field) invalid(`${model}.fields`, fieldName, `leave '${field}' its name`)
  }
}
