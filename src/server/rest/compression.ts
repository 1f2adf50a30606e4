import { Negotiator } from '@fastify/accept-negotiator'
import type { FastifyReply } from 'fastify'
import { pipeline, Readable, type Transform } from 'node:stream'
import { constants, createBrotliCompress, createGzip } from 'node:zlib'
import { nextSlice } from '../../runtime/event-loop.ts'
import { SMALL_BYTES } from '../access/capacity.ts'
import { logged, paced, type Pieces } from '../http/ending.ts'

/** The length from which an answer is encoded once, instead of being measured first and encoded later. */
const ENCODED_CHARACTERS = 256 * 1024

/** Smaller responses stay uncompressed: compression would cost more than it saves. */
const COMPRESS_FROM_BYTES = 16 * 1024

/** The Brotli compression level, from 0 to 11. Higher levels take far longer and save little. */
const BROTLI_QUALITY = 4

const PACKERS: Readonly<Record<string, () => Transform>> = {
  br: () => createBrotliCompress({ params: { [constants.BROTLI_PARAM_QUALITY]: BROTLI_QUALITY } }),
  gzip: () => createGzip(),
}

/** Chooses a response's encoding from `Accept-Encoding`. On a tie it prefers Brotli, then gzip, then none. */
const encodings = new Negotiator({ supportedValues: [...Object.keys(PACKERS), 'identity'] })

/** Sends a text, compressed if it is large and the client accepts that. As a Fastify hook, it would slow small ones. */
export function sendText(reply: FastifyReply, text: string): FastifyReply {
  if (text.length < COMPRESS_FROM_BYTES) return reply.send(text)
  if (text.length < SMALL_BYTES) return sendLong(reply, text)
  // Yield before sending, since building the text has used up this time slice.
  void reply.server.capacity
    .hold(reply, text.length)
    .then(() => nextSlice())
    .then<string | Buffer>(() => {
      // Encode nothing for a caller that has disconnected, since its memory is no longer reserved.
      if (reply.raw.destroyed) return ''
      return text.length < ENCODED_CHARACTERS ? text : Buffer.from(text)
    })
    .then((body) => sendLong(reply, body))
  return reply
}

function sendLong(reply: FastifyReply, text: string | Buffer): FastifyReply {
  const encoding = encodingOf(reply)
  const packer = PACKERS[encoding ?? 'identity']?.()
  if (packer === undefined) return reply.send(text)
  const packing = packer.end(text).toArray() as Promise<Buffer[]>
  packing.then(
    (packed) => void reply.header('content-encoding', encoding).send(Buffer.concat(packed)),
    (error: unknown) => void reply.send(error),
  )
  return reply
}

/** Sends a text that is too long to be held in memory, at the pace at which the client reads. */
export function sendPieces(reply: FastifyReply, pieces: Pieces): FastifyReply {
  const encoding = encodingOf(reply)
  const text = logged(reply, Readable.from(paced(pieces), { objectMode: false }))
  const packer = PACKERS[encoding ?? 'identity']?.()
  if (packer === undefined) return reply.send(text)
  void reply.header('content-encoding', encoding)
  // An error of either stream aborts the response, so the client notices it.
  return reply.send(pipeline(text, packer, () => undefined))
}

/** Picks the compression for a large response from the request's `Accept-Encoding`, and sets `Vary` for caches. */
export function encodingOf(reply: FastifyReply): string | undefined {
  const accepted = reply.request.headers['accept-encoding']
  void reply.header('vary', [reply.getHeader('vary') ?? [], 'accept-encoding'].flat().join(', '))
  return accepted === undefined ? undefined : (encodings.negotiate(accepted) ?? undefined)
}
