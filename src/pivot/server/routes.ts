import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { isUtf8 } from 'node:buffer'
import { skerryError } from '../../core/errors.ts'
import { parseInt64 } from '../../core/json.ts'
import { type Caller, isSkerryAgent } from '../../pivot/protocol/caller.ts'
import { ORIGINATOR_HEADER } from '../../pivot/protocol/http.ts'
import type { Pivot } from '../../pivot/pivot.ts'
import { PIVOT_PROTOCOL, PIVOT_ROUTE } from '../../pivot/protocol/wire.ts'
import { EVERYTHING } from '../../core/path.ts'
import type { Verb } from '../../server/access/access.ts'
import { type Access, MONITORS, writerIn } from '../../server/access/policy.ts'
import { targetPath, targetQuery } from '../../server/http/address.ts'
import { sendText } from '../../server/rest/compression.ts'
import type { PivotGate } from './gate.ts'
import { nodesJson } from './status.ts'
import { ClusterPrincipal } from '../../server/trust/signed.ts'

export interface PivotRoutesOptions {
  readonly pivot: Pivot
  readonly gate: PivotGate
  readonly nodeId: string
  readonly offersLink: boolean
}

const JSON_TYPE = 'application/json; charset=utf-8'
const TEXT_TYPE = 'text/plain; charset=utf-8'

/** A slow pull is answered after this time and continues, since leaders wait only 5 s. */
const PULL_ANSWER_MS = 4000

/** Adds the routes below `/_pivot`, which Go nodes and leaders call. Go nodes treat any status but 200 as failure. */
export function pivotRoutes(options: PivotRoutesOptions) {
  return async function pivot(app: FastifyInstance): Promise<void> {
    const routes = new PivotRoutes(options)
    app.removeAllContentTypeParsers()
    app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
    app.addHook('onRequest', (request) => options.gate.enter(request))
    // The pivot gate authenticates in place of the server, since it admits listed nodes without credentials.
    const asks = (access: Access) => ({ config: { open: true, access } })
    // These routes reveal and change nothing, so they need credentials only with a cluster secret.
    const anybody = asks(options.gate.signed ? 'identity' : 'nothing')
    app.get(`${PIVOT_ROUTE}/version`, anybody, (request) => routes.version(request))
    for (const route of ['/pivot', '/synchronize/pivot']) {
      app.get(PIVOT_ROUTE + route, anybody, (request, reply) => routes.pull(request, reply))
    }
    app.get(`${PIVOT_ROUTE}/synchronize/node`, anybody, (_, reply) => routes.synchronize(reply))
    app.get(`${PIVOT_ROUTE}/health/nodes`, asks(MONITORS), (_, reply) => routes.health(reply))
    const on = (verb: Verb, pathOf: (request: FastifyRequest) => string) =>
      asks((request) => [[verb, pathOf(request)]])
    const reading = on('read', (request) => routes.keyRead(request))
    const polling = on('read', (request) => routes.keyPolled(request))
    const writing = on('write', (request) => rest(request, '/pivot/'))
    const deleting = on('delete', (request) => deletionOf(request).path)
    app.get(`${PIVOT_ROUTE}/activity/*`, polling, (request, reply) =>
      routes.activity(request, reply),
    )
    app.get(`${PIVOT_ROUTE}/pivot/*`, reading, (request, reply) => routes.read(request, reply))
    app.post(`${PIVOT_ROUTE}/pivot/*`, writing, (request, reply) => routes.post(request, reply))
    app.delete(`${PIVOT_ROUTE}/pivot/*`, deleting, (request, reply) =>
      routes.delete(request, reply),
    )
  }
}

class PivotRoutes {
  readonly #options: PivotRoutesOptions

  constructor(options: PivotRoutesOptions) {
    this.#options = options
  }

  async version({ principal }: FastifyRequest): Promise<unknown> {
    const { nodeId, offersLink } = this.#options
    const maySeeId = principal instanceof ClusterPrincipal || principal.may('monitor', EVERYTHING)
    const skerry = { ...(maySeeId && { node: nodeId }), link: offersLink }
    return { protocol: PIVOT_PROTOCOL, package: 'skerry', skerry }
  }

  async pull(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const key = targetQuery(request.raw.url!).get('key') ?? undefined
    return this.#pulled(reply, this.#options.pivot.pull(key))
  }

