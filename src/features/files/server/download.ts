import type { FastifyReply } from 'fastify'
import { extension } from 'mime-types'
import { Readable } from 'node:stream'
import { type FileReference, passiveType, SVG, UNKNOWN_TYPE } from '../../../core/file.ts'
import { logged } from '../../../server/http/ending.ts'
import { selectRange } from '../../../server/http/range.ts'
import { conditionOf, etagOf } from '../../../server/rest/conditions.ts'
import type { Volume } from '../../../store/volume.ts'

/** Control characters, marks that reorder text, halves of surrogate pairs, and what file systems forbid in a name. */
const UNSAFE_IN_NAME = /[\p{Cc}\p{Cs}\p{Bidi_Control}\\/:*?"<>|]/gu
const MAX_NAME_CHARACTERS = 200

/** Answers with the file of the entry at `path`, or with the range that was asked for. */
export async function send(
  reply: FastifyReply,
  volume: Volume,
  path: string,
  file: FileReference,
): Promise<FastifyReply> {
  const { $file, size, type } = file
  const { headers, method } = reply.request
  const etag = etagOf($file)
  const served = type === SVG ? SVG : passiveType(type)
  const isShown = type !== SVG && /^(image|text)\//.test(served)
  void reply.headers({
    etag,
    'accept-ranges': 'bytes',
    // The bytes never change, but the permission to read them may.
    'cache-control': 'private, no-cache, no-transform',
    'x-content-type-options': 'nosniff',
    'content-security-policy': "sandbox; default-src 'none'; style-src 'unsafe-inline'",
    'content-disposition': `${isShown ? 'inline' : 'attachment'}; ${filename(nameOf(path, file))}`,
  })
  if (conditionOf(headers)?.ifNoneMatch?.includes($file)) return reply.code(304).send()
  const { range = '', 'if-range': known = etag } = headers
  const part = known === etag ? selectRange(range, size) : undefined
  if (part === 'unsatisfiable')
    return reply.code(416).header('content-range', `bytes */${size}`).send()
  const { start, end } = part ?? { start: 0, end: size - 1 }
  if (part) void reply.code(206).header('content-range', `bytes ${start}-${end}/${size}`)
  void reply.type(served).header('content-length', end + 1 - start)
  const bytes = method === 'HEAD' ? [] : volume.read($file, start, end + 1)
  return reply.send(logged(reply, Readable.from(bytes, { objectMode: false })))
}

/** Returns the reference's name, or else the end of the entry's path with the extension of the type. */
function nameOf(path: string, { name, type }: FileReference): string {
  if (name) return name
  const last = path.slice(path.lastIndexOf('/') + 1)
  const ending = type !== UNKNOWN_TYPE && extension(type)
  return ending && !last.endsWith(`.${ending}`) ? `${last}.${ending}` : last
}

/** Makes the parameters of `Content-Disposition` (RFC 6266). Whoever wrote the entry chose the name. */
function filename(name: string): string {
  // Keep the end of a long name, since the extension is there.
  const short = [...name.slice(-2 * MAX_NAME_CHARACTERS)].slice(-MAX_NAME_CHARACTERS).join('')
  const safe = short.replace(UNSAFE_IN_NAME, '_').replace(/^\./, '_')
  const ascii = safe.replace(/[^\x20-\x7e]|[%;]/gu, '_')
  if (ascii === safe) return `filename="${ascii}"`
  const escaped = encodeURIComponent(safe).replace(
    /['()]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16)}`,
  )
  return `filename="${ascii}"; filename*=UTF-8''${escaped}`
}
