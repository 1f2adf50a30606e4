import { matches } from '../../core/path.ts'
import type { Position, SequencedEntry } from '../../store/store.ts'
import { isPeerEpoch, isOwnEpoch, savedAckOf } from '../protocol/epochs.ts'
import { type Resume, supports } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'
import { collectedTo } from '../tombstones/stale-peer.ts'
import { judgeResumption, type Resumption } from './resumption.ts'

/** The largest entry size that all Skerry releases accept. Older peers may acknowledge larger entries but drop them. */
const MAX_CERTAIN_CHARACTERS = 4 * 1024 * 1024

/** A peer's replication progress for one replicated path or glob (`key`) at the time when the peer connects. */
export interface KeyArrival extends Resumption {
  readonly key: string
  /** The sequence number up to which the peer has merged this store's feed; undefined if it has no valid checkpoint. */
  readonly checkpoint: number | undefined
}

/** Evaluates a connecting peer's checkpoints, to decide for each path or glob whether replication can resume. */
export class Arrival {
  readonly keys: readonly KeyArrival[]
  readonly #link: Peering

  /**
   * Evaluates a connecting peer's checkpoints.
   * @param isForgotten true if an operator declared the peer gone
   */
  constructor(link: Peering, { positions }: Resume, isForgotten: boolean) {
    this.#link = link
    this.keys = link.sharing.keys.map((key, i) => this.#judge(key, positions[i], isForgotten))
  }

  /** Rolls back the saved acknowledgements of a peer that was restored to older data, to match that data. */
  async lowerAcknowledgements(): Promise<void> {
    const { store, peer, ownEpoch } = this.#link
    const lowered = this.keys
      .filter(({ staleness }) => staleness === 'rewound')
      .map(({ key, checkpoint: seq = 0 }) => {
        return { peer: peer.nodeId, key, epoch: peer.epoch, seq, ever: seq, ownEpoch }
      })
    if (lowered.length > 0) await store.saveAcknowledgements(lowered)
  }

  /** True if the peer's checkpoints show that it lacks the change to `path` with sequence number `seq`. */
  lacks(path: string, seq: number, keys: readonly string[]): boolean {
    return keys.some((key) => seq > (this.#checkpointOf(key) ?? Infinity) && matches(key, path))
  }

  /** Finds which entries in `found` the peer once had. Returns their array indexes, or undefined if unknown. */
  async had(found: readonly SequencedEntry[], key: string): Promise<number[] | undefined> {
    const { store, peer } = this.#link
    const checkpoint = this.#checkpointOf(key)
    const isUncertain = found.some(
      ({ entry }) => (entry.data?.length ?? 0) > MAX_CERTAIN_CHARACTERS,
    )
    if (checkpoint === undefined || !supports(peer, 'had') || isUncertain) return undefined
    const merged = store.checkpoint(peer.nodeId, key)
    const keptItsData = merged !== undefined && isPeerEpoch(peer, merged.epoch)
    const indexes: number[] = []
    for (const [index, { entry, seq }] of found.entries()) {
      const sender = seq > checkpoint && keptItsData && (await store.placed(entry.path))?.from
      if (seq <= checkpoint || sender === peer.nodeId) indexes.push(index)
    }
    return indexes
  }

  #checkpointOf(key: string): number | undefined {
    return this.keys.find((each) => each.key === key)?.checkpoint
  }

  #judge(key: string, position: Position | undefined, isForgotten: boolean): KeyArrival {
    const { store, peer } = this.#link
    const own = position && isOwnEpoch(store, position.epoch) ? position : undefined
    const ack = savedAckOf(store, peer, key)
    const merged = store.checkpoint(peer.nodeId, key)
    const ageOf = (epoch: string) =>
      epoch === peer.epoch ? 'present' : isPeerEpoch(peer, epoch) ? 'former' : undefined
    const resumption = judgeResumption({
      named: own?.seq,
      isRemembered: own !== undefined && store.remembers(own),
      acknowledged: ack?.seq,
      acknowledgedIn: ack && ageOf(ack.epoch),
      mergedOf: merged && ageOf(merged.epoch),
      collected: collectedTo(store.horizons(), key),
      isForgotten,
    })
    return { key, checkpoint: own?.seq, ...resumption }
  }
}
