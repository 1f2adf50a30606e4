import type { Entry } from '../../core/entry.ts'
import { type Checkpoint, HIGH_WATERMARK, type Merged } from '../../store/store.ts'
import type { Changes } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'

/**
 * Merges one peer's stream of changes into the local store. Each checkpoint is written atomically with its changes, so
 * it never runs ahead of the data. A path pattern gets no checkpoint while its anti-entropy repair is running.
 */
export class Incoming {
  readonly #link: Peering
  readonly #repairing: Set<string>
  #received: number
  /** The position in the peer's change feed up to which changes and their checkpoints are durable here. */
  merged: number
  /** The highest sequence number of the peer that this node has seen (its high watermark). */
  #highWatermark: number
  /** Entries that arrived while a merge is under way; the next merge takes them together. */
  #waitingEntries: Entry[] = []
  /**
   * Checks that find the queued entries at risk of undoing a delete. Each returns paths. The checks run just before the
   * merge, because more tombstones may be purged while the entries wait.
   */
  #withholdChecks: (() => readonly string[])[] = []
  #merging: Promise<Merged | undefined> = Promise.resolve(undefined)
  #nextMerge: Promise<Merged | undefined> | undefined

  /**
   * Creates the receiving side of a replication stream.
   * @param start the sequence number in the peer's change feed at which the stream starts
   * @param repairing the replicated paths and globs that can't resume from a checkpoint
   */
  constructor(link: Peering, start: number, repairing: readonly string[]) {
    this.#link = link
    this.#repairing = new Set(repairing)
    this.#received = start
    this.merged = start
    this.#highWatermark = start
  }

  /**
   * Records a sequence number seen in the peer's change feed. Returns a checkpoint with the highest number so far. The
   * caller saves the checkpoint, to detect later whether the peer was rolled back.
   */
  saw(seq: number): Checkpoint {
    this.#highWatermark = Math.max(this.#highWatermark, seq)
    return this.#checkpoint(HIGH_WATERMARK, this.#highWatermark)
  }

  /** True if the frame continues the stream without a gap. */
  follows({ since, upTo }: Changes): boolean {
    return since === this.#received && upTo >= since
  }

  /**
   * Stores a frame's entries, possibly batched with other frames. Resolves to the batch's result once durable.
   * @param doubted finds the paths of entries that may undo a delete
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
   * Merges the buffered entries into the store once the previous merge, `before`, is done. A failed merge stops all
   * later merges, since their checkpoints would skip the lost changes.
   */
  async #mergeAfter(before: Promise<unknown>): Promise<Merged | undefined> {
    await before
    this.#merging = this.#nextMerge!
    this.#nextMerge = undefined
    const entries = this.#waitingEntries
    const upTo = this.#received
    const doubted = new Set(this.#withholdChecks.flatMap((paths) => paths()))
    this.#waitingEntries = []
    this.#withholdChecks = []
    const checkpoints = this.#checkpoints(upTo)
    // Save the checkpoint before acknowledging: a checkpoint below an acknowledgement means a rollback.
    const { store, peer } = this.#link
    const merged =
      entries.length > 0
        ? await store.merge(entries, { peer: peer.nodeId, checkpoints, doubted })
        : await store.saveCheckpoints(checkpoints).then(() => undefined)
    this.merged = upTo
    return merged
  }

  /** Resolves once the merges of all received frames have finished or failed. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#nextMerge ?? this.#merging])
  }

  /** Resumes saving replication checkpoints for a replicated key, once its anti-entropy repair has finished. */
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
