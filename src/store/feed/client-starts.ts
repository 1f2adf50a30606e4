import { pack, readText, readTuple, unpack } from '../../core/codec.ts'
import type { OutboxPlace } from '../../core/protocol/delivery-parser.ts'
import type { Group } from '../commit/group.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import { includes, joined, readSpans, type Span } from './spans.ts'

/**
 * The most earlier starts that are kept of an outbox: more than one delivery can have. A write of a dropped start counts
 * as new, as at a second node, and its entry then tells whether it is a repeat.
 */
const MAX_EARLIER_STARTS = 128

/** Stands for all writes that name no start, as those of clients up to 0.7.0. It is never dropped. */
const UNNAMED = ''

type Start = readonly [id: string, spans: Span[]]

/**
 * The timestamp ranges that one outbox has completed in each start of its app. They tell apart the copies of a storage,
 * as on a phone and its successor. Copies share their outbox id, so the outbox's ranges cover one copy's writes as soon
 * as the other delivers a later one. But only the writes from before the copy share a start.
 *
 * The start that delivered last has a record of its own, so that an ordinary delivery reads and writes only that.
 */
export class ClientStarts {
  readonly #outbox: string
  readonly #settled: Span[]
  readonly #read: (key: string) => Uint8Array | undefined
  /** Undefined until a write names its start. */
  #last: Start | undefined
  /** Read on demand, and ordered by their last delivery. */
  #earlier: Map<string, Span[]> | undefined

  /** @param settled the outbox's ranges before this delivery */
  constructor(outbox: string, settled: Span[], read: (key: string) => Uint8Array | undefined) {
    this.#outbox = outbox
    this.#settled = settled
    this.#read = read
    const bytes = read(lastStartKey(outbox))
    this.#last = bytes && readStart(unpack(bytes))
  }

  /** True if it is certain that this node has completed no write of that start under any of these timestamps. */
  lacks(start: string | undefined, timestamps: readonly bigint[]): boolean {
    if (start === undefined || this.#last === undefined) return false
    const spans = [...this.#spansOf(start), ...this.#spansOf(UNNAMED)]
    if (timestamps.some((timestamp) => includes(spans, timestamp))) return false
    // A server of 0.7.0 on the same store records no starts, and may have taken the newest writes.
    const newest = this.#settled.at(-1)?.[1] ?? 0n
    return [this.#last[1], ...this.#earlierStarts().values()].some((each) => includes(each, newest))
  }

  /** Saves the ranges of this outbox's writes among `places` with the commit. */
  save(group: Group, places: readonly OutboxPlace[]): void {
    const completed = places.filter(({ outbox }) => outbox === this.#outbox)
    if (completed.length === 0) return
    if (this.#last === undefined && completed.every(({ start }) => start === undefined)) return
    let hasSwitched = false
    for (const { start = UNNAMED, span } of completed) {
      const [lastId, lastSpans] = (this.#last ??= [UNNAMED, this.#settled])
      const spans = joined(this.#spansOf(start), span)
      if (lastId !== start && lastSpans.length > 0) {
        this.#earlierStarts().set(lastId, lastSpans).delete(start)
        hasSwitched = true
      }
      this.#last = [start, spans]
    }
    group.keep({ key: lastStartKey(this.#outbox), value: pack(this.#last!) })
    if (!hasSwitched) return
    const kept = [...this.#earlierStarts()].filter(
      ([id], at, { length }) => id === UNNAMED || at >= length - MAX_EARLIER_STARTS,
    )
    group.keep({ key: earlierStartsKey(this.#outbox), value: pack(kept) })
  }

  #spansOf(id: string): Span[] {
    return this.#last?.[0] === id ? this.#last[1] : (this.#earlierStarts().get(id) ?? [])
  }

  #earlierStarts(): Map<string, Span[]> {
    if (this.#earlier === undefined) {
      const bytes = this.#read(earlierStartsKey(this.#outbox))
      this.#earlier = new Map(bytes && readTuple(unpack(bytes), 'starts').map(readStart))
    }
    return this.#earlier
  }
}

function readStart(start: unknown): Start {
  const [id, spans] = readTuple(start, 'start')
  return [readText(id, 'id'), readSpans(spans)]
}

function lastStartKey(outbox: string): string {
  return metadataKey(RECORD.lastClientStart + outbox)
}

function earlierStartsKey(outbox: string): string {
  return metadataKey(RECORD.earlierClientStarts + outbox)
}
