import type { FastifyReply } from 'fastify'
import { hash } from 'node:crypto'
import { promisify } from 'node:util'
import { brotliCompress, constants, gzip } from 'node:zlib'
import { targetQuery } from '../../../server/http/address.ts'
import { encodingOf } from '../../../server/rest/compression.ts'
import { conditionOf } from '../../../server/rest/conditions.ts'
import { contentTypeOf } from './files.ts'

const COMPRESSIBLE = /^text\/|json|xml|wasm|ttf/

/** Brotli options for static files. The quality is higher than for API responses, as a file is compressed once. */
const BROTLI = { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }

export class Asset {
  /** The file's SHA-256, in base64url. */
  readonly hash: string
  readonly #type: string
  readonly #bytes: Buffer
  readonly #packed: { br?: Promise<Buffer>; gzip?: Promise<Buffer> } = {}

  constructor(path: string, bytes: Buffer) {
    this.hash = hash('sha256', bytes, 'base64url')
    this.#type = contentTypeOf(path)
    this.#bytes = bytes
  }

  /** Sends the file. A URL with `?v=<hash>` may be cached forever. */
  async send(reply: FastifyReply): Promise<FastifyReply> {
    const { raw, headers } = reply.request
    const isPinned = targetQuery(raw.url!).get('v') === this.hash
    const encoding = COMPRESSIBLE.test(this.#type) ? encodingOf(reply) : undefined
    void reply.headers({
      etag: `W/"${this.hash}"`,
      'cache-control': `${isPinned ? 'max-age=31536000, immutable' : 'no-cache'}, no-transform`,
      'x-content-type-options': 'nosniff',
    })
    if (conditionOf(headers)?.ifNoneMatch?.includes(this.hash)) return reply.code(304).send()
    void reply.type(this.#type)
    if (encoding !== 'br' && encoding !== 'gzip') return reply.send(this.#bytes)
    const packed = await (this.#packed[encoding] ??=
      encoding === 'br'
        ? promisify(brotliCompress)(this.#bytes, BROTLI)
        : promisify(gzip)(this.#bytes))
    return reply.header('content-encoding', encoding).send(packed)
  }
}
