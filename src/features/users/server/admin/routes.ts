import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { skerryError } from '../../../../core/errors.ts'
import { OPERATORS } from '../../../../server/access/policy.ts'
import { readBodiesAsJson } from '../../../../server/rest/body.ts'
import { namedPlugin } from '../../../../server/http/plugin.ts'
import { MAX_ADMIN_BYTES, MAX_PUBLIC_BYTES } from './operations.ts'

type Handler = (request: FastifyRequest, reply: FastifyReply) => Promise<unknown>
type Action = 'list' | 'add' | 'change' | 'remove' | 'invite' | 'unlock' | 'lookUp' | 'setPassword'
export type AdminHandlers = Readonly<Record<Action, Handler>>

/** Adds the routes of user management. Without `handlers`, they answer that it is off. */
export function adminRoutes(app: FastifyInstance, handlers?: AdminHandlers): void {
  const handle =
    (action: Action): Handler =>
    async (request, reply) => {
      if (handlers === undefined) throw skerryError('USERS_UNMANAGED')
      return handlers[action](request, reply.header('cache-control', 'no-store'))
    }
  const management = namedPlugin('user management', async (scope) => {
    readBodiesAsJson(scope, MAX_ADMIN_BYTES)
    const options = { config: { access: OPERATORS }, bodyLimit: MAX_ADMIN_BYTES }
    scope.get('/_skerry/people', options, handle('list'))
    scope.post('/_skerry/people', options, handle('add'))
    scope.patch('/_skerry/people/:id', options, handle('change'))
    scope.delete('/_skerry/people/:id', options, handle('remove'))
    scope.post('/_skerry/people/:id/invite', options, handle('invite'))
    scope.post('/_skerry/people/:id/unlock', options, handle('unlock'))
  })
  const selfService = namedPlugin('self-service', async (scope) => {
    readBodiesAsJson(scope, MAX_PUBLIC_BYTES)
    const options = { config: { access: 'nothing' as const }, bodyLimit: MAX_PUBLIC_BYTES }
    scope.post('/_skerry/invitation', options, handle('lookUp'))
    scope.post('/_skerry/password', options, handle('setPassword'))
  })
  void app.register(management)
  void app.register(selfService)
}
