import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import type { Message } from '../protocol/messages.ts'

/** Larger frames go as they are, since compressing them would hold up the node. */
export const MAX_DEFLATED_BYTES = 4 * 1024 * 1024

/** Shorter frames gain less than their wrapping costs. */
const MIN_DEFLATED_BYTES = 48

/** The end of earlier frames that a frame may refer to. This is part of the protocol. */
const DICTIONARY_BYTES = 4096

/** Messages with text. The others are short, or consist of hashes. */
const COMPRESSIBLE = new Set<Message['kind']>([
  'changes',
  'entries',
  'push',
  'part',
  'reports',
  'receipts',
])

/** The port to raw DEFLATE (RFC 1951) with a preset dictionary. */
export interface Zlib {
  deflate(bytes: Uint8Array, dictionary: Uint8Array): Uint8Array
  /** Throws if the bytes are damaged, or stand for more than `maxBytes`. */
  inflate(bytes: Uint8Array, dictionary: Uint8Array, maxBytes: number): Uint8Array
}

export function isWorthDeflating({ kind }: Message, { length }: Uint8Array): boolean {
  return COMPRESSIBLE.has(kind) && length >= MIN_DEFLATED_BYTES && length <= MAX_DEFLATED_BYTES
}

/**
 * Compresses the frames of one link. The frames before are the dictionary, so a single sale shrinks as in one long
 * stream, while an idle link holds 8 KiB instead of the 300 KiB of two zlib streams.
 */
export class Compression {
  readonly #zlib: Zlib
  #sent: Uint8Array = new Uint8Array()
  #received: Uint8Array = new Uint8Array()

  constructor(zlib: Zlib) {
    this.#zlib = zlib
  }

  deflate(frame: Uint8Array): Uint8Array {
    const deflated = this.#zlib.deflate(frame, this.#sent)
    this.#sent = nextDictionary(this.#sent, frame)
    return deflated
  }

  /** @throws SKERRY_CODEC_INVALID */
  inflate(deflated: Uint8Array): Uint8Array {
    try {
      const frame = this.#zlib.inflate(deflated, this.#received, MAX_DEFLATED_BYTES)
      this.#received = nextDictionary(this.#received, frame)
      return frame
    } catch (error) {
      throw skerryErrorFrom(error, 'CODEC_INVALID', `a compressed frame: ${messageOf(error)}`)
    }
  }
}

function nextDictionary(before: Uint8Array, frame: Uint8Array): Uint8Array {
  const added = frame.subarray(-DICTIONARY_BYTES)
  const kept = before.subarray(Math.max(0, before.length + added.length - DICTIONARY_BYTES))
  const dictionary = new Uint8Array(kept.length + added.length)
  dictionary.set(kept)
  dictionary.set(added, kept.length)
  return dictionary
}
