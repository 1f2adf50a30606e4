import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { parseInt64 } from '../../../core/json.ts'
import { SMALL_BYTES } from '../../../server/access/capacity.ts'
import { costOf } from '../../../state/writes/cost.ts'
import type { Cost, Quota } from '../../../state/quota.ts'
import { type Caller, isSkerryAgent, ORIGINATOR_HEADER } from '../protocol/http.ts'
import type { Pivot } from '../pivot.ts'
import { PIVOT_PROTOCOL, PIVOT_ROUTE } from '../protocol/wire.ts'
import { EVERYTHING, isGlob } from '../../../core/path.ts'
import type { Verb } from '../../../server/access/access.ts'
import { clientOf } from '../../../server/access/client.ts'
import { type Access, MONITORS, writerIn } from '../../../server/access/policy.ts'
import { targetPath, targetQuery } from '../../../server/http/address.ts'
import { bodyText, JSON_TYPE, readBodiesAsJson } from '../../../server/rest/body.ts'
import { sendText } from '../../../server/rest/compression.ts'
import type { PivotGate } from './gate.ts'
import { Pieces } from './pieces.ts'
import { nodesJson } from './status.ts'
import { ClusterPrincipal } from '../../../server/trust/signed.ts'

export interface PivotRoutesOptions {
  readonly pivot: Pivot
  readonly gate: PivotGate
  readonly nodeId: string
  readonly offersLink: boolean
  readonly quota?: Quota | undefined
}

const TEXT_TYPE = 'text/plain; charset=utf-8'

/**
 * The longest time that a follower pulls changes before it answers the leader's notification. The pull may go on after
 * that. The leader gives up waiting after 5 s.
 */
const PULL_ANSWER_MS = 4000

/** Adds the routes of the pivot protocol, below `/_pivot`. Go servers treat any status but 200 as failure. */
export function pivotRoutes(options: PivotRoutesOptions) {
  return async function pivot(app: FastifyInstance): Promise<void> {
    readBodiesAsJson(app)
    app.addHook('onRequest', (request) => options.gate.enter(request))
    controlRoutes(app, options)
    readRoutes(app, options)
    writeRoutes(app, options)
  }
}

/**
 * Adds the routes that report the protocol version and trigger pulls. They need credentials only if a cluster secret is
 * set.
 */
function controlRoutes(app: FastifyInstance, options: PivotRoutesOptions): void {
  const { pivot, gate, nodeId, offersLink } = options
  const anybody = asks(gate.signed ? 'identity' : 'nothing')
  app.get(`${PIVOT_ROUTE}/version`, anybody, async ({ principal }) => {
    const maySeeId = principal instanceof ClusterPrincipal || principal.may('monitor', EVERYTHING)
    const skerry = { ...(maySeeId && { node: nodeId }), link: offersLink }
    return { protocol: PIVOT_PROTOCOL, package: 'skerry', skerry }
  })
  for (const route of ['/pivot', '/synchronize/pivot']) {
    app.get(PIVOT_ROUTE + route, anybody, async (request, reply) =>
      answerPull(reply, pivot.pull(targetQuery(request.raw.url!).get('key') ?? undefined)),
    )
  }
  app.get(`${PIVOT_ROUTE}/synchronize/node`, anybody, async (_, reply) =>
    answerPull(reply, pivot.synchronize()),
  )
}

function readRoutes(app: FastifyInstance, { pivot, gate }: PivotRoutesOptions): void {
  const baseOf = (request: FastifyRequest) => rest(request, '/activity/')
  const polled = (request: FastifyRequest) => pivot.keyOfBase(baseOf(request)) ?? baseOf(request)
  const read = (request: FastifyRequest) => pivot.keyOf(pathOf(request)) ?? pathOf(request)
  app.get(`${PIVOT_ROUTE}/health/nodes`, asks(MONITORS), async (_, reply) =>
    reply.type(JSON_TYPE).send(nodesJson(pivot.status)),
  )
  app.get(`${PIVOT_ROUTE}/activity/*`, asksOn('read', polled), async (request, reply) => {
    gate.assertShown(request, polled(request))
    const { lastEntry, place } = await pivot.activity(baseOf(request), callerOf(request))
    return reply.type(JSON_TYPE).send(`{"lastEntry":${lastEntry},"place":${JSON.stringify(place)}}`)
  })
  app.get(`${PIVOT_ROUTE}/pivot/*`, asksOn('read', read), async (request, reply) => {
    gate.assertShown(request, read(request))
    const query = targetQuery(request.raw.url!)
    const pieces = new Pieces(reply.type(JSON_TYPE))
    const reading = pivot.read(pathOf(request), request.headers[ORIGINATOR_HEADER], {
      caller: callerOf(request),
      since: query.get('since') ?? undefined,
      anyPath: query.get('paths') === 'any',
      namesNotJson: query.get('notJson') === 'name',
      admit: () => pieces.admit(),
      send: (piece) => pieces.send(piece),
    })
    const json = await reading.catch((error: unknown) => pieces.abort(error))
    if (await pieces.end(json)) return reply
    if (json === undefined) return reply.code(500).type(TEXT_TYPE).send('not found')
    return sendText(reply, json)
  })
}

