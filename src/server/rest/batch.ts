import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyInstance } from 'fastify'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import { scanRequest } from '../../core/json-scan.ts'
import { jsonKind, splitElements, splitFields } from '../../core/json.ts'
import { lastSegment } from '../../core/path.ts'
import { MAX_BATCH_WRITES } from '../../core/protocol/requests.ts'
import { parseExact } from '../../core/query/parse.ts'
import { invalidRange } from '../../core/query/words.ts'
import { CHECKS_PATCH } from '../../state/writes/checks.ts'
import { ofItem } from '../../state/writes/batch.ts'
import { assertNoSearch } from '../../core/mistakes/narrowing.ts'
import type { State } from '../../state/state.ts'
import {
  isGlobDelete,
  type PatchForm,
  type WriteRequest,
  type WriteResult,
} from '../../state/writes/writing.ts'
import { assertMay, assertMayTry, type Principal } from '../access/access.ts'
import { writerIn } from '../access/policy.ts'
import { redactedBatchError } from '../access/redaction.ts'
import { targetQuery } from '../http/address.ts'
import { bodyText, JSON_TYPE } from './body.ts'
import { bareVersion } from './conditions.ts'
import { commitAskedBy, commitShortfall } from './commit.ts'

/** The JSON fields that a write in a batch request may have, for each kind of write (`op`). */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  set: ['op', 'path', 'data', 'ifMatch', 'ifNoneMatch'],
  push: ['op', 'path', 'data'],
  patch: ['op', 'path', 'data', 'form', 'ifMatch', 'ifNoneMatch'],
  add: ['op', 'path', 'data', 'ifMatch', 'ifNoneMatch'],
  delete: ['op', 'path', 'where', 'ifMatch', 'ifNoneMatch'],
}

const FORMS: readonly string[] = ['merge', 'merge-patch', 'json-patch', 'add'] satisfies PatchForm[]

/** Adds `POST /_skerry/batch`, which performs several writes atomically. */
export function batchRoute(app: FastifyInstance, state: State): void {
  app.post('/_skerry/batch', { config: { access: 'within' } }, async (request, reply) => {
    const body = bodyText(request.body as Buffer | undefined)
    const requests = allowedBatch(body, request.principal, assertMayTry).map((write) =>
      withPreferences(write, request.headers),
    )
    if (requests.some(isGlobDelete)) assertNoSearch(targetQuery(request.raw.url!).keys())
    const options = commitAskedBy(request)
    const done = await state.performAll(requests, options).catch((error: unknown) => {
      throw redactedBatchError(request.principal, requests, error)
    })
    const short = await commitShortfall(reply, done)
    void reply.header('content-type', JSON_TYPE)
    const results = done.result.map((result, item) => resultOf(state, result, requests[item]!))
    return JSON.stringify(short === undefined ? results : { results, ...short })
  })
}

/**
 * Applies the header `Prefer` to a write: `skip-unchanged` to a set, `check-patch` to a merge patch, and
 * `allow-unknown-fields` to a delete.
 */
export function withPreferences(
  write: WriteRequest,
  { prefer = '' }: IncomingHttpHeaders,
): WriteRequest {
  if (write.op === 'set' && prefer.includes('skip-unchanged'))
    return Object.assign(write, { skipsUnchanged: true })
  if (
    write.op === 'patch' &&
    ((write.form ?? 'merge') === 'merge' || prefer.includes('check-patch'))
  )
    return Object.assign(write, { [CHECKS_PATCH]: true })
  if (write.op === 'delete' && write.where && prefer.includes('allow-unknown-fields'))
    return Object.assign(write, { allowsUnknownFields: true })
  return write
}

/**
 * Parses the body of a batch request, and checks that the principal may make each write.
 * @param assert checks a verb on a path. Default: conditional permissions don't count.
 * @throws the errors of {@link readBatch}, and SKERRY_FORBIDDEN
 */
export function allowedBatch(
  body: string,
  principal: Principal,
  assert = assertMay,
): WriteRequest[] {
  const requests = readBatch(body)
  for (const [item, write] of requests.entries()) assertPermission(principal, write, item, assert)
  const by = writerIn({ principal })
  return by === undefined ? requests : requests.map((write) => Object.assign(write, { by }))
}

