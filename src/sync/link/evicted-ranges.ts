import { pack } from '../../core/codec.ts'
import { covers, intersect } from '../../core/path.ts'
import { RECORD } from '../../store/records.ts'
import type { Note, Store } from '../../store/store.ts'
import { cutoff, list } from '../protocol/fields.ts'
import { type Cutoff, supports } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'
import type { Metadata } from '../protocol/records.ts'

const CUTOFFS = list(cutoff)

interface RangesLink extends Peering {
  /** The ranges that the link's repairs leave out. */
  readonly cutoffs: readonly Cutoff[] | undefined
  ask(seq: number): void
  isInStepAt(seq: number): boolean
}

/**
 * Remembers how far this node has evicted under each glob, and tells its leader. This node can't tell an evicted path
 * from an unused one, so the leader must protect those entries from writes that take them for missing.
 */
export class EvictedRanges {
  readonly #store: Store
  readonly #stamps = new Map<string, bigint>()
  readonly #isLeader: (nodeId: string) => boolean
  /** The ranges whose entries a link has brought back, with this node's sequence number at that moment. */
  readonly #returned = new WeakMap<RangesLink, { globs: readonly string[]; seq: number }>()

  constructor(store: Store, metadata: Metadata, isLeader: (nodeId: string) => boolean) {
    this.#isLeader = isLeader
    this.#store = store
    metadata.single(RECORD.evictedRanges, CUTOFFS, (cutoffs) => this.raise(cutoffs))
  }

  /** Extends the ranges in memory. Returns the note to save before the entries are gone, or in the same commit. */
  raise(cutoffs: readonly Cutoff[]): Note {
    for (const { glob, stamp } of cutoffs)
      if (stamp > (this.#stamps.get(glob) ?? 0n)) this.#stamps.set(glob, stamp)
    return this.#note
  }

  save(cutoffs: readonly Cutoff[]): Promise<void> {
    return this.#store.saveNotes([this.raise(cutoffs)])
  }

  /** Lists the ranges in which this node's writes go over the link to a leader. */
  sentOn({ sharing, peer }: Peering): Cutoff[] {
    if (!this.#isLeader(peer.nodeId)) return []
    return this.cutoffs.filter(({ glob }) => sharing.sent.some((key) => intersect(key, glob)))
  }

  announce(link: Peering): void {
    if (this.sentOn(link).length > 0) this.#send(link)
  }

  /** Lists the keys whose repair brings evicted entries back, since they are no longer only pushed. */
  returningKeys(link: RangesLink): string[] {
    if (link.cutoffs !== undefined || !this.#isLeader(link.peer.nodeId)) return []
    return link.sharing.taken.filter((key) => this.#globsUnder(key).length > 0)
  }

  repaired(link: RangesLink, key: string): void {
    if (!this.returningKeys(link).includes(key)) return
    const globs = [...(this.#returned.get(link)?.globs ?? []), ...this.#globsUnder(key)]
    this.#returned.set(link, { globs, seq: this.#store.seq })
  }

  /** Ends the ranges whose entries are back, once the leader has checked all writes that were made without them. */
  advanced(link: RangesLink): void {
    const returned = this.#returned.get(link)
    if (returned === undefined) return
    if (!link.isInStepAt(returned.seq)) return link.ask(returned.seq)
    this.#returned.delete(link)
    for (const glob of returned.globs) this.#stamps.delete(glob)
    this.#store.saveNotes([this.#note]).catch(link.fail)
    this.#send(link)
  }

  #globsUnder(key: string): string[] {
    return [...this.#stamps.keys()].filter((glob) => covers(key, glob))
  }

  #send(link: Peering): void {
    if (supports(link.peer, 'evict'))
      link.send({ kind: 'evicted-up-to', cutoffs: this.sentOn(link) })
  }

  get #note(): Note {
    return { name: RECORD.evictedRanges, value: pack(CUTOFFS.write(this.cutoffs)) }
  }

  get cutoffs(): Cutoff[] {
    return Array.from(this.#stamps, ([glob, stamp]) => ({ glob, stamp }))
  }
}