function writeRoutes(app: FastifyInstance, { pivot, gate, quota }: PivotRoutesOptions): void {
  const charged = <T>({ principal }: FastifyRequest, cost: () => Cost, write: () => Promise<T>) =>
    quota?.allowanceOf(principal)?.spend(cost(), write) ?? write()
  app.post(`${PIVOT_ROUTE}/pivot/*`, asksOn('write', pathOf), async (request, reply) => {
    const path = pathOf(request)
    const body = bodyText(request.body as Buffer | undefined)
    const posting = {
      caller: callerOf(request),
      originator: request.headers[ORIGINATOR_HEADER],
      admit: gate.admission(request),
      by: writerIn(request),
    }
    const length = pivot.lengthOf(path)
    const post = () => withRoom(request, length, () => pivot.post(path, body, posting))
    const { deleted, hidden } = await charged(request, () => costOf([{ path, data: body }]), post)
    // Go nodes read only the status. Skerry nodes learn from the body why their version is not listed.
    if (deleted !== undefined) return reply.type(JSON_TYPE).send(`{"deleted":${deleted}}`)
    if (hidden) return reply.type(JSON_TYPE).send('{"hidden":true}')
    return reply.send()
  })
  const deleting = asksOn('delete', (request) => deletionOf(request).path)
  app.delete(`${PIVOT_ROUTE}/pivot/*`, deleting, async (request, reply) => {
    const { path, time: digits } = deletionOf(request)
    const allow = (each: string): void => gate.assertDeletable(request, each)
    if (!isGlob(path)) allow(path)
    const time = parseInt64(digits)
    if (time < 0n) throw skerryError('REQUEST_INVALID', 'the time of a delete is negative')
    const originator = request.headers[ORIGINATOR_HEADER]
    const remove = async () => {
      if (isGlob(path))
        await pivot.deleteAll(path, time, { originator, allow, by: writerIn(request) })
      else {
        await withRoom(request, pivot.lengthOf(path), () =>
          pivot.delete(path, time, originator, callerOf(request)),
        )
      }
    }
    // A peer's delete leaves a tombstone even without an entry.
    await charged(request, () => ({ records: 1 }), remove)
    return reply.send()
  })
}

/** Runs a peer's write within its share of memory, since it reads the stored entry of that `length` first. */
async function withRoom<T>(
  { server, principal, ip }: FastifyRequest,
  length: number,
  write: () => Promise<T>,
): Promise<T> {
  if (length < SMALL_BYTES) return write()
  const release = await server.capacity.answers.take(clientOf(principal, ip), 2 * length)
  return write().finally(release)
}

/**
 * Returns the Fastify options for a route that requires the permissions in `access`. The route skips the node's
 * standard authentication, since `PivotGate` also admits peers by IP address.
 */
function asks(access: Access) {
  return { config: { open: true, access } }
}

function asksOn(verb: Verb, target: (request: FastifyRequest) => string) {
  return asks((request) => [[verb, target(request)]])
}

async function answerPull(reply: FastifyReply, pulled: Promise<boolean>): Promise<FastifyReply> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<true>((resolve) => {
    timer = setTimeout(() => resolve(true), PULL_ANSWER_MS)
  })
  const follows = await Promise.race([pulled, late]).finally(() => clearTimeout(timer))
  if (follows) return reply.send()
  return reply.code(400).type(TEXT_TYPE).send('no syncers configured')
}

function pathOf(request: FastifyRequest): string {
  return rest(request, '/pivot/')
}

function callerOf({ ip, headers }: FastifyRequest): Caller {
  // Dual-stack sockets report IPv4 addresses as IPv4-mapped IPv6.
  return { address: ip.replace(/^::ffff:/, ''), isSkerry: isSkerryAgent(headers['user-agent']) }
}

function rest(request: FastifyRequest, prefix: string): string {
  return targetPath(request.raw.url!).slice(PIVOT_ROUTE.length - 1 + prefix.length)
}

/** Splits the URL of a DELETE request, `<path>/<time>`, into the entry's path and the time of the delete. */
function deletionOf(request: FastifyRequest): { path: string; time: string } {
  const target = pathOf(request)
  const slash = target.lastIndexOf('/')
  return { path: target.slice(0, Math.max(slash, 0)), time: target.slice(slash + 1) }
}
