import { NS_PER_MS } from '../../../core/env.ts'
import { RECORD } from '../../../store/records.ts'
import type { Store } from '../../../store/store.ts'
import type { SyncContext } from '../../link/context.ts'
import type { SyncExtension } from '../../link/extension.ts'
import { KnownPeers } from '../../peers/known.ts'
import { stamp } from '../../protocol/fields.ts'
import { DurableMap } from '../../protocol/records.ts'

/**
 * Prepares a store that was just restored. Its node will report each peer as away until that one links, and check
 * whether its followers have evicted entries that are newer than the backup.
 */
export async function markRestored(store: Store, takenMs: number): Promise<void> {
  // A new epoch keeps peers from trusting their old positions in this store.
  await store.renewEpoch()
  const known = await KnownPeers.read(store)
  const followers = known.all.filter(({ follows }) => follows !== false)
  const times = new DurableMap(store, RECORD.backupTime, stamp)
  await times.load()
  const added = followers.filter(
    (peer) => peer.receiveOnlyKeys.length > 0 && !times.has(peer.nodeId),
  )
  await times.write(added.map(({ nodeId }) => [nodeId, BigInt(takenMs) * NS_PER_MS]))
  const lastLinks = new DurableMap(store, RECORD.linkedBeforeRestore, stamp)
  await lastLinks.write(known.counted.map(({ nodeId, since }) => [nodeId, since]))
}

/** Reports the peers that have not linked since this node was restored. Only they can show what the backup lacks. */
export function awaitedPeers({ known, metadata }: SyncContext): SyncExtension {
  const lastLinks = metadata.map(RECORD.linkedBeforeRestore, stamp)
  // A new link changes a peer's `since`.
  const away = () => known.counted.filter(({ nodeId, since }) => lastLinks.get(nodeId) === since)
  return { retention: () => ({ awaitedAfterRestore: away().map(({ nodeId }) => nodeId) }) }
}
