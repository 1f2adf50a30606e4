import type { FastifyInstance } from 'fastify'
import { authorMembers } from '../../../core/author.ts'
import type { Entry } from '../../../core/entry.ts'
import { skerryError } from '../../../core/errors.ts'
import { assertPattern, matches, pathJson } from '../../../core/path.ts'
import type { Store, Withheld } from '../../../store/store.ts'
import { assertMay, type Principal } from '../../../server/access/access.ts'
import { OPERATORS } from '../../../server/access/policy.ts'
import { JSON_TYPE } from '../../../server/rest/body.ts'
import { bodyMembers } from './body.ts'
import { single } from '../../../server/rest/query.ts'
import { targetQuery } from '../../../server/http/address.ts'
import type { Links } from '../../../server/links/links.ts'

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
    const { node } = bodyMembers(body, ['node'])
    if (typeof node !== 'string') throw skerryError('REQUEST_INVALID', "'node' must be an id")
    await links.forget(node)
    return { node }
  })
  app.get('/_skerry/withheld', operators, async ({ principal, raw }, reply) => {
    const after = single(targetQuery(raw.url!), 'after')
    void reply.header('content-type', JSON_TYPE)
    if (after !== undefined) assertPattern(after)
    const listed = await readablePage(store, principal, after)
    const next = listed.length < MAX_WITHHELD_PATHS ? undefined : listed.at(-1)!.entry.path
    return (
      `{"count":${store.withheldCount},"withheld":[${listed.map(withheldJson).join(',')}]` +
      `${horizonsJson(store, listed)}${next === undefined ? '' : `,"next":${JSON.stringify(next)}`}}`
    )
  })
  app.post<{ Body: Buffer | undefined }>(
    '/_skerry/withheld',
    operators,
    async ({ body, principal }) => {
      const { release, drop } = bodyMembers(body, ['release', 'drop'])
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

/** Builds a JSON field that tells how far tombstones are purged, for each glob with an entry in `listed`. */
function horizonsJson(store: Store, listed: readonly Withheld[]): string {
  const horizons = store
    .horizons()
    .filter(({ key, stamp }) => stamp > 0n && listed.some(({ entry }) => matches(key, entry.path)))
    .map(({ key, stamp }) => `{"key":${JSON.stringify(key)},"stamp":${stamp}}`)
  return horizons.length === 0 ? '' : `,"horizons":[${horizons.join(',')}]`
}

/** Serialises a version that awaits an operator's decision. The data is not parsed, to keep numbers exact. */
function withheldJson({ entry, peer }: Withheld): string {
  const { path, created, updated, origin, data }: Entry = entry
  return (
    `{"path":${pathJson(path)},"created":${created},"updated":${updated},"origin":"${origin}",` +
    `"peer":"${peer}"${authorMembers(entry)},"data":${data}}`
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

/** Reads a page of the versions that await an operator's decision. Skips paths that the caller may not read. */
async function readablePage(store: Store, principal: Principal, after: string | undefined) {
  const listed = []
  while (listed.length < MAX_WITHHELD_PATHS) {
    const page = await store.withheld(MAX_WITHHELD_PATHS, after)
    listed.push(...page.filter(({ entry }) => principal.may('read', entry.path)))
    if (page.length < MAX_WITHHELD_PATHS) break
    after = page.at(-1)!.entry.path
  }
  return listed.slice(0, MAX_WITHHELD_PATHS)
}
