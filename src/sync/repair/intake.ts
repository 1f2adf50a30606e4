import { entryFault } from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { mayBeBackfilled, mergeMetadataFault, wholeOrigin } from '../../core/merge/merge.ts'
import { matches } from '../../core/path.ts'
import type { Merged, StoredConflict } from '../../store/store.ts'
import type { ConflictVersions } from '../../store/replication.ts'
import {
  decide,
  SENDER_RULES,
  type SenderFacts,
  type Suspicion,
} from '../../store/withheld/decision.ts'
import { isFromDeviceOf } from '../../store/withheld/withholding.ts'
import type { Changes, RepairEntries } from '../protocol/messages.ts'
import { evictedByPeer, type Peering } from '../protocol/peering.ts'
import type { Incoming } from '../stream/incoming.ts'
import type { HasSeen } from '../stream/outgoing.ts'
import type { HorizonExchange } from '../retention/tombstones/horizon-exchange.ts'
import type { Mirror } from '../retention/mirror/mirror.ts'

/** Limit on the peer's invalid entries that the status lists by path. Further ones are only counted. */
const MAX_NAMED = 10

export interface RefusedEntry {
  readonly path: string
  readonly why: string
}

export interface IntakeHost {
  /** The paths and globs under which an entry that the leader has deleted is removed from a stale peer too. */
  readonly leaderWins: readonly string[]
  isKnownPeer(nodeId: string): boolean
  /** Called when a merge finds concurrent writes to a path. */
  conflict(conflict: StoredConflict): void
  readonly deviceConflict?: ((conflict: ConflictVersions) => void) | undefined
}

export interface IntakeLink extends Peering {
  /** True if the peer is this node's leader. */
  readonly leads: boolean
  readonly handover: HorizonExchange
  readonly mirror: Mirror
  /** Tests a local change against a snapshot of the peer's acknowledgements. An unacknowledged one may conflict. */
  readonly peerHasSeen: HasSeen
  /** The paths and globs for which this node has asked the peer to resume replication from a checkpoint. */
  readonly checkpointed: readonly string[]
  readonly host: IntakeHost
}

/**
 * Checks the entries received from a peer: refuses invalid entries, and reports conflicts. An old entry is withheld for
 * an operator's decision if it may undo a delete whose tombstone was purged.
 */
export class Intake {
  readonly refused = { count: 0, named: [] as RefusedEntry[] }
  readonly #link: IntakeLink
  /** The unfinished merges of entries from anti-entropy repair. A failed merge counts as unfinished. */
  readonly #merges = new Set<Promise<unknown>>()
  /** The write conflicts already reported, kept to avoid reporting one twice. */
  readonly #reported = new WeakSet<ConflictVersions>()

  constructor(link: IntakeLink) {
    this.#link = link
  }

  /** True if all entries received by anti-entropy repair are merged: no merge is running, and none has failed. */
  get idle(): boolean {
    return this.#merges.size === 0
  }

  /** Resolves once every batch of entries received by anti-entropy repair has been merged or has failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#merges)
  }

  /**
   * Returns the valid entries among those received from a peer. Records the invalid ones for the status report.
   * @throws SKERRY_LINK_PROTOCOL if an entry's path matches none of the paths and globs in `keys`
   */
  acceptable(entries: readonly Entry[], keys: readonly string[]): readonly Entry[] {
    return entries.filter((entry) => {
      const { path } = entry
      if (!keys.some((key) => matches(key, path))) {
        throw skerryError('LINK_PROTOCOL', `'${path}' is not shared`)
      }
      const why = entryFault(entry) ?? mergeMetadataFault(entry)
      if (why === undefined) return true
      this.refused.count++
      if (this.refused.named.length < MAX_NAMED) this.refused.named.push({ path, why })
      return false
    })
  }

