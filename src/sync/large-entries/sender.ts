import { pack } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { type SkerryError } from '../../core/errors.ts'
import { FairSemaphore } from '../../core/fair-semaphore.ts'
import type { Part, PartReceived } from '../protocol/messages.ts'
import type { Uploads } from '../protocol/peering.ts'
import { SendWindow } from '../protocol/window.ts'

/** The default size, in characters, from which entry data is sent in parts. */
export const DEFAULT_PARTS_FROM = 128 * 1024

/** The chunk size for large values is the size threshold for chunking, divided by this number. */
const PARTS_IN_SMALLEST = 8

const MAX_WINDOW_BYTES = 1024 * 1024

/** Minimum of parts in flight, so that a link with high latency does not idle. */
const MIN_PARTS_IN_FLIGHT = 2

interface Transfer {
  readonly id: string
  readonly bytes: Uint8Array
  sent: number
  acknowledged: number
  /** Counts the pending acknowledgements of earlier uploads. Ignore them: an equal value has the same id. */
  outdated: number
  /** Records one part's end offset and send time, to measure the round trip. */
  timedPart?: { readonly upTo: number; readonly atMs: number } | undefined
  readonly done: () => void
  readonly failed: (error: SkerryError) => void
}

interface Uploaded {
  readonly id: string
  readonly bytes: number
}

/**
 * Uploads large entry values to a peer in chunks, before the message that refers to those values. Interrupted uploads
 * resume where they stopped. A flow-control window leaves bandwidth for other messages.
 */
export class PartSender implements Uploads {
  /** The size threshold, in characters, from which an entry's value is uploaded in chunks. */
  readonly partsFrom: number
  /** Counts the unacknowledged parts. The peer acknowledges each part once, in order. */
  unanswered = 0
  readonly #partBytes: number
  readonly #env: Env
  readonly #send: (part: Part) => void
  readonly #window: SendWindow
  #transfer: Transfer | undefined
  readonly #oneAtATime = new FairSemaphore({ total: 1, each: 1 })
  /** The large values already uploaded to the peer. The next frame may refer to them by id. */
  #uploaded = new Map<string, Uploaded>()
  #referredBytes = 0
  #closed: SkerryError | undefined

  constructor(env: Env, partsFrom: number, send: (part: Part) => void) {
    this.#env = env
    this.partsFrom = partsFrom
    this.#partBytes = Math.ceil(partsFrom / PARTS_IN_SMALLEST)
    this.#send = send
    this.#window = new SendWindow(MIN_PARTS_IN_FLIGHT * this.#partBytes, MAX_WINDOW_BYTES)
  }

  isLarge({ data }: Entry): boolean {
    return data !== null && data.length >= this.partsFrom
  }

  /**
   * Uploads the entries' large values to the peer in chunks. The caller must then send the entries themselves. Other
   * uploads wait until it has done so.
   * @returns a promise of a function to call once the entries are sent; undefined if no value is large
   */
  upload(entries: readonly Entry[]): Promise<() => void> | undefined {
    const texts = new Set<string>()
    for (const entry of entries) if (this.isLarge(entry)) texts.add(entry.data!)
    return texts.size === 0 ? undefined : this.#uploadAll(texts)
  }

  async #uploadAll(texts: Iterable<string>): Promise<() => void> {
    const leave = await this.#oneAtATime.take('', 1)
    const release = (): void => {
      this.#uploaded.clear()
      leave()
    }
    try {
      const uploaded = new Map<string, Uploaded>()
      for (const text of texts) uploaded.set(text, await this.#uploadText(text))
      this.#uploaded = uploaded
      return release
    } catch (error) {
      release()
      throw error
    }
  }

  /** Returns the id under which `data` was uploaded, for a frame to send in its place. Undefined if not uploaded. */
  refer(data: string): string | undefined {
    // Skip the lookup, which hashes the whole text.
    if (this.#uploaded.size === 0) return undefined
    const uploaded = this.#uploaded.get(data)
    this.#referredBytes += uploaded?.bytes ?? 0
    return uploaded?.id
  }

  /** Returns the total size of the separately uploaded values that frames have referred to since the last call. */
  takeReferred(): number {
    const bytes = this.#referredBytes
    this.#referredBytes = 0
    return bytes
  }

  received({ id, upTo }: PartReceived): void {
    const transfer = this.#transfer
    this.unanswered--
    if (transfer === undefined || transfer.outdated-- > 0) return
    if (transfer.id !== id || upTo > transfer.bytes.length) return
    if (transfer.timedPart !== undefined && upTo >= transfer.timedPart.upTo) {
      this.#window.adapt(this.#env.monotonicMs() - transfer.timedPart.atMs)
      transfer.timedPart = undefined
    }
    // The peer may have more from another link, or less if it dropped an abandoned transfer.
    if (upTo < transfer.acknowledged) transfer.sent = upTo
    transfer.acknowledged = upTo
    transfer.sent = Math.max(transfer.sent, upTo)
    this.#fillWindow(transfer)
  }

  close(error: SkerryError): void {
    this.#closed = error
    this.#transfer?.failed(error)
    this.#transfer = undefined
  }

  async #uploadText(text: string): Promise<Uploaded> {
    await this.#env.nextSlice?.(false)
    const id = this.#env.hash(text)
    const bytes = pack(text)
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) return reject(this.#closed)
      const done = (): void => resolve({ id, bytes: bytes.length })
      const outdated = this.unanswered
      this.#transfer = { id, bytes, sent: 0, acknowledged: 0, outdated, done, failed: reject }
      this.#fillWindow(this.#transfer)
    })
  }

  /**
   * Sends pieces of a large value until the limit on unacknowledged bytes is reached. The upload completes when the
   * last piece is sent: no acknowledgement is needed, since messages arrive in order.
   */
  #fillWindow(transfer: Transfer): void {
    const { id, bytes } = transfer
    const total = bytes.length
    while (transfer.sent < total && transfer.sent - transfer.acknowledged < this.#window.bytes) {
      const at = transfer.sent
      const part = bytes.subarray(at, at + this.#partBytes)
      transfer.sent += part.length
      transfer.timedPart ??= { upTo: transfer.sent, atMs: this.#env.monotonicMs() }
      this.unanswered++
      this.#send({ kind: 'part', id, total, at, bytes: part })
    }
    if (transfer.sent < total) return
    this.#transfer = undefined
    transfer.done()
  }
}
