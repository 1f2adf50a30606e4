import type { FastifyInstance } from 'fastify'
import { SkerryError } from '../../core/errors.ts'
import type { ActionDescription } from '../../state/rules/actions.ts'
import type { Asked, Authenticator } from '../access/access.ts'
import { PROTOCOL_QUERY } from '../../core/protocol/greeting.ts'
import { LINK_PATH, LIVE_PATH } from '../http/address.ts'
import type { Feature } from '../feature.ts'
import { type Answer, type Operation, ref, type Schema } from '../operation.ts'
import { type ActionRoute, actionRoutes, mayKnow } from './actions.ts'
import { operations } from './operations.ts'
import { schemas } from './schemas.ts'

/** Error statuses that any route may return. */
const COMMON_ERRORS = [400, 401, 403, 429, 431, 500, 503]

/** Explains the parameters whose values have a syntax of their own. */
const PARAMETER_TEXTS: Readonly<Record<string, string>> = {
  where: 'A condition such as `stock:lt:5` or `tags:keys:has:urgent`, or all conditions as JSON.',
  orderBy: 'A field, or up to four with their directions: `priority:desc,due:asc`.',
  groupBy: 'A field, or `tags:keys` for the keys of an object. Repeat it for up to four fields.',
  sum: 'A field to add up. Repeat it for up to eight fields, which gives `sums` by name.',
}

const TEXT: Schema = { type: 'string' }

/** The parameters that are not simply one text. */
const PARAMETER_SCHEMAS: Readonly<Record<string, Schema>> = {
  groupBy: { anyOf: [TEXT, { type: 'array', items: TEXT }] },
  sum: { anyOf: [TEXT, { type: 'array', items: TEXT }] },
}

/** The WebSocket endpoints. OpenAPI can't describe them, so they go into the extension `x-websockets`. */
const webSockets = {
  '/': { summary: 'The time of the node, once a second.', manual: 'docs/reference/sockets.md' },
  '/{path}': {
    summary: 'A path or glob: a snapshot, then patches.',
    manual: 'docs/reference/sockets.md',
  },
  [`/${LIVE_PATH}${PROTOCOL_QUERY}`]: {
    summary: 'Many subscriptions, reads and writes on one socket.',
    manual: 'docs/reference/sockets.md',
  },
  [`/${LINK_PATH}`]: {
    summary: 'Where other nodes open their links.',
    manual: 'docs/sync.md',
  },
} as const

/** Collects the routes of a server, and generates their OpenAPI document. */
export class Routes {
  #features: readonly Feature[] = []
  #actions: readonly ActionRoute[] = []
  #authenticator: Authenticator | undefined
  readonly #keys = new Set<string>()

  /** Installs a hook that records each route added to `app` from now on, for the OpenAPI document. */
  record(app: FastifyInstance, features: readonly Feature[]): void {
    this.#features = features
    app.addHook('onRoute', ({ method, url }) => {
      for (const name of [method].flat()) {
        // Fastify adds a HEAD to each GET.
        if (name === 'HEAD') continue
        this.#keys.add(`${name} ${url}`)
      }
    })
  }

  /** Makes each action an operation of the document. */
  recordActions(actions: readonly ActionDescription[], authenticator: Authenticator): void {
    this.#authenticator = authenticator
    this.#actions = actionRoutes(actions)
  }