  /** Merges the entries received from a peer during anti-entropy repair of `key`, a replicated path or glob. */
  async mergeRepaired(
    { entries, fresh, had, seq }: RepairEntries,
    key: string,
    incoming: Incoming,
  ): Promise<void> {
    const { store, peer, sharing, handover } = this.#link
    const freshEntries = new Set(fresh.map((index) => entries[index]))
    const hadEntries = had && new Set(had.map((index) => entries[index]))
    const acceptable = this.acceptable(entries, sharing.taken.includes(key) ? [key] : [])
    if (acceptable.length === 0) return
    const [doubted, deleted] = [new Set<string>(), new Set<string>()]
    for (const entry of handover.staleKeys.of(key) === undefined ? [] : acceptable) {
      const suspicion = this.#suspicionOf(entry, key, {
        isPulled: sharing.follows(key),
        isUnacknowledged: freshEntries.has(entry),
        wasHere: hadEntries?.has(entry),
      })
      if (suspicion === 'doubted') doubted.add(entry.path)
      if (suspicion === 'deleted') deleted.add(entry.path)
    }
    const { peerHasSeen } = this.#link
    const merge = store.merge(acceptable, {
      peer: peer.nodeId,
      checkpoints: seq === undefined ? [] : [incoming.saw(seq)],
      repair: true,
      hasSeen: peerHasSeen,
      doubted,
      deleted,
      evicted: evictedByPeer(this.#link),
    })
    this.#merges.add(merge)
    const merged = await merge
    if (sharing.follows(key)) await this.#link.mirror.repairMerged(merged)
    this.reportConflicts(merged, peerHasSeen)
    this.#merges.delete(merge)
  }

  /**
   * Lists the paths of a peer's entries that might resurrect deleted data. The store quarantines such an entry for an
   * operator's review if it is older than a purged tombstone.
   * @param accepted the valid entries of the peer's message
   */
  toWithhold({ since, entries, heard = [] }: Changes, accepted: readonly Entry[]): string[] {
    const { handover, peer, sharing, checkpointed } = this.#link
    const staleKeys = handover.staleKeys.at(since)
    if (staleKeys.length === 0) return []
    const acknowledged = new Set(heard.map((index) => entries[index]))
    const isWithheld = (entry: Entry, key: string): boolean =>
      matches(key, entry.path) &&
      this.#suspicionOf(entry, key, {
        isPulled: sharing.followsAt(entry.path),
        isUnacknowledged: wholeOrigin(entry) === peer.nodeId && !acknowledged.has(entry),
        // A resumed stream brings only entries that this node never had.
        wasHere: checkpointed.includes(key) ? false : undefined,
      }) === 'doubted'
    return accepted
      .filter((entry) => staleKeys.some((key) => isWithheld(entry, key)))
      .map(({ path }) => path)
  }

  /**
   * Reports the write conflicts found by a merge. A conflict means that the peer wrote a path without having seen the
   * local version.
   * @param paths the paths to report on; default: all merged paths
   */
  reportConflicts(merged: Merged | undefined, hasSeen: HasSeen, paths?: ReadonlySet<string>): void {
    for (const conflict of merged?.contests ?? []) {
      const { winner, loser, seq, isCertain } = conflict
      if (!isCertain && hasSeen(winner.path, seq)) continue
      if (winner.data === loser.data || this.#reported.has(conflict)) continue
      if (paths !== undefined && !paths.has(winner.path)) continue
      this.#reported.add(conflict)
      this.#link.host.conflict(conflict)
    }
    for (const conflict of merged?.deviceConflicts ?? []) {
      if (paths?.has(conflict.winner.path) === false) continue
      const sameLoss = merged!.contests.filter(({ loser }) => loser === conflict.loser)
      if ([conflict, ...sameLoss].some((each) => this.#reported.has(each))) continue
      this.#reported.add(conflict)
      this.#link.host.deviceConflict?.(conflict)
    }
  }

  /** Sums up the link's facts about an entry from a stale peer, for the commit's decision. */
  #suspicionOf(
    entry: Entry,
    key: string,
    facts: Pick<SenderFacts, 'isPulled' | 'isUnacknowledged' | 'wasHere'>,
  ): Suspicion {
    const { peer, leads, handover, host, extensions } = this.#link
    const origin = wholeOrigin(entry)
    const writer = origin === peer.nodeId ? 'sender' : host.isKnownPeer(origin) ? 'peer' : 'other'
    return decide(SENDER_RULES, {
      mayBeEvicted: extensions.some((one) => one.mayBeEvicted?.(entry)),
      evictsPath: extensions.some((one) => one.evicts?.(entry.path)),
      isSenderRewound: handover.staleKeys.of(key) === 'rewound',
      isSenderLeader: leads,
      leaderWins: host.leaderWins.some((glob) => matches(glob, entry.path)),
      author: isFromDeviceOf(peer.nodeId, entry) ? 'device' : writer,
      isPatched: entry.members !== undefined,
      ...facts,
      // A backfill gives an old entry a new sequence number, so even a resumed stream may bring one that was here.
      ...(!facts.wasHere && mayBeBackfilled(entry) && { wasHere: undefined }),
    })
  }
}
