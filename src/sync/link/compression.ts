import { concatBytes } from '@noble/hashes/utils.js'
import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import type { Message } from '../protocol/messages.ts'

/** Larger frames are sent uncompressed, since compressing them would block the event loop. */
export const MAX_DEFLATED_BYTES = 4 * 1024 * 1024

/** Size below which a frame is sent uncompressed, since the header of a compressed frame would outweigh the saving. */
const MIN_DEFLATED_BYTES = 48

/** Size of the dictionary, the last bytes of the earlier frames. Both sides of a link must use the same size. */
const DICTIONARY_BYTES = 4096

/** The kinds of messages worth compressing, since they contain text. The others are short or consist of hashes. */
const COMPRESSIBLE = new Set<Message['kind']>([
  'changes',
  'entries',
  'push',
  'part',
  'reports',
  'receipts',
  'people',
])

/** Raw DEFLATE (RFC 1951) with a preset dictionary, as supplied by the platform. */
export interface Zlib {
  deflate(bytes: Uint8Array, dictionary: Uint8Array): Uint8Array
  /** Throws if the bytes are damaged, or inflate to more than `maxBytes`. */
  inflate(bytes: Uint8Array, dictionary: Uint8Array, maxBytes: number): Uint8Array
}

export function isWorthDeflating({ kind }: Message, { length }: Uint8Array): boolean {
  return COMPRESSIBLE.has(kind) && length >= MIN_DEFLATED_BYTES && length <= MAX_DEFLATED_BYTES
}

/**
 * Compresses the frames of one link. Earlier frames serve as the dictionary, so a small change shrinks as it would in
 * one long stream. An idle link holds 8 KiB instead of the 300 KiB of two zlib streams.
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

  /**
   * Decompresses a frame received from the peer.
   * @throws SKERRY_CODEC_INVALID
   */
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
  return concatBytes(kept, added)
}
