import { readText, unpack } from '../../core/codec.ts'
import type { Hash } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import type { Part } from '../protocol/messages.ts'

/** Limit on the encoded size of a value that is sent in parts. */
const MAX_TEXT_BYTES = 1024 * 1024 * 1024

/** Limit on the bytes cached for resuming interrupted transfers. The most recent transfer is exempt. */
const MAX_ABANDONED_BYTES = 64 * 1024 * 1024

/** A receiver of large values that arrive in parts. */
export interface PartListener {
  /** Called when a large value is complete, whichever link brought its last part. */
  whole(id: string, text: string, bytes: number): void
}

interface PartialText {
  readonly total: number
  readonly pieces: Uint8Array[]
  bytes: number
  readonly listeners: Set<PartListener>
}

/**
 * Buffers the chunks of large values for all connections of a node. Chunks outlive their connection, so a transfer
 * resumes where it broke off. Values are identified by their hash, so any peer can continue a transfer.
 */
export class Partials {
  readonly #hash: Hash
  /** Partly received values, by hash. Among interrupted transfers, the one interrupted first is evicted first. */
  readonly #texts = new Map<string, PartialText>()

  constructor(hash: Hash) {
    this.#hash = hash
  }

  /**
   * Adds a chunk of a large value. Returns how many bytes of the value have arrived so far.
   * @throws SKERRY_LINK_PROTOCOL, SKERRY_CODEC_INVALID for a wrong size or hash
   */
  take({ id, total, at, bytes }: Part, listener: PartListener): number {
    if (total > MAX_TEXT_BYTES) throw skerryError('LINK_PROTOCOL', 'a text is too large')
    const fresh: PartialText = { total, pieces: [], bytes: 0, listeners: new Set() }
    const text = this.#texts.get(id) ?? fresh
    if (text.total !== total) throw skerryError('LINK_PROTOCOL', 'a text has changed its size')
    this.#texts.set(id, text)
    text.listeners.add(listener)
    const end = at + bytes.length
    if (at <= text.bytes && end > text.bytes && end <= total) {
      // Copy, so that the socket's larger buffer can be freed.
      text.pieces.push(new Uint8Array(bytes.subarray(text.bytes - at)))
      text.bytes = end
    }
    if (text.bytes === total) this.#finish(id, text)
    return text.bytes
  }

  leave(listener: PartListener): void {
    for (const [id, text] of [...this.#texts]) {
      if (!text.listeners.delete(listener) || text.listeners.size > 0) continue
      this.#texts.delete(id)
      this.#texts.set(id, text)
    }
    this.#trim()
  }

  #finish(id: string, { total, pieces, listeners }: PartialText): void {
    this.#texts.delete(id)
    const bytes = joined(pieces, total)
    const text = readText(unpack(bytes), 'text')
    if (this.#hash(text) !== id) throw skerryError('CODEC_INVALID', 'a text came damaged')
    for (const listener of listeners) listener.whole(id, text, total)
  }

  #trim(): void {
    const abandoned = [...this.#texts].filter(([, { listeners }]) => listeners.size === 0)
    abandoned.pop()
    let bytes = abandoned.reduce((sum, [, text]) => sum + text.bytes, 0)
    for (const [id, text] of abandoned) {
      if (bytes <= MAX_ABANDONED_BYTES) return
      this.#texts.delete(id)
      bytes -= text.bytes
    }
  }
}

function joined(pieces: readonly Uint8Array[], total: number): Uint8Array {
  const bytes = new Uint8Array(total)
  let at = 0
  for (const piece of pieces) {
    bytes.set(piece, at)
    at += piece.length
  }
  return bytes
}
