import { pack } from '../../core/codec.ts'
import type { Entry, Hash } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { type SkerryError } from '../../core/errors.ts'
import type { Part, PartReceived } from '../protocol/messages.ts'
import { SendWindow } from '../protocol/window.ts'
import { largeTexts, partBytes } from './text.ts'

/** Bytes of parts that may be on their way, however fast the line is. */
const MAX_WINDOW_BYTES = 1024 * 1024

/** Fewer parts than this on their way would leave a line idle that takes its time to answer. */
const LEAST_PARTS = 2

/** A text on its way. */
interface Passage {
  readonly id: string
  readonly bytes: Uint8Array
  sent: number
  /** Up to where the peer has it. */
  there: number
  readonly done: () => void
  readonly failed: (error: SkerryError) => void
}

/** A text that the peer has, and the bytes that it took. */
interface Brought {
  readonly id: string
  readonly bytes: number
}

const NONE: ReadonlyMap<string, Brought> = new Map()

/**
 * Sends large data ahead of the frame that needs it, in parts: the peer says how much it has, from whichever link, and
 * the rest follows. No more is under way than the line carries in a moment, so that other frames get through between.
 */
export class PartSender {
  readonly #env: Env
  readonly #from: number
  readonly #send: (part: Part) => void
  readonly #window: SendWindow
  /** When an answer about a certain part was last waited for. */
  #timed: { readonly upTo: number; readonly atMs: number } | undefined
  #passage: Passage | undefined
  #queue: Promise<unknown> = Promise.resolve()
  /** Data that the next frame may refer to. */
  #brought = NONE
  #referred = 0
  #closed: SkerryError | undefined

  /** @param from from so many characters on data travels in parts */
  constructor(env: Env, from: number, send: (part: Part) => void) {
    this.#env = env
    this.#from = from
    this.#send = send
    this.#window = new SendWindow(LEAST_PARTS * partBytes(from), MAX_WINDOW_BYTES)
  }

  /**
   * Brings the large data of the entries to the peer. What is sent then refers to it, until the returned function is
   * called; others wait so long. Undefined if there is no such data.
   */
  bring(entries: readonly Entry[]): Promise<() => void> | undefined {
    const texts = largeTexts(entries, this.#from)
    if (texts.length === 0) return undefined
    const before = this.#queue
    let release = (): void => undefined
    this.#queue = new Promise<void>((resolve) => {
      release = () => {
        this.#brought = NONE
        resolve()
      }
    })
    return before.then(() => this.#bringAll(texts, release))
  }

  async #bringAll(texts: readonly string[], release: () => void): Promise<() => void> {
    try {
      const brought = new Map<string, Brought>()
      for (const text of texts) brought.set(text, await this.#carry(text, this.#env.hash))
      this.#brought = brought
      return release
    } catch (error) {
      release()
      throw error
    }
  }

  /** Reference in a frame to data that the peer has already. */
  refer(data: string): string | undefined {
    // Looking a text up reads all of it.
    if (this.#brought === NONE) return undefined
    const brought = this.#brought.get(data)
    this.#referred += brought?.bytes ?? 0
    return brought?.id
  }

  /** The bytes of what was referred to since this was asked last. */
  takeReferred(): number {
    const bytes = this.#referred
    this.#referred = 0
    return bytes
  }

  /** The peer says how much of a text it has. */
  received({ id, upTo }: PartReceived): void {
    const passage = this.#passage
    if (passage?.id !== id || upTo > passage.bytes.length) return
    this.#adapt(upTo)
    // It had more, by another link; or less than it said, as it let go of what nobody sent on.
    if (upTo < passage.there) passage.sent = upTo
    passage.there = upTo
    passage.sent = Math.max(passage.sent, upTo)
    this.#fill(passage)
  }

  /** Nothing goes out any more. */
  close(error: SkerryError): void {
    this.#closed = error
    this.#passage?.failed(error)
    this.#passage = undefined
  }

  #carry(text: string, hash: Hash): Promise<Brought> {
    const bytes = pack(text)
    const id = hash(text)
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) return reject(this.#closed)
      const done = (): void => resolve({ id, bytes: bytes.length })
      const passage = { id, bytes, sent: 0, there: 0, done, failed: reject }
      this.#passage = passage
      this.#timed = undefined
      this.#fill(passage)
    })
  }

  /** Sends as much as the window has room for. Frames keep their order, so what is sent need not be waited for. */
  #fill(passage: Passage): void {
    const { id, bytes } = passage
    const total = bytes.length
    while (passage.sent < total && passage.sent - passage.there < this.#window.bytes) {
      const at = passage.sent
      const part = bytes.subarray(at, at + partBytes(this.#from))
      passage.sent += part.length
      this.#timed ??= { upTo: passage.sent, atMs: this.#env.monotonicMs() }
      this.#send({ kind: 'part', id, total, at, bytes: part })
    }
    if (passage.sent < total) return
    this.#passage = undefined
    passage.done()
  }

  #adapt(upTo: number): void {
    if (this.#timed === undefined || upTo < this.#timed.upTo) return
    const tookMs = this.#env.monotonicMs() - this.#timed.atMs
    this.#timed = undefined
    this.#window.adapt(tookMs)
  }
}