/** Checks the permission to read if a JSON Patch may contain a `test` operation, which reveals the stored value. */
export function assertMayTest(
  principal: Principal,
  { path, data, form }: { path: string; data: string; form?: PatchForm },
): void {
  if (form !== 'json-patch' || principal.may('read', path)) return
  // A Unicode escape could hide the word.
  if (/"test"|\\u/i.test(data)) assertMayTry(principal, 'read', path)
}

function assertPermission(
  principal: Principal,
  write: WriteRequest,
  item: number,
  assert: typeof assertMay,
): void {
  const { op, path } = write
  try {
    assert(principal, op === 'delete' ? 'delete' : 'write', path)
    if (write.op === 'patch') assertMayTest(principal, write)
    // The number of deleted entries reveals what they contained.
    if ('where' in write) assertMay(principal, 'read', path)
  } catch (error) {
    throw ofItem(item, error)
  }
}

function resultOf(state: State, result: WriteResult, { path, by }: WriteRequest): object {
  if ('deleted' in result) return { path, deleted: result.deleted }
  const { entry } = result
  const index = lastSegment(entry.path)
  return { index, path: entry.path, version: state.versionOf(entry, by) }
}

/**
 * Parses the body of a batch, and keeps the data of each write verbatim.
 * @throws SKERRY_JSON_INVALID, SKERRY_BATCH_INVALID, SKERRY_BATCH_TOO_LARGE
 */
function readBatch(body: string): WriteRequest[] {
  scanRequest(body, tooLarge)
  const items = splitElements(body)
  if (items.length > MAX_BATCH_WRITES) throw tooLarge()
  const requests: WriteRequest[] = []
  for (const [item, text] of items.entries()) {
    try {
      if (jsonKind(text) !== 'object') throw invalid('an object is expected')
      requests.push(readWrite(splitFields(text)))
    } catch (error) {
      throw ofItem(item, error)
    }
  }
  return requests
}

function readWrite(fields: ReadonlyMap<string, string>): WriteRequest {
  const op = readString(fields, 'op')
  const known = Object.hasOwn(FIELDS, op) ? FIELDS[op]! : undefined
  if (known === undefined) throw invalid("'op' must be set, push, patch, add or delete")
  for (const name of fields.keys()) {
    if (!known.includes(name)) throw invalid(`'${name}' can't be used with ${op}`)
  }
  const data = fields.get('data')
  if (known.includes('data') && data === undefined) throw invalid("'data' is missing")
  const form = fields.has('form') ? readString(fields, 'form') : undefined
  if (form !== undefined && !FORMS.includes(form)) {
    throw invalid(`'form' must be one of ${FORMS.join(', ')}`)
  }
  const ifMatch = readVersions(fields, 'ifMatch')
  const ifNoneMatch = readVersions(fields, 'ifNoneMatch')
  return {
    op,
    path: readString(fields, 'path'),
    ...(data !== undefined && { data }),
    ...(form !== undefined && { form }),
    ...(op === 'add' && { op: 'patch', form: op }),
    ...(fields.has('where') && {
      where: parseExact('where', fields.get('where')!, invalidRange),
    }),
    ...(ifMatch !== undefined && { ifMatch }),
    ...(ifNoneMatch !== undefined && { ifNoneMatch }),
  } as WriteRequest
}

function readVersions(
  fields: ReadonlyMap<string, string>,
  name: string,
): string | string[] | undefined {
  const text = fields.get(name)
  if (text === undefined) return undefined
  const texts = jsonKind(text) === 'array' ? splitElements(text) : [text]
  if (texts.some((version) => jsonKind(version) !== 'string')) {
    throw invalid(`'${name}' must be *, a version or a list of versions`)
  }
  const versions = texts.map((version) => bareVersion(JSON.parse(version) as string))
  return jsonKind(text) === 'array' ? versions : versions[0]
}

function readString(fields: ReadonlyMap<string, string>, name: string): string {
  const text = fields.get(name)
  if (text === undefined || jsonKind(text) !== 'string') throw invalid(`'${name}' must be a string`)
  return JSON.parse(text) as string
}

function tooLarge(): SkerryError {
  return skerryError('BATCH_TOO_LARGE', MAX_BATCH_WRITES)
}

function invalid(why: string): Error {
  return skerryError('BATCH_INVALID', why)
}
