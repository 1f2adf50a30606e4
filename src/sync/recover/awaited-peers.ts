import { RECORD } from '../../store/records.ts'
import type { SyncContext } from '../link/context.ts'
import type { KnownPeers } from '../peers/known.ts'
import { stamp } from '../protocol/fields.ts'
import { type DurableMap } from '../protocol/records.ts'

/** Tracks the peers that have not linked since this node was restored. Only they can show what the backup lacks. */
export class AwaitedPeers {
  readonly #known: KnownPeers
  /** The time of each peer's last link before the backup. A new link changes the time in `#known`. */
  readonly #lastLinks: DurableMap<bigint>

  constructor({ known, metadata }: SyncContext) {
    this.#known = known
    this.#lastLinks = metadata.map(RECORD.linkedBeforeRestore, stamp)
  }

  get ids(): string[] {
    return this.#known.counted.flatMap(({ nodeId, since }) =>
      this.#lastLinks.get(nodeId) === since ? nodeId : [],
    )
  }
}
