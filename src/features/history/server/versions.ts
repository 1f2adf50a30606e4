import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { authorFields } from '../../../core/author.ts'
import { skerryError } from '../../../core/errors.ts'
import { splitFields } from '../../../core/json.ts'
import { scanRequest } from '../../../core/json-scan.ts'
import { isGlob, lastSegment, pathJson } from '../../../core/path.ts'
import type {
  Addition,
  HistoryOptions,
  MemberChange,
  PathVersion,
  PathVersions,
} from '../../../state/reads/history-reader.ts'
import type { Reversion, State } from '../../../state/state.ts'
import type { Verb } from '../../../server/access/access.ts'
import { clientOf } from '../../../server/access/client.ts'
import { type Access, OPERATORS, writerIn } from '../../../server/access/policy.ts'
import { targetPath, targetQuery } from '../../../server/http/address.ts'
import { machineEnv } from '../../../server/machine/env.ts'
import { bodyText, JSON_TYPE, readBodiesAsJson } from '../../../server/rest/body.ts'
import { commitAskedBy, commitShortfall } from '../../../server/rest/commit.ts'
import { sendPieces, sendText } from '../../../server/rest/compression.ts'
import { conditionOf, etagOf } from '../../../server/rest/conditions.ts'
import { single } from '../../../server/rest/query.ts'

const HISTORY_PATH = '_skerry/history/'

const WHOLE = /^\d{1,15}$/

/** The length from which a page is sent version by version. Joining and encoding it at once would hold up others. */
const LONG_PAGE = 4 * 1024 * 1024

/**
 * The routes of history:
 *
 * - `GET /_skerry/history/{path}?limit=&before=` lists the versions of a path, newest first
 * - `POST /_skerry/history/{path}` `{"restore":"<version>"}` writes the data of a version again, and
 *   `{"undo":"<version>"}` undoes just its change
 * - `DELETE /_skerry/history/{path or glob}` clears the history; for operators
 */
export function historyRoutes(app: FastifyInstance, state: State): void {
  readBodiesAsJson(app)
  app.get('/_skerry/history/*', { config: { access: onPath('read') } }, async (request, reply) => {
    const path = pathOf(request)
    const range = rangeOf(targetQuery(request.raw.url!))
    const page = async (): Promise<string[]> => {
      await machineEnv.nextSlice?.(false)
      const pieces = reply.raw.destroyed
        ? []
        : pagePieces(path, await state.history(path, range, request.principal))
      await app.capacity.hold(reply, lengthOf(pieces))
      return pieces
    }
    // Take a place among the lists, since the size of a page is unknown until it is built.
    const release = await app.capacity.lists.take(clientOf(request.principal, request.ip), 1)
    const pieces = await page().finally(release)
    return sendPage(reply, pieces)
  })
  // Restoring shows a version and writes it, so it needs both permissions.
  const restoring = { config: { access: onPath('write', 'read') } }
  app.post('/_skerry/history/*', restoring, (request, reply) => revert(state, request, reply))
  // The permission to delete must not include erasing the record of the delete.
  app.delete('/_skerry/history/*', { config: { access: OPERATORS } }, async (request) => {
    return { cleared: await state.clearHistory(pathOf(request)) }
  })
}

async function revert(state: State, request: FastifyRequest, reply: FastifyReply): Promise<string> {
  const path = pathOf(request)
  if (isGlob(path))
    throw skerryError('PATH_INVALID', path, 'it is a glob; use the path of one entry')
  const asked: Reversion = {
    ...conditionOf(request.headers),
    ...reversionIn(bodyText(request.body as Buffer | undefined)),
    ...{ path, by: writerIn(request), viewer: request.principal },
  }
  const answer = (
    { counts, numbers = [] }: { counts: string[]; numbers?: string[] },
    short?: object,
  ) => {
    void reply.header('content-type', JSON_TYPE)
    return JSON.stringify({
      index: lastSegment(path),
      ...(counts.length > 0 && { counts }),
      ...(numbers.length > 0 && { numbers }),
      ...short,
    })
  }
  const [isDry, commit] = [isDryRun(targetQuery(request.raw.url!)), commitAskedBy(request)]
  const { capacity, initialConfig } = reply.server
  // The size of the version is not known before it is found.
  const release = await capacity.reserve(reply, initialConfig.bodyLimit!)
  if (isDry) return answer(await state.planRevert(asked).finally(release))
  const done = await state.revert(asked, commit).finally(release)
  const { entry } = done.result as { entry: Parameters<State['versionOf']>[0] }
  void reply.header('etag', etagOf(state.versionOf(entry)))
  return answer(done, await commitShortfall(reply, done))
}