  /** Anybody may read the document. An action reveals the app's paths and data, so only some callers see it. */
  serve(app: FastifyInstance): void {
    let withoutActions: string | undefined
    app.get('/openapi.json', { config: { access: 'nothing' } }, async (request, reply) => {
      void reply.type('application/json; charset=utf-8')
      if (this.#authenticator && this.#actions.length > 0) {
        void reply.header('cache-control', 'private, no-cache')
        const known = await this.#actionsFor(this.#authenticator, request.raw)
        if (known.length > 0) return reply.send(JSON.stringify(this.#documentWith(known)))
      }
      // Generated at the first request, when all routes are registered.
      withoutActions ??= JSON.stringify(this.#documentWith([]))
      return reply.send(withoutActions)
    })
  }

  async #actionsFor(authenticator: Authenticator, asked: Asked): Promise<ActionRoute[]> {
    try {
      const principal = await authenticator.principalOf(asked)
      return this.#actions.filter(({ pattern }) => mayKnow(principal, pattern))
    } catch (error) {
      // The route needs no token, so a missing or wrong one is no error.
      if (error instanceof SkerryError && error.code === 'SKERRY_UNAUTHENTICATED') return []
      throw error
    }
  }

  /** The OpenAPI operations of core routes and feature routes, keyed by HTTP method and URL pattern. */
  get operations(): Readonly<Record<string, Operation>> {
    const added = this.#features.flatMap((feature) => Object.entries(feature.operations ?? {}))
    return { ...operations, ...Object.fromEntries(added) }
  }

  /** The method and URL pattern of every route, such as `GET /_skerry/status`. */
  get keys(): readonly string[] {
    return [...this.#keys]
  }

  /** The OpenAPI 3.1 document, with all actions. Routes without a description are left out. */
  document(): Schema {
    return this.#documentWith(this.#actions)
  }

  #documentWith(actions: readonly ActionRoute[]): Schema {
    const paths: Record<string, Record<string, unknown>> = {}
    const described = this.operations
    for (const key of this.#keys) {
      const operation = described[key]
      if (operation === undefined) continue
      const [method = '', url = ''] = key.split(' ')
      const path = openapiPath(url)
      paths[path] = { ...paths[path], [method.toLowerCase()]: describe(path, operation) }
    }
    for (const { path, parameters, operation } of actions) {
      const post = describe(path, operation, parameters)
      // A feature's own route at the same address gets the request.
      paths[path] = { post, ...paths[path] }
    }
    return {
      openapi: '3.1.0',
      info: {
        title: 'Skerry',
        version: '1',
        description: 'JSON state by path. WebSockets are under x-websockets.',
      },
      security: [{ bearer: [] }, {}],
      paths,
      'x-websockets': webSockets,
      components: {
        schemas: Object.assign({}, schemas, ...actions.map((each) => each.schemas)) as Schema,
        securitySchemes: { bearer: { type: 'http', scheme: 'bearer' } },
      },
    }
  }
}

/** Converts a Fastify URL pattern to OpenAPI's form: `/*` → `/{path}`, `/events/:key` → `/events/{key}`. */
export function openapiPath(url: string): string {
  return url.replace('*', '{path}').replace(/:(\w+)/g, '{$1}')
}

/** @param inPath the parameters of the path, if they need more than a name */
function describe(path: string, operation: Operation, inPath?: readonly Schema[]): Schema {
  const {
    summary,
    answers,
    errors = [],
    query = [],
    headers = [],
    body,
    bodies,
    responseHeaders,
  } = operation
  const named = Array.from(path.matchAll(/\{(\w+)\}/g), ([, name]) => name!)
  const parameters = [
    ...(inPath ?? named.map((name) => parameter(name, 'path'))),
    ...query.map((name) => parameter(name, 'query')),
    ...headers.map((name) => parameter(name, 'header')),
  ]
  const errorStatuses = new Set([...COMMON_ERRORS, ...errors])
  const responses: Record<string, Schema> = {}
  for (const status of [...Object.keys(answers).map(Number), ...errorStatuses]) {
    const answer = status in answers ? [answers[status] ?? null].flat() : []
    responses[status] = response(errorStatuses.has(status) ? [...answer, ref('Error')] : answer)
  }
  for (const status of Object.keys(answers).filter((each) => each.startsWith('2')))
    if (responseHeaders)
      responses[status] = { ...responses[status], headers: headersOf(responseHeaders) }
  const content = bodies ?? (body && contentOf(body, ref('Any')))
  return {
    summary,
    ...(parameters.length > 0 && { parameters }),
    ...(content && { requestBody: { content } }),
    responses,
  }
}

function parameter(name: string, place: 'path' | 'query' | 'header'): Schema {
  const description = PARAMETER_TEXTS[name]
  return {
    name,
    in: place,
    required: place === 'path',
    schema: PARAMETER_SCHEMAS[name] ?? TEXT,
    ...(description && { description }),
  }
}

function headersOf(responseHeaders: Readonly<Record<string, string>>): Schema {
  const described = Object.entries(responseHeaders).map(([name, description]) => {
    return [name, { description, schema: { type: 'string' } }]
  })
  return Object.fromEntries(described) as Schema
}

/** Builds an OpenAPI response object from the possible bodies: a JSON schema, a content type, or null for no body. */
function response(answers: readonly (Answer | null)[]): Schema {
  const given = answers.filter((answer) => answer !== null)
  if (given.length === 0) return { description: 'Nothing more.' }
  const contents = given.map((answer) =>
    typeof answer === 'string'
      ? contentOf([answer], { type: 'string' })
      : contentOf(['application/json'], answer),
  )
  const mayBeEmpty = given.length < answers.length && { 'x-may-be-empty': true }
  return {
    description: 'The answer.',
    ...mayBeEmpty,
    content: Object.assign({}, ...contents) as Schema,
  }
}

function contentOf(types: readonly string[], schema: Schema): Schema {
  return Object.fromEntries(types.map((type) => [type, { schema }]))
}
