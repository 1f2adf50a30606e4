import { entryFault } from '../../core/codec.ts'
import { type Entry, stampOf } from '../../core/entry.ts'
import type { Beaten, HashedEntry, Merged, Store, Write } from '../../store/store.ts'
import type { Sharing } from '../protocol/sharing.ts'

/**
 * Enforces the leader's versions under pull-only keys. A newer local version, such as one from before the key was
 * one-way, is overwritten; a history keeps it.
 */
export class Following {
  readonly #store: Store
  readonly #leader: string
  readonly #sharing: Sharing

  constructor(store: Store, leader: string, sharing: Sharing) {
    this.#store = store
    this.#leader = leader
    this.#sharing = sharing
  }

  /** Rewrites the leader's streamed versions that lost a merge, so that they win. */
  async takeBeaten(merged: Merged | undefined): Promise<void> {
    const isLate = ({ by }: Beaten): boolean => by.from === this.#leader
    const lost = (merged?.beaten ?? []).filter(
      (one) => !isLate(one) && this.#sharing.followsAt(one.entry.path),
    )
    await this.#write(lost.map(({ entry, by }) => replacing(by.entry, entry.data)))
  }

  /** Adopts the leader's older versions from a repair. Entries that the leader lacks stay. */
  async takeAnswer(listed: readonly HashedEntry[], entries: readonly Entry[]): Promise<void> {
    const theirs = new Map(entries.map((entry) => [entry.path, entry]))
    const older = listed.flatMap(({ entry: held }) => {
      const entry = theirs.get(held.path)
      if (entry === undefined || stampOf(entry) > stampOf(held)) return []
      // The merge refuses an invalid entry, but this write bypasses the merge.
      return entryFault(entry) === undefined ? replacing(held, entry.data) : []
    })
    await this.#write(older)
  }

  async #write(writes: readonly Write[]): Promise<void> {
    if (writes.length > 0) await this.#store.write(writes)
  }
}

/** Makes a write that replaces a version only if it is still current. */
function replacing(version: Entry, data: string | null): Write {
  const isThere = (held: Entry | undefined): boolean =>
    version.data === null
      ? held === undefined
      : held !== undefined && stampOf(held) === stampOf(version) && held.data === version.data
  return {
    path: version.path,
    decide: (held) => (isThere(held) && version.data !== data ? data : undefined),
  }
}
