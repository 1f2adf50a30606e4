import { intersect } from '../../../core/path.ts'
import { RECORD } from '../../../store/records.ts'
import type { Cutoff, EvictedRange } from '../../../store/replication.ts'
import type { SyncExtension } from '../../link/extension.ts'
import type { Link } from '../../link/link.ts'
import { cutoff, list } from '../../protocol/fields.ts'
import { type FeatureMessage, supports } from '../../protocol/messages.ts'
import type { Peering, SessionExtension } from '../../protocol/peering.ts'
import type { DurableMap, Metadata } from '../../protocol/records.ts'

/** Limit on the ranges that are saved for one follower. */
const MAX_RANGES = 500

/**
 * Remembers how far each follower has evicted. The next writer of those paths may not know that: a new machine with
 * another id, or the same follower on a release before 0.4.0.
 */
export class FollowerRanges implements SyncExtension {
  readonly #ranges: DurableMap<readonly Cutoff[]>
  readonly #bySession = new WeakMap<Peering, readonly EvictedRange[]>()

  constructor(metadata: Metadata) {
    this.#ranges = metadata.map(RECORD.followerRanges, list(cutoff))
  }

  attach(session: Peering): SessionExtension {
    this.#bySession.set(session, this.#unannouncedOn(session))
    return { evictedByPeer: () => this.#bySession.get(session)! }
  }

  /** Saves the ranges that a follower announces, as far as it may write there. */
  async receive({ session }: Link, message: FeatureMessage): Promise<void> {
    if (message.kind !== 'evicted-up-to') return
    this.#bySession.set(session!, [...message.cutoffs, ...this.#unannouncedOn(session!)])
    const writable = within(session!.sharing.taken, message.cutoffs)
    await this.#ranges.save(session!.peer.nodeId, writable.slice(0, MAX_RANGES))
  }

  /** Lists the ranges that a peer only pushes, and won't announce itself. */
  #unannouncedOn({ peer, sharing }: Peering): EvictedRange[] {
    const pushed = sharing.taken.filter((key) => !sharing.sent.includes(key))
    return [...this.#ranges].flatMap(([nodeId, cutoffs]) => {
      const isForeign = nodeId !== peer.nodeId
      if (!isForeign && supports(peer, 'evict')) return []
      return within(pushed, cutoffs).map((range) => ({ isForeign, ...range }))
    })
  }
}

function within(keys: readonly string[], cutoffs: readonly Cutoff[]): Cutoff[] {
  return cutoffs.flatMap(({ glob, stamp }) =>
    keys.flatMap((key) => intersect(key, glob) ?? []).map((shared) => ({ glob: shared, stamp })),
  )
}
