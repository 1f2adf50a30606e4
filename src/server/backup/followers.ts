import type { Store } from '../../store/store.ts'
import { noteRestore } from '../../sync/eviction/confirmations.ts'
import { KnownPeers } from '../../sync/peers/known.ts'
import { AwaitedPeers } from '../../sync/recover/awaited-peers.ts'

/** Tells from the store of a stopped node whether other nodes may follow it. */
export async function mayHaveFollowers(store: Store): Promise<boolean> {
  const peers = new KnownPeers(store, [])
  await peers.load()
  return peers.all.some(({ follows, forgotten }) => follows !== false && !forgotten)
}

/** Makes a restored node check whether its followers have evicted entries that are newer than the backup. */
export async function scheduleEvictionCheck(store: Store, takenMs: number): Promise<void> {
  const peers = new KnownPeers(store, [])
  await peers.load()
  const pushing = peers.all.flatMap(({ nodeId, follows, receiveOnlyKeys }) =>
    follows !== false && receiveOnlyKeys.length > 0 ? nodeId : [],
  )
  await noteRestore(store, pushing, takenMs)
}

/** Makes a restored node report each of its peers as away, until that one links or is forgotten. */
export async function awaitPeers(store: Store): Promise<void> {
  const peers = new KnownPeers(store, [])
  await peers.load()
  await new AwaitedPeers(store, peers).awaitAll()
}
