import { randomBytes } from 'node:crypto'
import type { BetterAuthOptions, BetterAuthPlugin } from 'better-auth'
import { APIError, createAuthMiddleware } from 'better-auth/api'
import type { Tables } from './database/tables.ts'
import { sign } from './signature.ts'

const ID_BYTES = 16

/** @param turn the number of earlier ids of this address that are taken */
export function deriveId(secret: string, email: string, turn: number): string {
  return sign(secret, `id ${turn} ${email}`, 'hex').slice(0, 2 * ID_BYTES)
}

/**
 * Derives the id of a user from a verified address, so that one who was lost in a restore gets it again, and their
 * devices find their data. Until the address is verified, such a user `isPending`, and gets no session.
 */
export function idsPlugin(tables: Tables, secret: string): BetterAuthPlugin {
  function freeIdOf(email: string): string {
    for (let turn = 0; ; turn++) {
      const id = deriveId(secret, email, turn)
      if (!tables.get('user', id) && !tables.get('deleted', id)) return id
    }
  }

  const databaseHooks: BetterAuthOptions['databaseHooks'] = {
    user: {
      create: {
        async before({ email, emailVerified }, call) {
          if (emailVerified) return { data: { id: freeIdOf(email) } }
          if (call && isVerifyingSignUp(call))
            return { data: { id: freeIdOf(email), isPending: true } }
          return undefined
        },
      },
      update: {
        before: async (user) => (user.emailVerified ? { data: { isPending: false } } : undefined),
      },
    },
    session: {
      create: {
        async before({ userId }) {
          if (tables.get('user', userId)?.['isPending'])
            throw new APIError('FORBIDDEN', {
              code: 'EMAIL_NOT_VERIFIED',
              message: 'Email not verified',
            })
        },
      },
    },
  }

  // Better Auth answers with a random id for an address that is taken, and so must this for a new one.
  const hideId = createAuthMiddleware(async ({ request, context }) => {
    const answer = context.returned as { user?: object }
    if (!request || !answer.user) return undefined
    return { ...answer, user: { ...answer.user, id: randomBytes(ID_BYTES).toString('hex') } }
  })

  const isPending = { type: 'boolean', required: false, input: false, returned: false } as const
  return {
    id: 'skerry-ids',
    schema: { user: { fields: { isPending } } },
    init: () => ({ options: { databaseHooks } }),
    hooks: { after: [{ matcher: isVerifyingSignUp, handler: hideId }] },
  }
}

function isVerifyingSignUp(call: {
  path?: string
  context: { options: BetterAuthOptions }
}): boolean {
  const { emailAndPassword } = call.context.options
  return call.path === '/sign-up/email' && emailAndPassword?.requireEmailVerification === true
}
