import { skerryError } from '../../core/errors.ts'
import type { Part, PartReceived } from '../protocol/messages.ts'
import type { Partials, PartTaker } from './partials.ts'

/** Limit on complete texts waiting for their frame: as many as a frame has entries. */
const MAX_WHOLE = 1000

/** Byte limit for those texts. The oldest are dropped, but the last few always stay. */
const MAX_WHOLE_BYTES = 64 * 1024 * 1024
const LEAST_WHOLE = 4

/** Receives large data ahead of the frame that refers to it. */
export class PartReceiver implements PartTaker {
  readonly #partials: Partials
  readonly #whole = new Map<string, { readonly text: string; readonly bytes: number }>()
  #named = 0

  constructor(partials: Partials) {
    this.#partials = partials
  }

  /** @throws SKERRY_LINK_PROTOCOL, SKERRY_CODEC_INVALID */
  take(part: Part): PartReceived {
    const { id } = part
    const upTo = this.#whole.get(id)?.bytes ?? this.#partials.take(part, this)
    return { kind: 'part-received', id, upTo }
  }

  whole(id: string, text: string, bytes: number): void {
    this.#whole.set(id, { text, bytes })
    let held = 0
    for (const whole of this.#whole.values()) held += whole.bytes
    for (const [oldest, whole] of this.#whole) {
      const isBounded = held <= MAX_WHOLE_BYTES || this.#whole.size <= LEAST_WHOLE
      if (isBounded && this.#whole.size <= MAX_WHOLE) break
      this.#whole.delete(oldest)
      held -= whole.bytes
    }
  }

  /**
   * Returns the text that a frame refers to.
   * @throws SKERRY_LINK_PROTOCOL if it was not received
   */
  named(id: string): string {
    const found = this.#whole.get(id)
    if (found === undefined)
      throw skerryError('LINK_PROTOCOL', 'it names a text that it did not send')
    this.#named += found.bytes
    return found.text
  }

  /** Releases the texts of a decoded frame, and returns their size in bytes. */
  takeNamed(): number {
    const bytes = this.#named
    if (bytes > 0) this.#whole.clear()
    this.#named = 0
    return bytes
  }

  /** Detaches from the link; partial texts stay for the next one. */
  close(): void {
    this.#partials.leave(this)
    this.#whole.clear()
  }
}
