import type { Entry } from '../../core/entry.ts'
import type { Checkpoint, Store } from '../../store/store.ts'
import type { Conflicts } from '../stream/conflicts.ts'
import type { StaleKeys } from '../tombstones/stale-peer.ts'
import type { Changes } from '../protocol/messages.ts'
import type { HasSeen } from '../stream/outgoing.ts'
import type { Precedence, Ruling } from '../tombstones/precedence.ts'
import type { Refused } from '../stream/refused.ts'
import type { RepairEntries } from './repair.ts'
import type { Sharing } from '../protocol/sharing.ts'

export interface RepairMergesSession {
  readonly store: Store
  readonly peerId: string
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  readonly precedence: Precedence
  readonly refused: Refused
  readonly staleKeys: StaleKeys
  readonly conflicts: Conflicts
  readonly sharing: Sharing
  /** A snapshot of which local changes the peer has seen. */
  known(): HasSeen
  /** True if this node sent the peer a checkpoint for the key. */
  resumes(key: string): boolean
  /** Raises the peer's high watermark to `seq`; returns the checkpoint to save with the merge. */
  saw(seq: number): Checkpoint
}

/** Merges the entries from a link's repairs, and decides on those that may undo a collected delete. */
export class RepairMerges {
  readonly #session: RepairMergesSession
  /** Running merges. A failed merge is never removed, since its entries are still missing. */
  readonly #merges = new Set<Promise<unknown>>()

  constructor(session: RepairMergesSession) {
    this.#session = session
  }

  /** True if every merge has succeeded. */
  get idle(): boolean {
    return this.#merges.size === 0
  }

  /** Resolves once all merges have finished or failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#merges)
  }

  async merge({ entries, fresh, had, seq }: RepairEntries, key: string): Promise<void> {
    const { store, peerId, refused, staleKeys, conflicts, sharing } = this.#session
    const freshEntries = new Set(fresh.map((place) => entries[place]))
    const hadEntries = had && new Set(had.map((place) => entries[place]))
    const acceptable = refused.acceptable(entries, sharing.taken.includes(key) ? [key] : [])
    if (acceptable.length === 0) return
    const staleness = sharing.follows(key) ? undefined : staleKeys.of(key)
    const rulings = { withheld: new Set<string>(), deleted: new Set<string>(), merged: new Set() }
    for (const entry of staleness === undefined ? [] : acceptable) {
      const isFresh = staleness !== 'rewound' && freshEntries.has(entry)
      const ruling = isFresh ? 'merged' : this.#rule(entry, key, hadEntries?.has(entry))
      rulings[ruling].add(entry.path)
    }
    const known = this.#session.known()
    const merge = store.merge(acceptable, {
      peer: peerId,
      checkpoints: seq === undefined ? [] : [this.#session.saw(seq)],
      repair: true,
      doubted: rulings.withheld,
      deleted: rulings.deleted,
    })
    this.#merges.add(merge)
    conflicts.report(await merge, known)
    this.#merges.delete(merge)
  }

  /**
   * Paths of streamed entries to withhold if they may undo a delete. A resumed stream brings only entries that this
   * node never had.
   * @param accepted the frame's valid entries
   */
  doubted(message: Changes, accepted: readonly Entry[]): string[] {
    const { staleKeys, peerId } = this.#session
    return staleKeys.paths(message, accepted, peerId).flatMap(({ entry, key }) => {
      const had = this.#session.resumes(key) ? false : undefined
      return this.#rule(entry, key, had) === 'withheld' ? [entry.path] : []
    })
  }

  #rule(entry: Entry, key: string, had: boolean | undefined): Ruling {
    const { peerId: nodeId, leads, precedence, staleKeys } = this.#session
    return precedence.rule(entry, { nodeId, leads, staleness: staleKeys.of(key)!, had })
  }
}
