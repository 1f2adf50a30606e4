// Anybody can register any address. So a verification keeps only the credential that was chosen in the same browser,
// which proves that by a cookie. Better Auth documents neither the claims of its links nor the identifiers of its reset
// tokens; addresses.test.ts checks both.
import { randomBytes, randomUUID } from 'node:crypto'
import type {
  AuthContext,
  BetterAuthOptions,
  BetterAuthPlugin,
  GenericEndpointContext,
} from 'better-auth'
import {
  APIError,
  createAuthMiddleware,
  getSessionFromCtx,
  isAPIError,
  sendVerificationEmailFn,
} from 'better-auth/api'
import { parseCookies } from 'better-auth/cookies'
import { generateRandomString, verifyJWT } from 'better-auth/crypto'
import type { Database } from './database/database.ts'
import type { Row, Tables } from './database/tables.ts'
import { RECEIPTS } from './import/receipts.ts'
import { isSame, sign } from './signature.ts'

type Call = GenericEndpointContext
type Credential = Readonly<Record<string, unknown>>

const PROOF_SECONDS = 30 * 86_400
const NONCE_BYTES = 16
const DEFAULT_RESET_SECONDS = 3600
const OAUTH_CALLBACK = '/callback/:id'
const SIGN_IN_REQUIRED = {
  code: 'SIGN_IN_REQUIRED',
  message: 'Sign in with this browser, and open the link again',
}

/** The routes that check a password, and then make a session. */
const BY_PASSWORD = [
  '/sign-in/email',
  '/sign-in/username',
  '/sign-in/phone-number',
  '/change-password',
]

const cookieIn = (context: AuthContext) =>
  context.createAuthCookie('chosen_credential', { maxAge: PROOF_SECONDS })

/** @param nonce ends with a dot, or is empty in the cookies of 0.7.0 */
function proofOf({ secret }: AuthContext, credential: Credential, nonce: string): string {
  const { password, providerId, accountId } = credential
  const text = JSON.stringify(password ?? [providerId, accountId])
  return nonce + sign(secret, `credential ${nonce}${text}`)
}

function giveProof(call: Call, credential: Credential): void {
  const { name, attributes } = cookieIn(call.context)
  // Without a nonce, two equal cookies would show that a sign-up has guessed the pending password.
  const nonce = `${randomBytes(NONCE_BYTES).toString('base64url')}.`
  call.setCookie(name, proofOf(call.context, credential, nonce), attributes)
}

/** True if the browser that has sent these headers has chosen the credential. */
export function hasChosen(
  context: AuthContext,
  headers: Headers | undefined,
  credential: Credential,
): boolean {
  const proof = parseCookies(headers?.get('cookie') ?? '').get(cookieIn(context).name) ?? ''
  const nonce = proof.slice(0, proof.indexOf('.') + 1)
  return isSame(proof, proofOf(context, credential, nonce))
}

/** Drops the passwords and linked providers that the verifying browser has not chosen, with all that came from them. */
export function dropUnproven(
  database: Database,
  context: AuthContext,
  id: string,
  request?: Request,
): Promise<void> {
  return database.transact((draft) => {
    if (draft.having('user', 'id', id)[0]?.['emailVerified']) return
    const all = draft.having('account', 'userId', id)
    const account = all.filter((row) => !hasChosen(context, request?.headers, row))
    if (account.length === 0) return
    // In an app without passwords, that would leave the user no way to sign in. An imported password is none there.
    const dropsLastProvider = account.length === all.length && all.some(({ password }) => !password)
    if (dropsLastProvider && !context.options.emailAndPassword?.enabled)
      throw new APIError('UNAUTHORIZED', SIGN_IN_REQUIRED)
    const remaining = () => ({
      session: draft.having('session', 'userId', id),
      verification: draft.having('verification', 'value', id),
    })
    const isClean = () => Object.values(remaining()).flat().length === 0
    for (const [model, rows] of Object.entries({ account, ...remaining() }))
      for (const row of rows) draft.put(model, row.id, undefined, isClean)
  })
}

