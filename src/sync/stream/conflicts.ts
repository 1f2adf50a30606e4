import type { StoredConflict, Merged } from '../../store/store.ts'
import type { HasSeen } from './outgoing.ts'

/** Reports conflicts: versions that the peer wrote without having seen this node's. */
export class Conflicts {
  readonly #onConflict: (conflict: StoredConflict) => void
  /** Conflicts already reported, since frames merged together share one result. */
  readonly #reported = new WeakSet<StoredConflict>()

  constructor(onConflict: (conflict: StoredConflict) => void) {
    this.#onConflict = onConflict
  }

  /**
   * @param known tests which local changes the peer had seen
   * @param paths the paths of this frame; by default all merged ones
   */
  report(merged: Merged | undefined, known: HasSeen, paths?: ReadonlySet<string>): void {
    for (const conflict of merged?.contests ?? []) {
      const { winner, loser, seq, isCertain } = conflict
      if (!isCertain && known(winner.path, seq)) continue
      if (winner.data === loser.data || this.#reported.has(conflict)) continue
      if (paths !== undefined && !paths.has(winner.path)) continue
      this.#reported.add(conflict)
      this.#onConflict(conflict)
    }
  }
}
