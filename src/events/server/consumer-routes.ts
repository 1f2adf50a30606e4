import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { targetQuery } from '../../server/http/address.ts'
import { namedPlugin } from '../../server/http/plugin.ts'
import type { Logger } from '../../server/log.ts'
import { bodyFields } from '../../server/operator/body.ts'
import { readBodiesAsJson } from '../../server/rest/body.ts'
import { single } from '../../server/rest/query.ts'
import { INQUIRY_MS } from '../../sync/fleet/inquiries.ts'
import type { Coordinator } from '../coordinator.ts'

interface Parts {
  readonly id: string
  readonly coordinator: Coordinator
  readonly logger: Logger
}

const ROUTE = '/_skerry/consumers'

/** The fields that each action takes, beside `name`. */
const ACTIONS = new Map<unknown, readonly string[]>([
  ['reset', ['from']],
  ['replay', ['key']],
  ['discard', ['key']],
  ['forget', []],
])

/** Like all routes of a feature that name no permission, these need `admin`. */
export function consumerRoutes(parent: FastifyInstance, { id, coordinator, logger }: Parts): void {
  const routes = async (app: FastifyInstance) => {
    readBodiesAsJson(app)
    app.get(ROUTE, async () => {
      await coordinator.askPeers(INQUIRY_MS)
      const { consumers, peerConsumers, stoppedConsumers, uncheckedPeers } = coordinator.status()
      return { id, consumers, peerConsumers, stoppedConsumers, uncheckedPeers }
    })
    app.get(`${ROUTE}/dead-letters`, async ({ raw }) => {
      const name = nameOf(single(targetQuery(raw.url!), 'name'))
      return { deadLetters: await coordinator.deadLetterQueue(name).list() }
    })
    app.post<{ Body: Buffer | undefined }>(ROUTE, async ({ body, principal }) => {
      const { name, action, ...fields } = bodyFields(body, ['name', 'action', 'from', 'key'])
      const result = await act(coordinator, nameOf(name), action, fields)
      const logged = { consumer: name, action, ...fields, by: principal.name }
      logger.warn(logged, 'an operator has changed a consumer')
      return result
    })
  }
  void parent.register(namedPlugin('consumer routes', routes))
}

function nameOf(name: unknown): string {
  if (typeof name !== 'string') throw skerryError('REQUEST_INVALID', "send 'name' as text")
  return name
}

async function act(
  coordinator: Coordinator,
  name: string,
  action: unknown,
  fields: Record<string, unknown>,
): Promise<object> {
  const allowed = ACTIONS.get(action)
  if (!allowed) throw skerryError('REQUEST_INVALID', "'action' is reset, replay, discard or forget")
  // A discard that ignored `from` would give up more than was meant.
  const other = Object.keys(fields).find((field) => !allowed.includes(field))
  if (other !== undefined) throw skerryError('REQUEST_INVALID', `this action takes no '${other}'`)
  const { from, key } = fields
  if (action === 'reset') return coordinator.resetUrlConsumer(name, from)
  if (action === 'forget') return { forgotten: await coordinator.forgetConsumer(name) }
  if (key !== undefined && typeof key !== 'string')
    throw skerryError('REQUEST_INVALID', "send 'key' as text, or leave it out to mean all")
  const queue = coordinator.deadLetterQueue(name)
  return action === 'replay' ? queue.replay(key) : queue.discard(key)
}
