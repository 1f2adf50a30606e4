import { pack } from '../../core/codec.ts'
import { untilDone } from '../../core/once.ts'
import { covers, intersect } from '../../core/path.ts'
import type { Note, Store } from '../../store/store.ts'
import { cutoff, list } from '../protocol/fields.ts'
import { type Cutoff, supports } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'
import { readDecodedNote } from '../protocol/records.ts'

const NOTE = 'evicted up to'
const CUTOFFS = list(cutoff)

/**
 * Remembers how far this node has evicted under each glob, and tells its leader. This node can't tell an evicted path
 * from an unused one, so the leader must protect those entries from writes that take them for missing.
 */
export class EvictedRanges {
  readonly #store: Store
  readonly #stamps = new Map<string, bigint>()

  constructor(store: Store) {
    this.#store = store
  }

  readonly load = untilDone(async () => {
    this.raise((await readDecodedNote(this.#store, NOTE, CUTOFFS)) ?? [])
  })

  /** Extends the ranges in memory. Returns the note to save before the entries are gone, or in the same commit. */
  raise(cutoffs: readonly Cutoff[]): Note {
    for (const { glob, stamp } of cutoffs)
      if (stamp > (this.#stamps.get(glob) ?? 0n)) this.#stamps.set(glob, stamp)
    return { name: NOTE, value: pack(CUTOFFS.write(this.cutoffs)) }
  }

  /** Sends the ranges that the link does not bring back. `link.cutoffs` has those that its repairs leave out. */
  announce(link: Peering & { readonly cutoffs: readonly Cutoff[] | undefined }): void {
    const { sent, taken } = link.sharing
    const cutoffs = this.cutoffs.filter(
      ({ glob }) =>
        sent.some((key) => intersect(key, glob) !== undefined) &&
        (link.cutoffs !== undefined || !taken.some((key) => covers(key, glob))),
    )
    if (cutoffs.length > 0 && supports(link.peer, 'evict'))
      link.send({ kind: 'evicted-up-to', cutoffs })
  }

  get cutoffs(): Cutoff[] {
    return Array.from(this.#stamps, ([glob, stamp]) => ({ glob, stamp }))
  }
}
