import { pack, readStamp, unpack } from '../../core/codec.ts'
import type { HybridClock } from '../../core/hlc.ts'
import type { Engine } from '../engine.ts'
import type { Group } from '../commit/group.ts'
import { noteKey } from '../layout.ts'
import type { Delivered, Delivery } from '../store.ts'
import { includes, joined, type Span, unpackSpans } from './spans.ts'

/**
 * Applies each client-timestamped write exactly once, even if its entry was deleted since. Two kinds of deduplication
 * record are committed with the writes:
 *
 * - The mark is a client id's highest timestamp. Clients send in order, so older writes are not applied.
 * - Spans are the timestamp ranges of an outbox's finished writes. Refused writes leave gaps.
 *
 * Refused writes are retried under a new client id. After a lost response, the mark alone can't distinguish them from
 * applied writes.
 */
export class Deliveries {
  readonly #engine: Pick<Engine, 'get'>
  readonly #clock: HybridClock

  constructor(engine: Pick<Engine, 'get'>, clock: HybridClock) {
    this.#engine = engine
    this.#clock = clock
  }

  /** Stages a client's writes, and returns the outcome of each. Writes of one call may share a timestamp. */
  run(group: Group, origin: string, deliveries: readonly Delivery[]): Delivered[] {
    const noted = this.#note(group, markKey(origin))
    const before = noted === undefined ? 0n : readStamp(unpack(noted), 'mark')
    const settled = this.#spans(group, origin, deliveries)
    // Read once, so that time can't pass between the parts of a batch.
    const horizon = this.#clock.horizon()
    const changed = new Map<string, Span[]>()
    let mark = before
    const delivered = deliveries.map((delivery): Delivered => {
      const { path, place } = delivery
      const stamp = place?.span[1] ?? delivery.stamp
      const spans = place && settled.get(place.outbox)
      if (spans !== undefined && includes(spans, stamp)) return { path, outcome: 'known' }
      if (stamp > horizon) return { path, outcome: 'ahead' }
      if (stamp <= before) return { path, outcome: spans === undefined ? 'known' : 'passed' }
      const outcome = group.deliver(delivery, origin)
      if (outcome === 'left') return { path, outcome }
      if (stamp > mark) mark = stamp
      if (place !== undefined) {
        changed.set(place.outbox, joined(changed.get(place.outbox) ?? spans ?? [], place.span))
      }
      return { path, outcome }
    })
    if (mark > before) group.keep({ key: markKey(origin), value: pack(mark) })
    for (const [outbox, spans] of changed) group.keep({ key: spansKey(outbox), value: pack(spans) })
    return delivered
  }

  /**
   * Loads the timestamp ranges of finished writes, by outbox. Data from older releases has none; the client's highest
   * timestamp is used instead.
   */
  #spans(group: Group, origin: string, deliveries: readonly Delivery[]): Map<string, Span[]> {
    const found = new Map<string, Span[]>()
    for (const outbox of outboxesOf(deliveries)) {
      const bytes = this.#note(group, spansKey(outbox))
      if (bytes !== undefined) found.set(outbox, unpackSpans(bytes))
      else if (outbox !== origin) found.set(outbox, [])
    }
    return found
  }

  #note(group: Group, key: string): Uint8Array | undefined {
    return group.metadata.get(key)?.value ?? this.#engine.get(key)
  }
}

/** The storage keys of the deduplication records that {@link Deliveries.run} reads. */
export function deliveryKeys(origin: string, deliveries: readonly Delivery[]): string[] {
  return [markKey(origin), ...outboxesOf(deliveries).map(spansKey)]
}

function outboxesOf(deliveries: readonly Delivery[]): string[] {
  return [...new Set(deliveries.flatMap(({ place }) => place?.outbox ?? []))]
}

function markKey(origin: string): string {
  return noteKey(`delivered ${origin}`)
}

function spansKey(outbox: string): string {
  return noteKey(`settled ${outbox}`)
}
