import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { EVERYTHING } from '../../../core/path.ts'
import type { Demand } from '../../../server/access/policy.ts'
import { JSON_BODY, type Operation } from '../../../server/operation.ts'
import { bodyFields } from '../../../server/operator/body.ts'
import { readBodiesAsJson } from '../../../server/rest/body.ts'
import type { AccountOperator } from './operator.ts'

const MAX_BODY_BYTES = 8192

/** These routes reveal addresses, give a team's data to a user, and have data deleted. */
const access = (['admin', 'read', 'write', 'delete'] as const).map((verb): Demand => [
  verb,
  EVERYTHING,
])

const operation = (summary: string, ...errors: number[]): Operation => ({
  summary: `With \`addAccounts\`: ${summary}`,
  body: JSON_BODY,
  answers: { 200: { type: 'object' } },
  errors: [404, 408, ...errors, 413, 415],
})

export const operations = {
  'POST /_skerry/accounts/show': operation('shows the account of `user`, an id or address.'),
  'POST /_skerry/accounts/delete': operation('deletes the account of `user`.'),
  'POST /_skerry/accounts/restore-team': operation('recreates a lost `team` for `owner`.', 409),
}

/** Adds the routes of `skerry account`. All take a body, which keeps addresses out of the logs of proxies. */
export function operatorRoutes(app: FastifyInstance, operator: AccountOperator): void {
  readBodiesAsJson(app, MAX_BODY_BYTES)
  const options = { config: { access }, bodyLimit: MAX_BODY_BYTES }
  const add = (name: string, names: string[], act: (...texts: string[]) => Promise<object>) =>
    app.post<{ Body: Buffer | undefined }>(`/_skerry/accounts/${name}`, options, (request) => {
      if (request.url.includes('?')) throw skerryError('REQUEST_INVALID', 'it takes no query')
      const fields = bodyFields(request.body, names)
      const texts = names.map((field) => fields[field])
      if (texts.every((text) => typeof text === 'string')) return act(...texts)
      throw skerryError('REQUEST_INVALID', `send ${names.join(' and ')} as text`)
    })
  add('show', ['user'], (user) => operator.show(user))
  add('delete', ['user'], (user) => operator.delete(user))
  add('restore-team', ['team', 'owner'], (team, owner) => operator.restoreTeam(team, owner))
}
