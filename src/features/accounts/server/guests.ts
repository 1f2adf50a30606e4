// Better Auth's plugin `anonymous` links a guest to the user as whom their browser signs in, and then deletes the guest.
import type { AuthContext, BetterAuthPlugin, GenericEndpointContext } from 'better-auth'
import { createAuthMiddleware, getSessionFromCtx, isAPIError } from 'better-auth/api'
import { anonymous, type AnonymousOptions } from 'better-auth/plugins/anonymous'
import type { Constraints } from './database/constraints.ts'
import type { Database } from './database/database.ts'
import type { Draft } from './database/draft.ts'
import type { Row, Tables } from './database/tables.ts'
import { movedPaths } from './move-guest.ts'
import { type AccountOptions, pluginIn } from './options.ts'
import { isSame, sign } from './signature.ts'
import { rolesOfMember } from './tokens.ts'
import { hasChosen, signInRequired } from './verification.ts'

/** The routes by which a mailed link signs a browser in. */
const MAILED_LINKS = ['/verify-email', '/magic-link/verify']
const REQUEST_SECONDS = 86_400

/** Stored in the row of a linked guest, and then in the marker of their deletion. */
interface GuestLink {
  readonly linkedTo: string
  /** The paths that the app has passed to `moveGuest`. */
  readonly movedPaths?: readonly string[] | undefined
}

type OnLink = (...link: Parameters<Required<AnonymousOptions>['onLinkAccount']>) => Promise<void>

export const linkOf = (user: Row) => user['guestLink'] as GuestLink | undefined

/** Returns the options of the plugin `anonymous`, if the app has it and lets it delete guests. */
function guestOptionsIn(options: AccountOptions): AnonymousOptions | undefined {
  const plugin = pluginIn(options, 'anonymous')
  const given: AnonymousOptions | undefined = plugin && (plugin.options ?? {})
  return given?.disableDeleteAnonymousUser ? undefined : given
}

/** Returns options under which the deletion of a linked guest can be told from that of an account. */
export function withGuests(given: AccountOptions, database: Database): AccountOptions {
  if (!pluginIn(given, 'anonymous')) return given
  const options = { ...given, plugins: [...given.plugins!, addressesPlugin()] }
  const guests = guestOptionsIn(options)
  if (!guests) return options
  const linkGuest: OnLink = async (link) => {
    await guests.onLinkAccount!(link)
    const { id } = link.anonymousUser.user
    const { user } = link.newUser
    // The plugin deletes no guest in these cases.
    if (user.id === id || user['isAnonymous']) return
    const guestLink: GuestLink = {
      linkedTo: user.id,
      movedPaths: movedPaths.get(link.anonymousUser),
    }
    await database.transact((draft) => {
      for (const guest of draft.having('user', 'id', id))
        draft.put('user', id, { ...guest, guestLink })
    })
  }
  const { hooks } = anonymous({ ...guests, onLinkAccount: sharingRuns(linkGuest) })
  const plugins = options.plugins.map((one) => (one.id === 'anonymous' ? { ...one, hooks } : one))
  return { ...options, plugins: [...plugins, mailedLinksPlugin(database.tables)] }
}

/** Makes a user of a guest who gets an address. Otherwise a sign-in to another account would delete theirs. */
function addressesPlugin(): BetterAuthPlugin {
  const before = async ({ email }: { email?: string }) =>
    email === undefined ? undefined : { data: { isAnonymous: false } }
  return {
    id: 'skerry-guest-addresses',
    init: () => ({ options: { databaseHooks: { user: { update: { before } } } } }),
  }
}

/** Lets the sign-ins of a double click share one run, since two at a time would move the same entries. */
function sharingRuns(linkGuest: OnLink): OnLink {
  const running = new Map<string, Promise<void>>()
  return (link) => {
    const key = `${link.anonymousUser.user.id} ${link.newUser.user.id}`
    return running.getOrInsertComputed(key, () =>
      linkGuest(link).finally(() => running.delete(key)),
    )
  }
}

/**
 * Keeps a guest signed in as the guest when they open a link that their browser has not asked for. Otherwise a
 * stranger's link would take their teams, or the session that is their only way to them.
 */
function mailedLinksPlugin(tables: Tables): BetterAuthPlugin {
  const cookieIn = (context: AuthContext) =>
    context.createAuthCookie('requested_link', { maxAge: REQUEST_SECONDS })
  const proofOf = ({ secret }: AuthContext, email: unknown) =>
    sign(secret, `link ${String(email).toLowerCase()}`)

  const rememberRequest = createAuthMiddleware(async (call) => {
    if (isAPIError(call.context.returned)) return
    const { name, attributes } = cookieIn(call.context)
    call.setCookie(name, proofOf(call.context, (call.body as { email: string }).email), attributes)
  })

  function hasAskedFor(call: GenericEndpointContext, user: string): boolean {
    const { context, headers } = call
    const credentials = [...tables.of('account').having('userId', user)]
    if (credentials.some((credential) => hasChosen(context, headers, credential))) return true
    const proof = call.getCookie(cookieIn(context).name) ?? ''
    return isSame(proof, proofOf(context, tables.get('user', user)?.['email']))
  }

  async function before({ userId }: { userId: string }, call: GenericEndpointContext | null) {
    if (!call || !MAILED_LINKS.includes(call.path)) return
    const current = await getSessionFromCtx(call, { disableRefresh: true })
    if (current?.user['isAnonymous'] && !hasAskedFor(call, userId)) throw signInRequired(call)
  }

  return {
    id: 'skerry-guests',
    init: () => ({ options: { databaseHooks: { session: { create: { before } } } } }),
    hooks: {
      after: [{ matcher: ({ path }) => path === '/sign-in/magic-link', handler: rememberRequest }],
    },
  }
}

/** Gives a guest's memberships and open invitations to a user. In a team of both, the user only gains its ownership. */
export function passMemberships(
  draft: Draft,
  constraints: Constraints,
  { from, to, ownerRole }: { from: string; to: string; ownerRole: string },
): void {
  if (draft.having('user', 'id', to).length === 0) return
  const isOwner = (member: Row) => rolesOfMember(member).includes(ownerRole)
  const twinOf = (model: string, row: Row, field: string) =>
    draft.having(model, 'userId', to).find((other) => other[field] === row[field])

  for (const member of draft.having('member', 'userId', from)) {
    const twin = twinOf('member', member, 'organizationId')
    // Nobody leaves the team, so this avoids the trigger that would end its invite link.
    if (twin) draft.put('member', member.id, undefined)
    const role = twin && (isOwner(twin) || !isOwner(member)) ? twin['role'] : member['role']
    constraints.save(draft, 'member', { ...(twin ?? member), userId: to, role })
  }
  // The groups within an organization. Their key is a hash with the user's id, and Better Auth does without it.
  for (const member of draft.having('teamMember', 'userId', from)) {
    if (!twinOf('teamMember', member, 'teamId'))
      constraints.save(draft, 'teamMember', { ...member, userId: to, membershipKey: null })
  }
  for (const invitation of draft.having('invitation', 'inviterId', from))
    constraints.save(draft, 'invitation', { ...invitation, inviterId: to })
}
