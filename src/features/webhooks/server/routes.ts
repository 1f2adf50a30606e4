import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { targetQuery } from '../../../server/http/address.ts'
import type { Logger } from '../../../server/log.ts'
import { JSON_BODY, type Operation, ref } from '../../../server/operation.ts'
import { bodyFields } from '../../../server/operator/body.ts'
import { readBodiesAsJson } from '../../../server/rest/body.ts'
import type { Webhook } from '../webhook.ts'

export const operations: Record<string, Operation> = {
  'GET /_skerry/webhooks': {
    summary:
      'Lists the webhooks, each with its next change and its failure, as `{"webhooks":[…]}`. With `backlog`, it also counts the changes that wait.',
    query: ['backlog'],
    answers: { 200: ref('Any') },
  },
  'POST /_skerry/webhooks': {
    summary:
      'Takes `{"name","action"}`. The action is `skip`, `dismiss`, or `reset` with `from`. A skip answers `{"skipped":path}`.',
    answers: { 200: ref('Any') },
    errors: [404, 408, 409, 413, 415],
    body: JSON_BODY,
  },
}

/** Like all routes of a feature that name no permission, these need `admin`. */
export function webhookRoutes(
  app: FastifyInstance,
  hooks: ReadonlyMap<string, Webhook>,
  logger: Logger,
): void {
  readBodiesAsJson(app)
  app.get('/_skerry/webhooks', async ({ raw }) => ({
    webhooks: await Promise.all(
      Array.from(hooks.values(), (hook) => hook.inspect(targetQuery(raw.url!).has('backlog'))),
    ),
  }))
  app.post<{ Body: Buffer | undefined }>('/_skerry/webhooks', async ({ body, principal }) => {
    const { name, action, from } = bodyFields(body, ['name', 'action', 'from'])
    if (typeof name !== 'string') throw skerryError('REQUEST_INVALID', "send 'name' as text")
    const hook = hooks.get(name)
    if (hook === undefined) throw skerryError('WEBHOOK_UNKNOWN', name)
    const result = await act(hook, action, from)
    const fields = { webhook: name, action, from, by: principal.name, ...result }
    logger.warn(fields, 'an operator has changed a webhook')
    return result
  })
}

async function act(hook: Webhook, action: unknown, from: unknown): Promise<{ skipped?: string }> {
  if (action === 'skip') return { skipped: await hook.skip() }
  if (action === 'dismiss') await hook.dismissGap()
  else if (action === 'reset' && (from === 'now' || from === 'start')) await hook.reset(from)
  else
    throw skerryError('REQUEST_INVALID', "'action' is skip, dismiss, or reset 'from' now or start")
  return {}
}
