import { getHeapStatistics } from 'node:v8'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { ClusterEvent } from '../view/events.ts'
import { REGISTRY_PATH } from '../registry/remote.ts'
import { EVENT_WARNINGS } from '../event-warnings.ts'
import { assertMayLeave } from '../leave-check.ts'
import type { Member, MemberInput } from '../member.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { scanData, scanJson } from '../../core/json-scan.ts'
import { memberAsked } from '../../core/mistakes/member.ts'
import { NDJSON, type Operation } from '../../server/operation.ts'
import { act, look } from './operations.ts'
import type { LiveStream, Streams } from './streams.ts'
import { statusFor } from './job-findings.ts'
import type { Membership } from './membership.ts'
import { registryRoutes } from './registry.ts'

type Query = Readonly<Record<string, string | undefined>>

const NODES_MAX = 1_000
const KEYS_BODY_LIMIT_BYTES = 32 * 1024 * 1024

/** The most memory that parsing takes for one character of JSON, in bytes. */
const PARSED_BYTES = 128

export const operations: Record<string, Operation> = {
  'GET /_skerry/cluster': look('Shows the status of the cluster.'),
  'GET /_skerry/cluster/members': look('Lists the members.'),
  'GET /_skerry/cluster/owner': look('Names the owner of a key.', 'key', 'n'),
  'GET /_skerry/cluster/health': look('Shows the health of a member.', 'id'),
  'GET /_skerry/cluster/keys': look('Lists the keys of a member.', 'id'),
  'GET /_skerry/cluster/events': {
    summary: 'Streams the events of the cluster, one a line.',
    answers: { 200: NDJSON },
  },
  'POST /_skerry/cluster/join': act('Adds a member.'),
  'POST /_skerry/cluster/leave': {
    ...act('Removes a member. One that runs and keeps events needs `"force": true` in the body.'),
    query: ['id'],
  },
  'POST /_skerry/cluster/drain': { ...act('Moves all work off a member.'), query: ['id'] },
  'POST /_skerry/cluster/reset': {
    ...act('Clears the failed health checks of a member.'),
    query: ['id'],
  },
  'POST /_skerry/cluster/ping': act('Checks the health of a member now.'),
  'POST /_skerry/cluster/distribute': act('Adds work keys.'),
  'POST /_skerry/cluster/release': act('Removes work keys.'),
  'POST /_skerry/cluster/registry': act('Runs one registry call, for other nodes.'),
  'GET /_skerry/cluster/registry/notices': {
    summary: 'Streams the notices of the registry, for other nodes.',
    answers: { 200: NDJSON },
  },
}

/** Serves the routes of `docs/reference/cluster.md`, as a Fastify plugin. Any node answers for the whole cluster. */
export function clusterRoutes(membership: Membership, streams: Streams, keepsEvents: boolean) {
  return async function cluster(app: FastifyInstance): Promise<void> {
    // A lease must not run out while the node waits for its backup.
    app.addHook('onRoute', (route) => void (route.config = { ...route.config, showsNoData: true }))
    app.removeAllContentTypeParsers()
    app.addContentTypeParser(
      '*',
      { parseAs: 'string' },
      async (request: FastifyRequest, body: string) =>
        parseBody(body, mayExceedLimits(request, body)),
    )
    memberRoutes(app, membership, keepsEvents)
    readRoutes(app, membership)
    keyRoutes(app, membership)
    app.get('/_skerry/cluster/events', async (_request, reply) => {
      streamEvents(membership, reply, streams)
    })
    registryRoutes(app, membership, streams)
  }
}

/** Tells if a body may exceed the JSON limits. Registry calls may, and so may work keys that fit in the heap. */
function mayExceedLimits({ routeOptions }: FastifyRequest, body: string): boolean {
  if (routeOptions.url === REGISTRY_PATH) return true
  const fitsHeap = body.length * PARSED_BYTES <= getHeapStatistics().heap_size_limit
  return routeOptions.bodyLimit >= KEYS_BODY_LIMIT_BYTES && fitsHeap
}

function parseBody(body: string, isUnlimited: boolean): unknown {
  if (body === '') return undefined
  if (isUnlimited) scanJson(body)
  else scanData(body)
  return JSON.parse(body)
}

