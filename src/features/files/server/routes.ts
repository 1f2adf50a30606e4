import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Readable } from 'node:stream'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import {
  FILE_HASH,
  FILES_ROUTE,
  MAX_PIECE_BYTES,
  OFFSET_HEADER,
  UNKNOWN_TYPE,
} from '../../../core/file.ts'
import { unlessConditional } from '../../../server/access/policy.ts'
import { targetPath, targetQuery } from '../../../server/http/address.ts'
import type { Operation } from '../../../server/operation.ts'
import type { State } from '../../../state/state.ts'
import type { Allowance } from '../../../state/quota.ts'
import type { Files } from '../files.ts'
import { assertMayUpload, bearerOf, referenceAt } from './access.ts'
import { chargedAttachments, chargedPiece, chargedWhole, type Pieces } from './quota.ts'

/** How long a read waits for a file that is not here. */
export const WAIT_MS = 5000

export const operations: Record<string, Operation> = {
  [`POST ${FILES_ROUTE}`]: {
    summary:
      'Stores a file, and answers with its reference. With `file` and `size`, takes one piece.',
    body: [UNKNOWN_TYPE],
    answers: { 200: { type: 'object' } },
    errors: [413, 422, 507],
    query: ['path', 'file', 'size'],
    headers: ['Upload-Offset'],
  },
  [`GET ${FILES_ROUTE}`]: {
    summary:
      'Answers 202 if an entry lacks this file after a write or call of the caller, and otherwise 204.',
    answers: { 202: null, 204: null },
    query: ['file'],
  },
  [`GET ${FILES_ROUTE}/*`]: {
    summary: 'A file that the entry refers to.',
    answers: { 200: UNKNOWN_TYPE, 206: UNKNOWN_TYPE, 304: null, 416: null },
    errors: [404, 422],
    query: ['file', 'waitMs'],
    headers: ['Range', 'If-Range', 'If-None-Match'],
  },
}

export function fileRoutes(app: FastifyInstance, state: State, files: Files): void {
  const isAwaited = async ({ principal }: FastifyRequest, query: URLSearchParams) => {
    const file = query.get('file') ?? ''
    if (!principal.authenticated || query.has('path') || !FILE_HASH.test(file)) return false
    return files.parts.attachments.isAwaitedFrom(bearerOf(principal), file)
  }
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, payload, done) => done(null, payload))
  // The limit only sizes the memory that is reserved for a body.
  app.post(
    FILES_ROUTE,
    { bodyLimit: MAX_PIECE_BYTES, config: { access: 'within' } },
    async (request) => {
      try {
        const query = targetQuery(request.raw.url!)
        // The waivers of a quota are in one server's memory, and a reader's device takes a 403 as final.
        if (await isAwaited(request, query)) return await upload(request, query, files, undefined)
        assertMayUpload(state, request.principal, query.getAll('path'))
        const allowance = state.parts.quota?.allowanceOf(request.principal)
        const isFree = allowance?.isWaived(query.get('file') ?? '')
        return await upload(request, query, files, isFree ? undefined : allowance)
      } finally {
        // Discard the rest of a refused body, since many clients read no answer before they have sent it.
        ;(request.body as Readable | undefined)?.resume()
      }
    },
  )
  // The answer tells only of the caller's own writes and calls, so it needs no permission.
  app.get(FILES_ROUTE, { config: { access: 'within' } }, async ({ principal, raw }, reply) => {
    const file = checkHash(targetQuery(raw.url!).get('file') ?? '')
    const isLacking = await files.parts.attachments.isLacking(bearerOf(principal), file)
    return reply.code(isLacking ? 202 : 204).send()
  })
  const access = (request: FastifyRequest) => unlessConditional(request, 'read', pathOf(request))
  app.get(`${FILES_ROUTE}/*`, { config: { access } }, async (request, reply) => {
    const [path, query, { volume }] = [pathOf(request), targetQuery(request.raw.url!), files.parts]
    const waitMs = Math.min(WAIT_MS, countOf('waitMs', query.get('waitMs') ?? `${WAIT_MS}`))
    const reference = await referenceAt(
      state,
      path,
      query.get('file') ?? undefined,
      request.principal,
    )
    if (reference === undefined) throw skerryError('FILE_UNKNOWN', path)
    const size = await files.fetch(path, reference.$file, waitMs)
    if (size !== undefined) {
      // Loaded on demand, since the table of media types is large.
      const { send } = await import('./download.ts')
      return send(reply, volume, path, { ...reference, size })
    }
    void reply.headers({
      'retry-after': 1,
      [OFFSET_HEADER]: files.arrived(path, reference.$file),
    })
    throw await files.absence(path, reference.$file)
  })
}