export function isDryRun(query: URLSearchParams): boolean {
  const text = single(query, 'dryRun') ?? 'false'
  if (['', 'true', 'false'].includes(text)) return text !== 'false'
  throw skerryError('REQUEST_INVALID', "'dryRun' takes true or false")
}

function onPath(...verbs: readonly Verb[]): Access {
  return (request) => verbs.map((verb) => [verb, pathOf(request)])
}

function pathOf({ raw }: FastifyRequest): string {
  return targetPath(raw.url!).slice(HISTORY_PATH.length)
}

/**
 * Parses the body `{"restore":"<version>"}` or `{"undo":"<version>"}`.
 * @throws SKERRY_JSON_INVALID, SKERRY_REQUEST_INVALID
 */
function reversionIn(body: string): Pick<Reversion, 'how' | 'version'> {
  scanRequest(body)
  const fields = splitFields(body)
  const how = fields.has('undo') ? 'undo' : 'restore'
  const version: unknown = JSON.parse(fields.get(how) ?? 'null')
  if (fields.size === 1 && typeof version === 'string') return { how, version }
  throw skerryError(
    'REQUEST_INVALID',
    'send {"restore":"<version>"} or {"undo":"<version>"}, nothing else',
  )
}

/**
 * Parses the paging parameters `limit` and `before`.
 * @throws SKERRY_RANGE_INVALID if one is repeated
 */
function rangeOf(query: URLSearchParams): HistoryOptions {
  const limit = whole(query, 'limit')
  const before = whole(query, 'before')
  return { ...(limit !== undefined && { limit }), ...(before !== undefined && { before }) }
}

function whole(query: URLSearchParams, name: string): number | undefined {
  const value = single(query, name)
  if (value === undefined) return undefined
  // NaN is refused when the range is validated.
  return WHOLE.test(value) ? Number(value) : NaN
}

/** Serialises a page of a path's versions. The data is not parsed, since that would round large numbers. */
function pagePieces(path: string, page: PathVersions): string[] {
  const { versions, additions, next, pastHidden } = page
  const hidden = pastHidden ? ',"pastHidden":true' : ''
  const added = additions ? `,"additions":[${additions.map(additionJson).join()}]` : ''
  const more = next === undefined ? '' : `,"next":${next}`
  const texts = versions.map((version, at) => (at === 0 ? '' : ',') + versionJson(version))
  return [`{"path":${pathJson(path)},"versions":[`, ...texts, `]${added}${more}${hidden}}`]
}

export function lengthOf(pieces: readonly string[]): number {
  return pieces.reduce((sum, piece) => sum + piece.length, 0)
}

/** Sends a page of versions. A long one is streamed, so the caller must have reserved its memory. */
export function sendPage(reply: FastifyReply, pieces: readonly string[]): FastifyReply {
  void reply.header('content-type', JSON_TYPE)
  return lengthOf(pieces) < LONG_PAGE ? sendText(reply, pieces.join('')) : sendPieces(reply, pieces)
}

function versionJson(version: PathVersion): string {
  return `{${versionFields(version)}}`
}

/** Serialises one version from a path's history as a JSON object, without the enclosing braces. */
export function versionFields(found: PathVersion): string {
  const { version, kind, entry, writer, keptAt, members } = found
  const changed = members === undefined ? '' : `,"members":[${members.map(changeJson).join(',')}]`
  const { created, updated, data } = entry
  const kept = keptAt === undefined ? '' : `,"keptAt":${keptAt}`
  return (
    `"version":"${version}","kind":"${kind}","created":${created},"updated":${updated}` +
    `,"origin":${JSON.stringify(writer)}${authorFields(entry)}${kept}${changed},"deleted":${data === null},"data":${data}`
  )
}

function changeJson({ updated, ...rest }: Omit<MemberChange, 'change'>): string {
  return `${JSON.stringify(rest).slice(0, -1)},"updated":${updated}}`
}

function additionJson({ amount, ...rest }: Addition): string {
  return `${changeJson(rest).slice(0, -1)},"amount":${amount}}`
}