function memberRoutes(app: FastifyInstance, membership: Membership, keepsEvents: boolean): void {
  const idIn = ({ body, query }: FastifyRequest): string => {
    const ownId = membership.uncheckedCluster.options.id
    const fields = { ...fieldsOf(body ?? {}) }
    delete fields['force']
    const sources = [fields, query as Query]
    return textOf(memberAsked(sources, ownId), 'id')
  }
  app.post<{ Body: unknown }>('/_skerry/cluster/join', async (request): Promise<Member> => {
    const { body } = request
    // A node with events joins by itself, so a member that comes this way keeps none, unless it says so.
    if (body !== undefined)
      return membership.cluster.join({ keepsEvents: false, ...fieldsOf(body) } as MemberInput)
    if (idIn(request) === membership.uncheckedCluster.options.id) return membership.rejoin()
    throw skerryError(
      'REQUEST_INVALID',
      'to add another member, send its id and address as the body',
    )
  })
  const verbs = {
    leave: (id: string) => membership.cluster.leave(id),
    drain: (id: string) => membership.cluster.drain(id),
    reset: (id: string) => membership.cluster.resetNodeFailures(id),
  }
  for (const [verb, change] of Object.entries(verbs)) {
    app.post<{ Body: unknown }>(`/_skerry/cluster/${verb}`, async (request) => {
      const id = idIn(request)
      if (verb === 'leave' && fieldsOf(request.body ?? {})['force'] !== true)
        await assertMayLeave(membership.cluster, id, keepsEvents)
      await change(id)
      const isWarned = keepsEvents && (verb === 'leave' || verb === 'drain')
      return { id, ...(isWarned && { warning: EVENT_WARNINGS[verb](id) }) }
    })
  }
}

function readRoutes(app: FastifyInstance, membership: Membership): void {
  app.get('/_skerry/cluster', async ({ principal }) => statusFor(membership.status(), principal))
  app.get('/_skerry/cluster/members', async () => membership.cluster.status().members)
  app.get<{ Querystring: Query }>('/_skerry/cluster/owner', async ({ query }) => {
    const { cluster } = membership
    const key = textOf(query['key'], 'key')
    const count = countOf(query['n'] ?? '1')
    return { key, node: cluster.getKeyNode(key) ?? null, nodes: cluster.getKeyNodes(key, count) }
  })
  app.get<{ Querystring: Query }>('/_skerry/cluster/health', async ({ query }) => {
    const id = textOf(query['id'], 'id')
    return { id, ...membership.cluster.getNodeHealth(id) }
  })
  app.post<{ Body: unknown }>('/_skerry/cluster/ping', async ({ body }) => {
    const id = textOf(fieldsOf(body)['id'], 'id')
    return { id, ...(await membership.cluster.pingNode(id)) }
  })
}

function keyRoutes(app: FastifyInstance, membership: Membership): void {
  const options = { bodyLimit: KEYS_BODY_LIMIT_BYTES }
  app.get<{ Querystring: Query }>('/_skerry/cluster/keys', async ({ query }) => {
    const id = textOf(query['id'], 'id')
    return { id, keys: await membership.cluster.getNodeKeys(id) }
  })
  app.post<{ Body: unknown }>('/_skerry/cluster/distribute', options, async ({ body }) => {
    return { added: await membership.cluster.distribute(keysOf(body)) }
  })
  app.post<{ Body: unknown }>('/_skerry/cluster/release', options, async ({ body }) => {
    return { removed: await membership.cluster.release(keysOf(body)) }
  })
}

function streamEvents(membership: Membership, reply: FastifyReply, streams: Streams): void {
  const events = membership.cluster.events()
  const stream = streams.begin(reply, () => void events.return?.())
  void pump(events, stream, membership.cluster.options.id)
}

/**
 * Writes cluster events to a response stream.
 * @param own this node's id; its `stopped` event is omitted, since the stream ends instead
 */
async function pump(
  events: AsyncIterable<ClusterEvent>,
  stream: LiveStream,
  own: string,
): Promise<void> {
  try {
    for await (const event of events) {
      if (event.type === 'stopped' && event.nodeId === own) continue
      stream.send(eventJson(event))
      await stream.drained()
    }
  } catch (error) {
    // The client fell too far behind, and has to start over.
    stream.send(JSON.stringify({ type: 'error', nodeId: '', error: messageOf(error) }))
  } finally {
    stream.end()
  }
}

function eventJson(event: ClusterEvent): string {
  return JSON.stringify(event.type === 'error' ? { ...event, error: event.error.message } : event)
}

function fieldsOf(body: unknown): Readonly<Record<string, unknown>> {
  if (typeof body === 'object' && body !== null && !Array.isArray(body)) {
    return body as Record<string, unknown>
  }
  throw skerryError('REQUEST_INVALID', 'a JSON object is expected')
}

function textOf(value: unknown, name: string): string {
  if (typeof value === 'string' && value !== '') return value
  throw skerryError('REQUEST_INVALID', `'${name}' is missing, a text is expected`)
}

function keysOf(body: unknown): readonly string[] {
  const { keys } = fieldsOf(body)
  if (Array.isArray(keys)) return keys as string[]
  throw skerryError('REQUEST_INVALID', "'keys' is missing, a list of texts is expected")
}

function countOf(text: string): number {
  const count = Number(text)
  if (Number.isInteger(count) && count >= 1 && count <= NODES_MAX) return count
  throw skerryError('REQUEST_INVALID', `'n' must be a whole number from 1 to ${NODES_MAX}`)
}
