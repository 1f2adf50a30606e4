import { type Packable, readTuple } from '../../core/codec.ts'
import { skerryError } from '../../core/errors.ts'
import { FILE_HASH, MAX_PIECE_BYTES, type UploadProgress } from '../../core/file.ts'
import { assertKey, pathFault } from '../../core/path.ts'
import {
  bytes,
  count,
  flag,
  nullable,
  optional,
  record,
  text,
  texts,
} from '../../sync/protocol/fields.ts'
import type { FileMessage } from '../../sync/protocol/messages.ts'
import type { Piece } from './uploads.ts'

const MAX_READS = 1000

/** A request to a peer. Each side of a link has at most one without an answer. */
export interface Request extends Piece {
  /**
   * `piece` brings bytes, and `claim` passes a claim on. `want` asks the peer to get a file and send it; `inquire` only
   * to send it if it has it now.
   */
  readonly does: string
  readonly path: string
  /** For `claim`: the paths and globs that the claim's writer may read. */
  readonly reads: readonly string[]
}

/** The answer to a request. For `want` and `inquire`, `complete` says that the peer has the file. */
export interface Answer extends UploadProgress {
  /** The code of the error, if the peer refuses. */
  readonly refusal?: string | undefined
  /** For `want`: set if the peer lacks the file, but has a claim whose writer may still send it. */
  readonly isClaimed?: boolean | undefined
}

const request = record<Request>({
  does: text,
  path: text,
  file: text,
  size: count,
  at: count,
  bytes,
  reads: texts,
})
const answer = record<Answer>({
  received: count,
  complete: flag,
  refusal: nullable(text),
  isClaimed: optional(flag),
})

export type Asked = Pick<Request, 'does' | 'path' | 'file'> & Partial<Request>

export function requestMessage(asked: Asked): FileMessage {
  const whole = { size: 0, at: 0, bytes: new Uint8Array(), reads: [], ...asked }
  return { kind: 'files', body: request.write(whole) }
}

export function answerMessage(given: Answer): FileMessage {
  return { kind: 'files', body: answer.write(given) }
}

/** @throws SKERRY_CODEC_INVALID, SKERRY_LINK_PROTOCOL, SKERRY_PATH_INVALID */
export function readBody(body: Packable): Request | Answer {
  if (typeof readTuple(body, 'files')[0] !== 'string') return answer.read(body, 'answer')
  const read = request.read(body, 'request')
  const isBounded = read.bytes.length <= MAX_PIECE_BYTES && read.reads.length <= MAX_READS
  if (!isBounded || !FILE_HASH.test(read.file) || pathFault(read.path) !== undefined)
    throw skerryError('LINK_PROTOCOL', 'its request for a file is not valid')
  read.reads.forEach(assertKey)
  return read
}
