import { randomUUID } from 'node:crypto'
import type { Auth, BetterAuthPlugin, GenericEndpointContext } from 'better-auth'
import { APIError, createAuthEndpoint, sensitiveSessionMiddleware } from 'better-auth/api'
import type {
  DefaultOrganizationPlugin,
  OrganizationOptions,
} from 'better-auth/plugins/organization'
import type { Database } from './database/database.ts'
import type { Row } from './database/tables.ts'
import { isSame, sign } from './signature.ts'

const LIFETIME_MS = 7 * 86_400_000
const SIGNATURE_LENGTH = 32

export type TeamApi = Auth<{ plugins: [DefaultOrganizationPlugin<OrganizationOptions>] }>['api']

/** Gives a team one link by which any user joins. Better Auth's own invitations go to one address each. */
export function inviteLinksPlugin(
  database: Database,
  secret: string,
  api: () => TeamApi,
): BetterAuthPlugin {
  const route = { method: 'POST' as const, use: [sensitiveSessionMiddleware] }
  const isLive = (link: Row) => Date.parse(String(link['expiresAt'])) > Date.now()
  const codeOf = ({ id, nonce }: Row) =>
    id + sign(secret, `invite ${id} ${String(nonce)}`, 'hex').slice(0, SIGNATURE_LENGTH)

  /** Resolves to the team that the call names, if its user may invite to it. */
  async function managedTeam(call: GenericEndpointContext): Promise<string> {
    const organizationId = textIn(call, 'organizationId')
    const { success } = await api().hasPermission({
      headers: call.headers!,
      body: { organizationId, permissions: { invitation: ['create'] } },
    })
    if (success) return organizationId
    throw new APIError('FORBIDDEN', {
      code: 'NOT_ALLOWED_TO_INVITE',
      message: 'You may not invite',
    })
  }

  return {
    id: 'skerry-invite-links',
    endpoints: {
      createInviteLink: createAuthEndpoint('/invite-link/create', route, async (call) => {
        const id = await managedTeam(call)
        const expiresAt = new Date(Date.now() + LIFETIME_MS).toISOString()
        return database.transact((draft) => {
          const earlier = draft.having('inviteLink', 'id', id).find(isLive)
          const link = { id, nonce: randomUUID(), ...earlier, expiresAt }
          draft.put('inviteLink', id, link)
          return { code: codeOf(link), expiresAt }
        })
      }),
      revokeInviteLink: createAuthEndpoint('/invite-link/revoke', route, async (call) => {
        const id = await managedTeam(call)
        await database.transact((draft) => draft.put('inviteLink', id, undefined))
        return {}
      }),
      acceptInviteLink: createAuthEndpoint('/invite-link/accept', route, async (call) => {
        const [code, userId] = [textIn(call, 'code'), call.context.session.user.id]
        const organizationId = code.slice(0, -SIGNATURE_LENGTH)
        const link = database.tables.get('inviteLink', organizationId)
        if (!link || !isLive(link) || !isSame(code, codeOf(link))) {
          const message = 'This link is no longer valid. Ask for a new one.'
          throw new APIError('BAD_REQUEST', { code: 'INVALID_INVITE_LINK', message })
        }
        try {
          await api().addMember({ body: { organizationId, userId, role: 'member' } })
        } catch (error) {
          // Opening a link twice is no mistake.
          const teams = [...database.tables.of('member').having('userId', userId)]
          if (!teams.some((member) => member['organizationId'] === organizationId)) throw error
        }
        return { organizationId }
      }),
    },
  }
}

function textIn({ body }: GenericEndpointContext, field: string): string {
  const value = (body as Record<string, unknown> | undefined)?.[field]
  if (typeof value === 'string' && value !== '') return value
  throw new APIError('BAD_REQUEST', {
    code: 'VALIDATION_ERROR',
    message: `${field} must be a string`,
  })
}
