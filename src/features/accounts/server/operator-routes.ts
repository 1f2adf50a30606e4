import type { FastifyInstance, FastifyRequest } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { EVERYTHING } from '../../../core/path.ts'
import type { Demand } from '../../../server/access/policy.ts'
import { JSON_BODY, type Operation } from '../../../server/operation.ts'
import { bodyFields } from '../../../server/operator/body.ts'
import { readBodiesAsJson } from '../../../server/rest/body.ts'
import { MAX_IMPORT_BYTES } from '../import-api.ts'
import { MAX_PAGE_ACCOUNTS, MAX_REASON_LENGTH, MAX_SEARCH_LENGTH } from '../operator-api.ts'
import type { Importer } from './import/importer.ts'
import { parseUsers } from './import/request.ts'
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
  'POST /_skerry/accounts/list': operation(
    'lists accounts by `search`, `suspended`, `heaviest`, `page` and `limit`.',
  ),
  'POST /_skerry/accounts/show': operation('shows the account of `user`, an id or address.'),
  'POST /_skerry/accounts/suspend': operation('suspends `user`, with an optional `reason`.'),
  'POST /_skerry/accounts/resume': operation('ends the suspension of `user`.'),
  'POST /_skerry/accounts/delete': operation('deletes the account of `user`.'),
  'POST /_skerry/accounts/restore-team': operation('recreates a lost `team` for `owner`.', 409),
  'POST /_skerry/accounts/import': operation(
    'imports `users`, or only checks them with `dryRun`.',
    409,
  ),
}

/** Adds the routes of `skerry account`. All take a body, which keeps addresses out of the logs of proxies. */
export function operatorRoutes(app: FastifyInstance, operator: AccountOperator): void {
  readBodiesAsJson(app, MAX_BODY_BYTES)
  const options = { config: { access }, bodyLimit: MAX_BODY_BYTES }
  const add = (name: string, names: string[], act: (fields: Fields) => Promise<object>) =>
    app.post<Posted>(`/_skerry/accounts/${name}`, options, (request) =>
      act(readFields(request, names)),
    )
  add('list', ['search', 'suspended', 'heaviest', 'page', 'limit'], (fields) =>
    operator.list({
      search: shortText(fields, 'search', MAX_SEARCH_LENGTH),
      suspended: flag(fields, 'suspended'),
      heaviest: flag(fields, 'heaviest'),
      page: count(fields, 'page', Number.MAX_SAFE_INTEGER),
      limit: count(fields, 'limit', MAX_PAGE_ACCOUNTS),
    }),
  )
  add('show', ['user'], (fields) => operator.show(text(fields, 'user')))
  add('suspend', ['user', 'reason'], (fields) =>
    operator.suspend(text(fields, 'user'), shortText(fields, 'reason', MAX_REASON_LENGTH)),
  )
  add('resume', ['user'], (fields) => operator.resume(text(fields, 'user')))
  add('delete', ['user'], (fields) => operator.delete(text(fields, 'user')))
  add('restore-team', ['team', 'owner'], (fields) =>
    operator.restoreTeam(text(fields, 'team'), text(fields, 'owner')),
  )
}

/** Adds the route of `skerry account import`. It needs a scope of its own, for its larger bodies. */
export function importRoute(app: FastifyInstance, importer: Importer): void {
  readBodiesAsJson(app, MAX_IMPORT_BYTES)
  const options = { config: { access }, bodyLimit: MAX_IMPORT_BYTES }
  app.post<Posted>('/_skerry/accounts/import', options, (request) => {
    const fields = readFields(request, ['users', 'dryRun'])
    return importer.import(parseUsers(fields['users']), flag(fields, 'dryRun') ?? false)
  })
}

type Fields = Record<string, unknown>
type Posted = { Body: Buffer | undefined }

function readFields({ url, body }: FastifyRequest<Posted>, names: readonly string[]): Fields {
  if (url.includes('?')) throw skerryError('REQUEST_INVALID', 'it takes no query')
  return bodyFields(body, names, true)
}

const invalid = (name: string, kind: string) =>
  skerryError('REQUEST_INVALID', `send ${name} as ${kind}`)

function text(fields: Fields, name: string): string {
  const value = fields[name]
  if (typeof value === 'string') return value
  throw invalid(name, 'text')
}

function shortText(fields: Fields, name: string, maxLength: number): string | undefined {
  const value = fields[name]
  if (value === undefined || (typeof value === 'string' && value.length <= maxLength)) return value
  throw invalid(name, `text of at most ${maxLength} characters`)
}

function flag(fields: Fields, name: string): boolean | undefined {
  const value = fields[name]
  if (value === undefined || typeof value === 'boolean') return value
  throw invalid(name, 'true or false')
}

function count(fields: Fields, name: string, most: number): number | undefined {
  const value = fields[name]
  if (value === undefined) return undefined
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= most)
    return value
  throw invalid(name, `a whole number from 1 to ${most}`)
}