  async synchronize(reply: FastifyReply): Promise<FastifyReply> {
    return this.#pulled(reply, this.#options.pivot.synchronize())
  }

  keyRead(request: FastifyRequest): string {
    const target = rest(request, '/pivot/')
    return this.#options.pivot.keyOf(target) ?? target
  }

  keyPolled(request: FastifyRequest): string {
    const base = rest(request, '/activity/')
    return this.#options.pivot.keyOfBase(base) ?? base
  }

  async health(reply: FastifyReply): Promise<FastifyReply> {
    return reply.type(JSON_TYPE).send(nodesJson(this.#options.pivot.status))
  }

  async activity(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const base = rest(request, '/activity/')
    this.#options.gate.assertShown(request, this.keyPolled(request))
    const { lastEntry, place } = await this.#options.pivot.activity(base, callerOf(request))
    const position = place === undefined ? '' : `,"place":${JSON.stringify(place)}`
    return reply.type(JSON_TYPE).send(`{"lastEntry":${lastEntry}${position}}`)
  }

  async read(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const target = rest(request, '/pivot/')
    this.#options.gate.assertShown(request, this.keyRead(request))
    const query = targetQuery(request.raw.url!)
    const json = await this.#options.pivot.read(target, request.headers[ORIGINATOR_HEADER], {
      caller: callerOf(request),
      since: query.get('since') ?? undefined,
      anyPath: query.get('paths') === 'any',
    })
    if (json === undefined) return reply.code(500).type(TEXT_TYPE).send('not found')
    return sendText(reply.type(JSON_TYPE), json)
  }

  async post(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const path = rest(request, '/pivot/')
    const body = bodyText(request.body as Buffer | undefined)
    const originator = request.headers[ORIGINATOR_HEADER]
    const { pivot, gate } = this.#options
    const admit = gate.admission(request)
    const { deleted, hidden } = await pivot.post(path, body, {
      ...{ caller: callerOf(request), originator, admit },
      by: writerIn(request),
    })
    // Go nodes read only the status. Skerry nodes learn from the body why their version is not listed.
    if (deleted !== undefined) return reply.type(JSON_TYPE).send(`{"deleted":${deleted}}`)
    if (hidden) return reply.type(JSON_TYPE).send('{"hidden":true}')
    return reply.send()
  }

  async delete(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const { path, time: digits } = deletionOf(request)
    this.#options.gate.assertDeletable(request, path)
    const time = parseInt64(digits)
    if (time < 0n) throw skerryError('REQUEST_INVALID', 'the time of a delete is negative')
    const originator = request.headers[ORIGINATOR_HEADER]
    await this.#options.pivot.delete(path, time, originator, callerOf(request))
    return reply.send()
  }

  async #pulled(reply: FastifyReply, pulled: Promise<boolean>): Promise<FastifyReply> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<true>((resolve) => {
      timer = setTimeout(() => resolve(true), PULL_ANSWER_MS)
    })
    const follows = await Promise.race([pulled, late]).finally(() => clearTimeout(timer))
    if (follows) return reply.send()
    return reply.code(400).type(TEXT_TYPE).send('no syncers configured')
  }
}

function callerOf({ ip, headers }: FastifyRequest): Caller {
  // Dual-stack sockets report IPv4 addresses as IPv4-mapped IPv6.
  return { address: ip.replace(/^::ffff:/, ''), isSkerry: isSkerryAgent(headers['user-agent']) }
}

/** The part of the request path after the prefix. */
function rest(request: FastifyRequest, prefix: string): string {
  return targetPath(request.raw.url!).slice(PIVOT_ROUTE.length - 1 + prefix.length)
}

/** Splits the target of a DELETE into the path and the time in its last segment. */
function deletionOf(request: FastifyRequest): { path: string; time: string } {
  const target = rest(request, '/pivot/')
  const slash = target.lastIndexOf('/')
  return { path: target.slice(0, Math.max(slash, 0)), time: target.slice(slash + 1) }
}

function bodyText(body: Buffer | undefined): string {
  if (body === undefined) throw skerryError('JSON_INVALID', 'it is empty')
  if (!isUtf8(body)) throw skerryError('JSON_INVALID', 'it is not UTF-8')
  return body.toString('utf8')
}
