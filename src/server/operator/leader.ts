import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { OPERATORS } from '../access/policy.ts'
import type { Links } from '../links/links.ts'
import { bodyFields } from './body.ts'

/**
 * `POST /_skerry/leader` changes a leader's address and returns the leadership status. The body is one of:
 *
 * - `{"movesTo":"https://leader2"}` announces this node's move to its followers; `"node":"id"` names a new id
 * - `{"movesTo":null}` withdraws the announcement
 * - `{"addresses":["https://leader2"]}` sets the addresses of this node's own leader
 */
export function leaderRoute(app: FastifyInstance, links: Links): void {
  const operators = { config: { access: OPERATORS } }
  app.post<{ Body: Buffer | undefined }>('/_skerry/leader', operators, async ({ body }) => {
    const { movesTo, node, addresses } = bodyFields(body, ['movesTo', 'node', 'addresses'])
    if ((movesTo === undefined) === (addresses === undefined)) {
      throw skerryError('REQUEST_INVALID', "send either 'movesTo' or 'addresses'")
    }
    const { leadership } = links
    if (addresses !== undefined) await leadership.readdress(textsOf(addresses))
    else if (movesTo === null) await leadership.withdraw()
    else {
      const id = node === undefined ? undefined : textOf('node', node)
      await leadership.announce(textOf('movesTo', movesTo), id)
    }
    return leadership.status
  })
}

function textsOf(value: unknown): string[] {
  if (!Array.isArray(value)) throw skerryError('REQUEST_INVALID', "'addresses' must be a list")
  return value.map((each) => textOf('addresses', each))
}

function textOf(name: string, value: unknown): string {
  if (typeof value === 'string') return value
  throw skerryError('REQUEST_INVALID', `'${name}' must be text`)
}
