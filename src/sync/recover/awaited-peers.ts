import { untilDone } from '../../core/once.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import type { KnownPeers } from '../peers/known.ts'
import { stamp } from '../protocol/fields.ts'
import { DurableMap } from '../protocol/records.ts'

/** Tracks the peers that have not linked since this node was restored. Only they can show what the backup lacks. */
export class AwaitedPeers {
  readonly #known: KnownPeers
  /** The time of each peer's last link before the backup. A new link changes the time in `#known`. */
  readonly #lastLinks: DurableMap<bigint>

  constructor(store: Store, known: KnownPeers) {
    this.#known = known
    this.#lastLinks = new DurableMap(store, RECORD.linkedBeforeRestore, stamp)
  }

  readonly load = untilDone(() => this.#lastLinks.load())

  get ids(): string[] {
    return this.#known.counted.flatMap(({ nodeId, since }) =>
      this.#lastLinks.get(nodeId) === since ? nodeId : [],
    )
  }

  /** Marks all known peers in a store that was just restored. */
  awaitAll(): Promise<void> {
    return this.#lastLinks.write(this.#known.counted.map(({ nodeId, since }) => [nodeId, since]))
  }
}
