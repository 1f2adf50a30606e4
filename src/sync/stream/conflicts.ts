import type { StoredConflict, Merged } from '../../store/store.ts'
import type { Knows } from './outgoing.ts'

/** Tells of versions that met without the peer's knowing of this node's. */
export class Conflicts {
  readonly #tell: (contest: StoredConflict) => void
  /** Frames that were merged together share theirs. */
  readonly #told = new WeakSet<StoredConflict>()

  constructor(tell: (contest: StoredConflict) => void) {
    this.#tell = tell
  }

  /**
   * @param known which changes of this node the peer knew
   * @param paths those that the peer sent; left out: all that were merged
   */
  report(merged: Merged | undefined, known: Knows, paths?: ReadonlySet<string>): void {
    for (const contest of merged?.contests ?? []) {
      const { winner, loser, seq, isCertain } = contest
      if (!isCertain && known(winner.path, seq)) continue
      if (winner.data === loser.data || this.#told.has(contest)) continue
      if (paths !== undefined && !paths.has(winner.path)) continue
      this.#told.add(contest)
      this.#tell(contest)
    }
  }
}
