import type { StoredConflict, Merged } from '../../store/store.ts'
import type { Knows } from './outgoing.ts'

/** Reports conflicts: versions that the peer wrote without having seen this node's. */
export class Conflicts {
  readonly #onConflict: (contest: StoredConflict) => void
  /** Conflicts already reported, since frames merged together share one result. */
  readonly #reported = new WeakSet<StoredConflict>()

  constructor(onConflict: (contest: StoredConflict) => void) {
    this.#onConflict = onConflict
  }

  /**
   * @param known tests which local changes the peer had seen
   * @param paths the paths of this frame; by default all merged ones
   */
  report(merged: Merged | undefined, known: Knows, paths?: ReadonlySet<string>): void {
    for (const contest of merged?.contests ?? []) {
      const { winner, loser, seq, isCertain } = contest
      if (!isCertain && known(winner.path, seq)) continue
      if (winner.data === loser.data || this.#reported.has(contest)) continue
      if (paths !== undefined && !paths.has(winner.path)) continue
      this.#reported.add(contest)
      this.#onConflict(contest)
    }
  }
}
