import type { Store } from '../../store/store.ts'
import { KnownPeers } from '../../sync/peers/known.ts'

/** Tells from the store of a stopped node whether other nodes may follow it. */
export async function mayHaveFollowers(store: Store): Promise<boolean> {
  const peers = new KnownPeers(store, [])
  await peers.load()
  return peers.all.some(({ follows, forgotten }) => follows !== false && !forgotten)
}
