import type { FastifyInstance } from 'fastify'
import { authorFields } from '../../core/author.ts'
import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { assertPattern, matches, pathJson } from '../../core/path.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import { MAX_PAGE_CHARACTERS, type Store, type Withheld } from '../../store/store.ts'
import { assertMay, type Principal } from '../access/access.ts'
import { OPERATORS } from '../access/policy.ts'
import { JSON_TYPE } from '../rest/body.ts'
import { bodyFields } from './body.ts'
import { single } from '../rest/query.ts'
import { targetQuery } from '../http/address.ts'
import { sendAll } from '../http/ending.ts'
import { machineEnv } from '../machine/env.ts'
import type { Links } from '../links/links.ts'

/** The maximum number of withheld (hidden) versions that one request can list, accept or discard. */
const MAX_WITHHELD_PATHS = 1000

/**
 * Adds the operator's routes for tombstone garbage collection. A peer's version is "withheld" (hidden) if it could
 * resurrect a deleted entry.
 *
 * - `POST /_skerry/forget` `{"node":"north"}` stops keeping tombstones for a node
 * - `GET /_skerry/withheld?after=PATH` lists withheld versions by path. In the response, `next` is the paging cursor,
 * and `horizons` tells how far tombstones are purged.
 * - `POST /_skerry/withheld` accepts versions with `{"release":[path, …]}`, or discards them with `{"drop":[path, …]}`
 */
export function tombstoneRoutes(app: FastifyInstance, store: Store, links: Links): void {
  const operators = { config: { access: OPERATORS } }
  app.post<{ Body: Buffer | undefined }>('/_skerry/forget', operators, async ({ body }) => {
    const { node } = bodyFields(body, ['node'])
    if (typeof node !== 'string') throw skerryError('REQUEST_INVALID', "'node' must be an id")
    await links.forget(node)
    return { node }
  })
  app.get('/_skerry/withheld', operators, async (request, reply) => {
    const after = single(targetQuery(request.raw.url!), 'after')
    if (after !== undefined) assertPattern(after)
    const pieces = pagePieces(store, request.principal, after)
    return app.capacity.scan(reply, () => sendAll(request, reply.type(JSON_TYPE), pieces))
  })
  app.post<{ Body: Buffer | undefined }>(
    '/_skerry/withheld',
    operators,
    async ({ body, principal }) => {
      const { release, drop } = bodyFields(body, ['release', 'drop'])
      const [released, dropped] = [pathsOf('release', release), pathsOf('drop', drop)]
      const both = released.find((path) => dropped.includes(path))
      if (both !== undefined) {
        throw skerryError('REQUEST_INVALID', `'${both}' can't be both released and dropped`)
      }
      for (const path of released) assertMay(principal, 'write', path)
      for (const path of dropped) assertMay(principal, 'delete', path)
      return {
        released: await store.resolveWithheld(released, 'release'),
        dropped: await store.resolveWithheld(dropped, 'drop'),
      }
    },
  )
}

/** Builds a JSON field that tells how far tombstones are purged, for each glob that covers one of `paths`. */
function horizonsJson(store: Store, paths: readonly string[]): string {
  const horizons = store
    .horizons()
    .filter(({ key, stamp }) => stamp > 0n && paths.some((path) => matches(key, path)))
    .map(({ key, stamp }) => `{"key":${JSON.stringify(key)},"stamp":${stamp}}`)
  return horizons.length === 0 ? '' : `,"horizons":[${horizons.join(',')}]`
}

/** Serialises a version that awaits an operator's decision. The data is not parsed, to keep numbers exact. */
function withheldJson({ entry, peer, replacesEvicted }: Withheld): string {
  const { path, created, updated, origin, data }: Entry = entry
  const reason = replacesEvicted ? ',"replacesEvicted":true' : ''
  return (
    `{"path":${pathJson(path)},"created":${created},"updated":${updated},"origin":"${origin}",` +
    `"peer":"${peer}"${reason}${authorFields(entry)},"data":${data}}`
  )
}

function pathsOf(name: string, value: unknown = []): string[] {
  const holds =
    Array.isArray(value) &&
    value.length <= MAX_WITHHELD_PATHS &&
    value.every((path) => typeof path === 'string')
  if (holds) return [...new Set(value)]
  const why = `'${name}' must be a list of at most ${MAX_WITHHELD_PATHS} paths`
  throw skerryError('REQUEST_INVALID', why)
}

/** Serialises a page of the withheld versions that the caller may read. Reads them in parts, since each may be long. */
async function* pagePieces(store: Store, principal: Principal, after: string | undefined) {
  const [paths, slice] = [[] as string[], new TimeSlice(machineEnv)]
  yield `{"count":${store.withheldCount},"withheld":[`
  while (paths.length < MAX_WITHHELD_PATHS) {
    if (slice.isOver) await slice.next()
    const page = await store.withheld(MAX_WITHHELD_PATHS - paths.length, after, MAX_PAGE_CHARACTERS)
    if (page.length === 0) break
    after = page.at(-1)!.entry.path
    const shown = page.filter(({ entry }) => principal.may('read', entry.path))
    if (shown.length > 0) yield (paths.length > 0 ? ',' : '') + shown.map(withheldJson).join()
    paths.push(...shown.map(({ entry }) => entry.path))
  }
  const next = paths.length < MAX_WITHHELD_PATHS ? '' : `,"next":${JSON.stringify(after)}`
  yield `]${horizonsJson(store, paths)}${next}}`
}