async function upload(
  request: FastifyRequest,
  query: URLSearchParams,
  { parts: { uploads } }: Files,
  allowance: Allowance | undefined,
) {
  const { headers, principal } = request
  const [paths, file] = [query.getAll('path'), query.get('file')]
  const isRestricted = paths.some((path) => !principal.may('write', path))
  const bearer = { ...bearerOf(principal), isRestricted }
  const pieces = inPieces(bodyOf(request))
  if (file === null) {
    const declared = Number(headers['content-length'] ?? 0)
    await uploads.assertRoom(declared)
    // curl calls every body a form, unless it is given a type.
    const type =
      headers['content-type']?.replace('application/x-www-form-urlencoded', '') || UNKNOWN_TYPE
    if (type.startsWith('multipart/form-data'))
      throw skerryError('REQUEST_INVALID', 'send the bytes of the file, not a form')
    const take = (given: Pieces) => uploads.takeWhole(bearer, paths, given)
    const takeCharged = () => chargedWhole(allowance, pieces, take)
    return { ...(await chargedAttachments(allowance, paths, takeCharged)), type }
  }
  checkHash(file)
  const [size, at] = [
    countOf('size', query.get('size')),
    countOf(OFFSET_HEADER, headers[OFFSET_HEADER] ?? '0'),
  ]
  let bytes: Uint8Array = new Uint8Array()
  for await (const piece of pieces) {
    if (bytes.length + piece.length > MAX_PIECE_BYTES)
      throw skerryError('BODY_TOO_LARGE', MAX_PIECE_BYTES)
    bytes = piece
  }
  const piece = { file, size, at, bytes }
  const takeCharged = () => chargedPiece(allowance, piece, () => uploads.take(bearer, paths, piece))
  return chargedAttachments(allowance, paths, takeCharged)
}

async function* bodyOf({ body }: FastifyRequest): AsyncGenerator<Uint8Array> {
  try {
    if (body !== undefined) yield* (body as Readable).iterator({ destroyOnReturn: false })
  } catch (error) {
    if (error instanceof SkerryError) throw error
    throw skerryErrorFrom(error, 'REQUEST_INVALID', `its body is incomplete: ${messageOf(error)}`)
  }
}

/** Cuts a stream into pieces of the largest size. */
export async function* inPieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const parts: Uint8Array[] = []
  let length = 0
  for await (let chunk of chunks) {
    for (; length + chunk.length >= MAX_PIECE_BYTES; length = 0) {
      yield Buffer.concat([...parts.splice(0), chunk], MAX_PIECE_BYTES)
      chunk = chunk.subarray(MAX_PIECE_BYTES - length)
    }
    parts.push(chunk)
    length += chunk.length
  }
  if (length > 0) yield Buffer.concat(parts)
}

function checkHash(file: string): string {
  if (FILE_HASH.test(file)) return file
  throw skerryError('REQUEST_INVALID', "'file' takes a SHA-256 in lower-case hex")
}

function pathOf({ raw }: FastifyRequest): string {
  return targetPath(raw.url!).slice(FILES_ROUTE.length)
}

function countOf(name: string, text: unknown): number {
  if (typeof text === 'string' && /^\d{1,15}$/.test(text)) return Number(text)
  throw skerryError('REQUEST_INVALID', `'${name}' takes a whole number`)
}
