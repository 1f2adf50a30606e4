import type { Entry } from '../../core/entry.ts'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import {
  assertPages,
  checksumOf,
  concatenated,
  MAX_MERGED_BYTES,
  NO_PAGES,
  type Pages,
  pagesIn,
  startsOf,
  withoutPages,
} from '../../core/merge/merge.ts'
import { MAX_FRAME_BYTES } from '../protocol/frame.ts'
import type { Changes, LongerTail, Tail, TailWanted } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'

// A stream sends only the tail of a ledger: the pages that the peer probably lacks. The peer puts its own pages in
// front, if their checksum fits, and otherwise asks for a longer tail. So its store always merges the whole version.

/** The fewest bytes that are worth the risk of a round trip. */
const MIN_OMITTED_BYTES = 512

const MAX_REMEMBERED_PATHS = 256

export function omittedIn({ tails = [] }: Changes): number {
  return tails.reduce((sum, { omitted }) => sum + omitted, 0)
}

export class TailSender {
  /** The ledgers that the peer may yet ask for, by the number of their tail. */
  readonly #ledgers = new Map<number, Pages>()
  /** The numbers of the tails in each unacknowledged message. */
  readonly #inFlight: number[][] = []
  /** The offset of the last page that was sent, by path. */
  readonly #lastStarts = new Map<string, number>()
  #sent = 0

  shorten(message: Changes): Changes {
    const tails: Tail[] = []
    const entries = message.entries.map((entry, at) => {
      const pages = pagesIn(entry)
      const omitted = pages.length > 0 ? this.#omissible(entry.path, pages) : 0
      if (omitted < MIN_OMITTED_BYTES) return entry
      const id = this.#sent++
      this.#ledgers.set(id, pages)
      tails.push({
        id,
        at,
        omitted,
        checksum: checksumOf(pages, omitted),
        bytes: pages.subarray(omitted),
      })
      return withoutPages(entry)
    })
    this.#inFlight.push(tails.map(({ id }) => id))
    return tails.length === 0
      ? message
      : { ...message, entries, reached: message.reached ?? message.upTo, tails }
  }

  acknowledged(): void {
    for (const id of this.#inFlight.shift() ?? []) this.#ledgers.delete(id)
  }

  /** @throws SKERRY_LINK_PROTOCOL */
  answer({ id, ends, checksums }: TailWanted): LongerTail {
    const pages = this.#ledgers.get(id)
    if (pages === undefined) throw skerryError('LINK_PROTOCOL', 'there is no such tail')
    this.#ledgers.delete(id)
    const omitted = ends.find((end, at) => fits(pages, end, checksums[at])) ?? 0
    return { kind: 'tail', id, omitted, bytes: pages.subarray(omitted) }
  }

  #omissible(path: string, pages: Pages): number {
    const starts = startsOf(pages)
    const before = this.#lastStarts.get(path) ?? Infinity
    if (this.#lastStarts.size === MAX_REMEMBERED_PATHS) this.#lastStarts.clear()
    this.#lastStarts.set(path, starts.at(-1)!)
    return starts.findLast((start) => start <= before)!
  }
}

export class TailReceiver {
  readonly #link: Peering
  readonly #tails = new WeakMap<Entry, Tail>()
  readonly #asked = new Map<number, (answer: LongerTail | SkerryError) => void>()
  #closed: SkerryError | undefined

  constructor(link: Peering) {
    this.#link = link
  }

  /** @throws SKERRY_LINK_PROTOCOL */
  note(message: Changes): void {
    if (omittedIn(message) > MAX_FRAME_BYTES)
      throw skerryError('LINK_PROTOCOL', 'its ledgers are too large')
    for (const tail of message.tails ?? []) {
      const entry = message.entries[tail.at]
      if (entry?.members === undefined) throw skerryError('LINK_PROTOCOL', 'a tail has no entry')
      this.#tails.set(entry, tail)
    }
  }

  /**
   * Restores the omitted ledgers (addition logs) of received entries in place. Returns undefined if none is omitted.
   */
  complete(entries: readonly Entry[]): Promise<unknown> | undefined {
    const latest = new Map<string, Promise<Pages>>()
    for (const entry of entries) {
      const tail = this.#tails.get(entry)
      if (tail === undefined) continue
      const known = latest.get(entry.path) ?? this.#stored(entry.path)
      latest.set(
        entry.path,
        known.then((pages) => this.#complete(entry, tail, pages)),
      )
    }
    return latest.size === 0 ? undefined : Promise.all(latest.values())
  }

  /** @throws SKERRY_LINK_PROTOCOL */
  answered(answer: LongerTail): void {
    const resolve = this.#asked.get(answer.id)
    if (resolve === undefined) throw skerryError('LINK_PROTOCOL', 'an answer nobody asked for')
    this.#asked.delete(answer.id)
    resolve(answer)
  }

  close(reason: string): void {
    this.#closed = skerryError('LINK_CLOSED', reason)
    for (const resolve of this.#asked.values()) resolve(this.#closed)
  }

  async #stored(path: string): Promise<Pages> {
    const entry = await this.#link.store.newest(path)
    return entry === undefined ? NO_PAGES : pagesIn(entry)
  }

  async #complete(entry: Entry, tail: Tail, known: Pages): Promise<Pages> {
    const { omitted, bytes } = fits(known, tail.omitted, tail.checksum)
      ? tail
      : await this.#ask(tail, known)
    const members = concatenated([entry.members!, known.subarray(0, omitted), bytes])
    const pages = pagesIn(Object.assign(entry, { members }))
    const isWhole = pages.length === omitted + bytes.length && endsOf(known).includes(omitted)
    if (!isWhole || members.length > MAX_MERGED_BYTES)
      throw skerryError('LINK_PROTOCOL', 'a tail does not fit')
    assertPages(pages, omitted)
    return pages
  }

  async #ask({ id }: Tail, known: Pages): Promise<LongerTail> {
    if (this.#asked.has(id)) throw skerryError('LINK_PROTOCOL', 'two tails have one number')
    // Go back in doubling steps, so that at most twice the missing pages come.
    const ends = endsOf(known)
      .reverse()
      .filter((_, back) => (back & (back - 1)) === 0)
    const answer =
      this.#closed ??
      (await new Promise<LongerTail | SkerryError>((resolve) => {
        this.#asked.set(id, resolve)
        this.#link.send({
          kind: 'tail-wanted',
          id,
          ends,
          checksums: ends.map((end) => checksumOf(known, end)),
        })
      }))
    if (answer instanceof Error) throw answer
    return answer
  }
}

function endsOf(pages: Pages): number[] {
  return [...startsOf(pages), pages.length]
}

function fits(pages: Pages, end: number, checksum: number | undefined): boolean {
  return checksumOf(pages, end) === checksum && endsOf(pages).includes(end)
}
