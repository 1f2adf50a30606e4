import { skerryError } from '../../core/errors.ts'
import type { Part, PartReceived } from '../protocol/messages.ts'
import type { Partials, PartListener } from './partials.ts'

/** The most large values to buffer until their entries arrive. One message can carry this many entries. */
const MAX_COMPLETE_TEXTS = 1000

/**
 * Maximum bytes of large values buffered while waiting for their entries to arrive. Above this limit the oldest values
 * are dropped, but at least {@link MIN_COMPLETE_TEXTS} values are kept.
 */
const MAX_COMPLETE_BYTES = 64 * 1024 * 1024
const MIN_COMPLETE_TEXTS = 4

/** Receives large values in chunks. Keeps each value until a later message brings the entry that it belongs to. */
export class PartReceiver implements PartListener {
  readonly #partials: Partials
  readonly #completeTexts = new Map<string, { readonly text: string; readonly bytes: number }>()
  #referredBytes = 0

  constructor(partials: Partials) {
    this.#partials = partials
  }

  /**
   * Stores one part of a large value, and returns the acknowledgement with the bytes received so far.
   * @throws SKERRY_LINK_PROTOCOL, SKERRY_CODEC_INVALID
   */
  take(part: Part): PartReceived {
    const { id } = part
    const upTo = this.#completeTexts.get(id)?.bytes ?? this.#partials.take(part, this)
    return { kind: 'part-received', id, upTo }
  }

  whole(id: string, text: string, bytes: number): void {
    this.#completeTexts.set(id, { text, bytes })
    let held = 0
    for (const whole of this.#completeTexts.values()) held += whole.bytes
    for (const [oldest, whole] of this.#completeTexts) {
      const isBounded = held <= MAX_COMPLETE_BYTES || this.#completeTexts.size <= MIN_COMPLETE_TEXTS
      if (isBounded && this.#completeTexts.size <= MAX_COMPLETE_TEXTS) break
      this.#completeTexts.delete(oldest)
      held -= whole.bytes
    }
  }

  /**
   * Returns the uploaded value that a frame refers to by id.
   * @throws SKERRY_LINK_PROTOCOL if it was not received
   */
  named(id: string): string {
    const found = this.#completeTexts.get(id)
    if (found === undefined)
      throw skerryError('LINK_PROTOCOL', 'it names a text that it did not send')
    this.#referredBytes += found.bytes
    return found.text
  }

  /** Frees the large values that the last decoded message referred to. Returns their total size in bytes. */
  takeNamed(): number {
    const bytes = this.#referredBytes
    if (bytes > 0) this.#completeTexts.clear()
    this.#referredBytes = 0
    return bytes
  }

  /** Detaches from the peer connection. Partly received values are kept, so a later connection can resume them. */
  close(): void {
    this.#partials.leave(this)
    this.#completeTexts.clear()
  }
}
