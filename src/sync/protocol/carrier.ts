import { pack } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { isNarrow } from '../../core/path.ts'
import { type Hello, supports } from './messages.ts'

export interface OversizedEntry {
  readonly path: string
  readonly bytes: number
}

export const MAX_FRAME_BYTES = 16 * 1024 * 1024

/** The largest entry data that fits into one frame, with room left for the frame's other contents. */
const MAX_INLINE_BYTES = MAX_FRAME_BYTES - 1024 * 1024

/** The maximum UTF-8 size of one UTF-16 code unit. */
const CHARACTER_BYTES = 3

/** Limit on the paths that the status lists as too large or invalid for the peer. */
const MAX_NAMED = 10
const MAX_COUNTED = 10_000

export interface CarrierLink {
  /** The size, in characters, from which an entry's data is sent in chunks, if the peer supports chunks. */
  readonly partsFrom: number
  /** Sends the entries' large values to the peer in parts, ahead of the frame that carries the entries. */
  upload(entries: readonly Entry[]): Promise<() => void> | undefined
}

/** Decides which entries a peer's software version can receive, and whether to send their data in chunks. */
export class EntryCarrier {
  readonly #link: CarrierLink
  readonly #takesParts: boolean
  readonly #takesAnyPath: boolean
  /** The sizes of unsent entries, by path. They exceed one frame, and the peer is too old to receive chunks. */
  readonly #oversized = new Map<string, number>()
  readonly #unsupported = new Set<string>()

  constructor(link: CarrierLink, peer: Pick<Hello, 'parts' | 'features'>) {
    this.#link = link
    this.#takesParts = peer.parts === true
    this.#takesAnyPath = supports(peer, 'paths')
  }

  /** The entries that are not sent because they are too large for the peer's software version. */
  get oversized(): { readonly count: number; readonly named: readonly OversizedEntry[] } {
    const named = [...this.#oversized].slice(0, MAX_NAMED).map(([path, bytes]) => ({ path, bytes }))
    return { count: this.#oversized.size, named }
  }

  /** The paths not sent to the peer because its older release rejects their characters: a count and examples. */
  get unsupportedPaths(): { readonly count: number; readonly named: readonly string[] } {
    return { count: this.#unsupported.size, named: [...this.#unsupported].slice(0, MAX_NAMED) }
  }

  /** True if the peer's software version supports the path. An unsupported path never counts as replicated to it. */
  takes(path: string): boolean {
    return this.#takesAnyPath || isNarrow(path)
  }

  /** True if the peer supports the entry's path and size. If not, records the path for the connection's status. */
  fits({ path, data }: Entry): boolean {
    if (!this.takes(path)) {
      if (this.#unsupported.size < MAX_COUNTED) this.#unsupported.add(path)
      return false
    }
    if (this.#takesParts) return true
    const bytes = data === null ? 0 : data.length * CHARACTER_BYTES
    const exact = bytes <= MAX_INLINE_BYTES ? bytes : pack(data).length
    if (exact <= MAX_INLINE_BYTES) {
      this.#oversized.delete(path)
      return true
    }
    if (this.#oversized.size < MAX_COUNTED) this.#oversized.set(path, exact)
    return false
  }

  isLarge({ data }: Entry): boolean {
    return this.#takesParts && data !== null && data.length >= this.#link.partsFrom
  }

  /**
   * Sends the entries' large values to the peer, ahead of the message with the entries themselves.
   * @returns undefined if no upload is needed; otherwise a promise of a function to call after sending that message
   */
  upload(entries: readonly Entry[]): Promise<() => void> | undefined {
    return this.#takesParts ? this.#link.upload(entries) : undefined
  }
}