export function verificationPlugin(tables: Tables): BetterAuthPlugin {
  const userAt = (email: string): Row | undefined =>
    [...tables.of('user').having('email', email.toLowerCase())][0]
  const credentialsOf = (id: string) => [...tables.of('account').having('userId', id)]

  const databaseHooks: BetterAuthOptions['databaseHooks'] = {
    account: {
      // After the commit, since the sign-up that loses a race with a double click stores no password.
      create: { after: async (account, call) => void (call && giveProof(call, account)) },
      update: {
        before: async (account, call) =>
          void (call && account.password && giveProof(call, account)),
        async after(account, call) {
          if (call?.path === OAUTH_CALLBACK) giveProof(call, account)
        },
      },
    },
    session: {
      create: {
        // The password may have been dropped while it was checked.
        async after({ userId, token }, call) {
          if (!call || !BY_PASSWORD.includes(call.path)) return
          if (credentialsOf(userId).some(({ password }) => password)) return
          await call.context.internalAdapter.deleteSession(token)
          throw new APIError('UNAUTHORIZED', {
            code: 'INVALID_PASSWORD',
            message: 'Invalid password',
          })
        },
      },
    },
  }

  /** Better Auth sends no link for an address that is taken, so its owner could not get past another's registration. */
  const repeatSignUp = createAuthMiddleware(async (call) => {
    const { context } = call
    const isNew = context.responseHeaders?.get('set-cookie')?.includes(cookieIn(context).name)
    if ((isNew && context.newSession) || isAPIError(context.returned)) return
    const { email, password } = call.body as { email: string; password: string }
    const found = await context.internalAdapter.findUserByEmail(email, { includeAccounts: true })
    const pending = found?.user.emailVerified ? undefined : found
    const hash = pending?.accounts.find((account) => account.password)?.password
    // Each answer takes the time of one more hash, or its delay would show which kind of address this is.
    const isMatch = hash
      ? await context.password.verify({ hash, password })
      : await context.password.hash(password).then(() => false)
    if (isNew) return
    // A missing cookie would show that the address is taken.
    giveProof(call, { password: isMatch ? hash : randomUUID() })
    if (pending && context.options.emailVerification?.sendVerificationEmail)
      await context.runInBackgroundOrAwait(sendVerificationEmailFn(call, pending.user))
  })

  /** No browser has chosen an imported password. So one that knows it counts, as in a repeated sign-up. */
  const adoptImported = createAuthMiddleware(async (call) => {
    const { returned, newSession } = call.context
    const isRight = isAPIError(returned)
      ? returned.body?.code === 'EMAIL_NOT_VERIFIED'
      : !!newSession
    const user = isRight ? userAt((call.body as { email: string }).email) : undefined
    if (!user || user['emailVerified'] || !tables.get(RECEIPTS, user.id)) return
    const credential = credentialsOf(user.id).find(({ password }) => password)
    if (credential) giveProof(call, credential)
  })

  /** Otherwise the owner of an address would give it to another's account, just by opening the mail's link. */
  const guardNewAddress = createAuthMiddleware(async (call) => {
    const link = await linkIn(call)
    if (!link?.updateTo || link.requestType === 'change-email-confirmation') return
    // Better Auth refuses the session of another user.
    if (await getSessionFromCtx(call)) return
    throw signInRequired(call)
  })

  /** Ends like a reset link. It does so until there is a password, since a mail scanner may open the link first. */
  const askForPassword = createAuthMiddleware(async (call) => {
    const { options, returned, internalAdapter } = call.context
    if (!options.emailAndPassword?.enabled || (isAPIError(returned) && returned.status !== 'FOUND'))
      return undefined
    const link = await linkIn(call)
    const user = link && !link.updateTo && userAt(link.email)
    if (!user || user.id !== link.userId || credentialsOf(user.id).length > 0) return undefined
    const token = generateRandomString(32, 'a-z', 'A-Z', '0-9')
    const seconds = options.emailAndPassword.resetPasswordTokenExpiresIn ?? DEFAULT_RESET_SECONDS
    await internalAdapter.createVerificationValue({
      identifier: `reset-password:${token}`,
      value: user.id,
      expiresAt: new Date(Date.now() + seconds * 1000),
    })
    const target = callbackWith(call, 'token', token)
    if (target) throw call.redirect(target)
    return { ...(returned as object), token }
  })

  const at = (route: string) => (call: { path?: string }) => call.path === route
  return {
    id: 'skerry-verification',
    init: () => ({ options: { databaseHooks } }),
    hooks: {
      before: [{ matcher: at('/verify-email'), handler: guardNewAddress }],
      after: [
        { matcher: at('/sign-up/email'), handler: repeatSignUp },
        { matcher: at('/sign-in/email'), handler: adoptImported },
        { matcher: at('/verify-email'), handler: askForPassword },
      ],
    },
  }
}

/** Resolves to the claims of a verification link, or to null if it is not valid. */
function linkIn({ query, context }: Call) {
  type Claims = { email: string; userId?: string; updateTo?: string; requestType?: string }
  return verifyJWT<Claims>(String((query as { token?: string } | undefined)?.token), context.secret)
}

/** Makes the error that ends a link which only another browser may use. It leads to the app, if the link does. */
export function signInRequired(call: Call): Error {
  const target = callbackWith(call, 'error', SIGN_IN_REQUIRED.code)
  return target ? call.redirect(target) : new APIError('UNAUTHORIZED', SIGN_IN_REQUIRED)
}

/** Adds a parameter to the link's `callbackURL`. Returns undefined unless that leads to the app. */
function callbackWith({ query, context }: Call, name: string, value: string): string | undefined {
  const { callbackURL } = query as { callbackURL?: unknown }
  if (
    typeof callbackURL !== 'string' ||
    !context.isTrustedOrigin(callbackURL, { allowRelativePaths: true })
  )
    return undefined
  const url = new URL(callbackURL, context.baseURL)
  url.searchParams.set(name, value)
  return url.href
}
