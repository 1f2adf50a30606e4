import type { Entry } from '../../core/entry.ts'
import { type Checkpoint, HIGH_WATERMARK, type Merged } from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'
import { evictedByPeer, type Peering } from '../protocol/peering.ts'
import { TailReceiver } from './tails.ts'

type IncomingLink = Peering & { readonly peerHasSeen: (path: string, seq: number) => boolean }

/**
 * Merges one peer's stream of changes into the local store. Saves the position in that stream (the checkpoint)
 * atomically with the changes, so it never runs ahead of the data. Saves no checkpoint for a path or glob during its
 * anti-entropy repair.
 */
export class Incoming {
  readonly tails: TailReceiver
  readonly #link: IncomingLink
  readonly #repairing: Set<string>
  #received: number
  /** The sequence number up to which this node has durably stored the peer's changes. */
  merged: number
  /** The highest sequence number of the peer that this node has seen (its high watermark). */
  #highWatermark: number
  /** Entries received during the running merge. The next merge stores them all in one batch. */
  #waitingEntries: Entry[] = []
  /**
   * Callbacks that return the paths of queued entries to withhold, since those entries might resurrect deleted data.
   * The callbacks run just before the merge, because more tombstones may be purged in the meantime.
   */
  #withholdChecks: (() => readonly string[])[] = []
  #merging: Promise<Merged | undefined> = Promise.resolve(undefined)
  #nextMerge: Promise<Merged | undefined> | undefined

  /**
   * Creates the receiving side of a replication stream.
   * @param start the sequence number in the peer's change feed at which the stream starts
   * @param repairing the replicated paths and globs that can't resume from a checkpoint
   */
  constructor(link: IncomingLink, start: number, repairing: readonly string[]) {
    this.#link = link
    this.tails = new TailReceiver(link)
    this.#repairing = new Set(repairing)
    this.#received = start
    this.merged = start
    this.#highWatermark = start
  }

  /**
   * Records a sequence number seen in the peer's change feed, and returns the highest so far as a checkpoint to save.
   * If the peer later has a shorter feed, its disk was rolled back.
   */
  saw(seq: number): Checkpoint {
    this.#highWatermark = Math.max(this.#highWatermark, seq)
    return this.#checkpoint(HIGH_WATERMARK, this.#highWatermark)
  }

  /** True if a message of changes starts at the sequence number where the peer's previous message ended. */
  follows({ since, upTo }: Changes): boolean {
    return since === this.#received && upTo >= since
  }

  /**
   * Stores the entries of a replication message. Several messages may share a commit. Resolves once that is durable.
   * @param doubted returns the paths of entries that might resurrect deleted data
   */
  merge(
    entries: readonly Entry[],
    { upTo, reached = upTo }: Pick<Changes, 'upTo' | 'reached'>,
    doubted: () => readonly string[],
  ): Promise<Merged | undefined> {
    this.#received = upTo
    // Saved with the merge, so that a rollback of the peer to before these changes is detected.
    this.#highWatermark = Math.max(this.#highWatermark, reached)
    this.#waitingEntries.push(...entries)
    this.#withholdChecks.push(doubted)
    this.#nextMerge ??= this.#mergeAfter(this.#merging)
    return this.#nextMerge
  }

  /**
   * Merges the buffered entries into the store after the previous merge, `before`, has succeeded. After a failure
   * nothing more is merged, or the replication checkpoint would move past changes that were never stored.
   */
  async #mergeAfter(before: Promise<unknown>): Promise<Merged | undefined> {
    await before
    this.#merging = this.#nextMerge!
    this.#nextMerge = undefined
    const entries = this.#waitingEntries
    const upTo = this.#received
    const checks = this.#withholdChecks
    this.#waitingEntries = []
    this.#withholdChecks = []
    const completing = this.tails.complete(entries)
    if (completing !== undefined) await completing
    const doubted = new Set(checks.flatMap((paths) => paths()))
    const checkpoints = this.#checkpoints(upTo)
    // Save the checkpoint before acknowledging: a checkpoint below an acknowledgement means a rollback.
    const { store, peer, peerHasSeen: hasSeen } = this.#link
    const evicted = evictedByPeer(this.#link)
    const merged =
      entries.length > 0
        ? await store.merge(entries, { peer: peer.nodeId, checkpoints, doubted, evicted, hasSeen })
        : await store.saveCheckpoints(checkpoints).then(() => undefined)
    this.merged = upTo
    return merged
  }

  /** Resolves once the merges of all received frames have finished or failed. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#nextMerge ?? this.#merging])
  }

  /** Resumes saving replication checkpoints for a shared pattern, once its anti-entropy repair has finished. */
  async repaired(key: string): Promise<void> {
    this.#repairing.delete(key)
    await this.#link.store.saveCheckpoints(this.#checkpoints(this.merged))
  }

  #checkpoints(seq: number): Checkpoint[] {
    const covered = this.#link.sharing.keys.filter((key) => !this.#repairing.has(key))
    return [...covered.map((key) => this.#checkpoint(key, seq)), this.saw(seq)]
  }

  #checkpoint(key: string, seq: number): Checkpoint {
    const { peer, ownEpoch } = this.#link
    return { peer: peer.nodeId, key, position: { epoch: peer.epoch, run: peer.run, seq }, ownEpoch }
  }
}
