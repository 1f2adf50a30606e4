import { wholeOrigin } from '../../core/members/entries.ts'
import { intersect } from '../../core/path.ts'
import type { SequencedEntry } from '../../store/store.ts'
import { hasAcknowledged } from '../protocol/epochs.ts'
import type { RepairEntries } from '../protocol/messages.ts'
import type { Peering } from '../protocol/peering.ts'
import type { IsSettled } from './items.ts'

export const MAX_PAGE_ENTRIES = 1000

export interface RepairLink extends Peering {
  merge(received: RepairEntries, key: string): Promise<void>
  /** Returns the indexes in `found` of entries that the peer has stored before. May return undefined for unknown. */
  had(found: readonly SequencedEntry[], key: string): Promise<readonly number[] | undefined>
}

/** The set of paths that one anti-entropy repair covers: a replicated glob, or a high-priority subset of it. */
export interface RepairTarget {
  readonly key: string
  /** The pattern of the paths that this repair compares: the whole replicated pattern `key`, or a subset. */
  readonly paths: string
  /** The number that identifies this repair target in protocol messages. */
  readonly index: number
}

/** Orders the path patterns shared with a peer for anti-entropy repair, with high-priority paths first. */
export function repairOrder({ sharing: { keys }, first, peer }: Peering): RepairTarget[] {
  // A release without `first` keys repairs whole keys only.
  const takesParts = peer.first !== undefined
  const wholes = keys.map((key, index) => ({ key, paths: key, index }))
  const order = new Set<RepairTarget>()
  let index = keys.length
  for (const urgent of first) {
    for (const whole of wholes) {
      const paths = intersect(whole.key, urgent)
      if (paths === undefined || order.has(whole)) continue
      order.add(takesParts && paths !== whole.key ? { ...whole, paths, index: index++ } : whole)
    }
  }
  return [...new Set([...order, ...wholes])]
}

/** Makes a test for whether the peer has acknowledged a tombstone. `key` is the replicated path or glob. */
export function settledUnder({ store, peer }: Peering, key: string): IsSettled {
  return ({ seq }) => hasAcknowledged(store, peer, key, seq)
}

/** Builds an anti-entropy message with local entries. Its metadata helps the peer avoid undoing deletes. */
export async function repairEntries(
  link: RepairLink,
  key: string,
  found: readonly SequencedEntry[],
): Promise<RepairEntries> {
  const { store } = link
  const fresh = found.flatMap(({ entry, seq, from }, index) => {
    // The origin of a local write may also be an offline client, or this node's former id.
    const isOwn = wholeOrigin(entry) === store.nodeId || (from === '' && !entry.members)
    return isOwn && !store.wasAcknowledged(entry.path, seq) ? [index] : []
  })
  const entries = found.map(({ entry }) => entry)
  return { entries, fresh, seq: store.seq, had: await link.had(found, key) }
}
