import type { Worker } from '../../cluster/work/worker.ts'
import { PREFIX_END } from '../log/digests.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import type { ProgressCopy, Replies } from './progress-copy.ts'

/** The key holds only while the worker's count of assignments and the list of peers are these. */
interface Horizon {
  readonly key: string
  readonly assignments: number
  readonly peers: readonly PlacedPeer[]
}

/**
 * Merges the other members' progress for each page of a shared consumer, and asks only about keys up to a horizon:
 * the highest key that any of them had saved as handled.
 *
 * The horizon is taken after the worker has got its slots, so their former owners have saved no key above it. The
 * owners of other slots send their keys unasked. If such a call is lost, its events count as waiting here until the
 * next {@link reset}, but this member does not handle them.
 */
export class PageMerges {
  readonly #copy: ProgressCopy
  readonly #worker: Worker
  readonly #peers: PeerBook
  #horizon: Horizon | undefined

  constructor(copy: ProgressCopy, worker: Worker, peers: PeerBook) {
    this.#copy = copy
    this.#worker = worker
    this.#peers = peers
  }

  /** Has the next merge ask about all its keys, and take a new horizon. */
  reset(): void {
    this.#horizon = undefined
  }

  /**
   * Learns which keys are handled. Take the epochs of their events just before, in the same turn.
   * @throws SKERRY_EVENTS_CONSUMER_BLOCKED
   */
  async merge(keys: readonly string[]): Promise<Replies> {
    const assignments = this.#worker.countAssignments()
    const peers = this.#peers.list
    const isCurrent = this.#horizon?.assignments === assignments && this.#horizon.peers === peers
    const known = isCurrent ? this.#horizon : undefined
    // After a failure, or beside a silent member, saves may not have come here.
    this.reset()
    const members = await this.#copy.merge(known ? keys.filter((key) => key <= known.key) : keys)
    if (members.silent.length === 0)
      this.#horizon = known ?? { key: findNewest(members), assignments, peers }
    return members
  }
}

/** A member of 0.9.0 does not name its newest key, so it is asked about all. */
function findNewest({ replies }: Replies): string {
  return replies.map(({ newest = PREFIX_END }) => newest).reduce((a, b) => (a > b ? a : b), '')
}
