import type { Position, Store } from '../../store/store.ts'
import { collectedTo, type Staleness } from '../tombstones/stale-peer.ts'
import type { Hello, Resume } from '../protocol/messages.ts'
import { savedAckOf, isItsEpoch, isOwnEpoch } from '../protocol/epochs.ts'
import { judgeResumption, type ResumptionFacts } from './resumption.ts'

/** The state of a peer as the link begins, for each shared key. */
export interface Arrival {
  /** The peer's checkpoint in this store's feed; undefined if it has none in this history. */
  readonly named: readonly (Position | undefined)[]
  /** The checkpoint if the stream can resume there; undefined if a repair is needed. */
  readonly known: readonly (Position | undefined)[]
  /** The reason why the peer is stale, if it is. */
  readonly staleKeys: readonly (Staleness | undefined)[]
}

/** @param forgotten true if an operator has declared the peer gone */
export function arrivalOf(
  store: Store,
  peer: Hello,
  { keys, forgotten }: { readonly keys: readonly string[]; readonly forgotten: boolean },
  positions: Resume['positions'],
): Arrival {
  const named = positions.map((at) => (at && isOwnEpoch(store, at.epoch) ? at : undefined))
  const judged = keys.map((key, i) =>
    judgeResumption({ ...factsOf(store, peer, key, named[i]), isForgotten: forgotten }),
  )
  return {
    named,
    known: named.map((at, i) => (judged[i]!.resumes ? at : undefined)),
    staleKeys: judged.map(({ staleness }) => staleness),
  }
}

function factsOf(
  store: Store,
  peer: Hello,
  key: string,
  named: Position | undefined,
): Omit<ResumptionFacts, 'isForgotten'> {
  const ack = savedAckOf(store, peer, key)
  const merged = store.checkpoint(peer.nodeId, key)
  return {
    named: named?.seq,
    isRemembered: named !== undefined && store.remembers(named),
    acknowledged: ack?.seq,
    acknowledgedIn: ack && epochOf(peer, ack.epoch),
    mergedOf: merged && epochOf(peer, merged.epoch),
    collected: collectedTo(store.horizons(), key),
  }
}

/** The peer's current or former epoch; undefined if unknown. */
function epochOf(peer: Hello, epoch: string): 'present' | 'former' | undefined {
  if (epoch === peer.epoch) return 'present'
  return isItsEpoch(peer, epoch) ? 'former' : undefined
}

/** Lowers the saved acknowledgements of a peer that was rolled back. */
export async function lowerAcknowledgements(
  store: Store,
  { nodeId: peer, epoch }: Hello,
  { keys, ownEpoch }: { readonly keys: readonly string[]; readonly ownEpoch: string },
  { named, staleKeys }: Arrival,
): Promise<void> {
  const lowered = keys.flatMap((key, i) => {
    const seq = named[i]?.seq ?? 0
    return staleKeys[i] === 'rewound' ? [{ peer, key, epoch, seq, ever: seq, ownEpoch }] : []
  })
  if (lowered.length > 0) await store.saveAcknowledgements(lowered)
}
