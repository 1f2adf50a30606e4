import { loadOverwrites } from '../../src/store/history/overwrite-log.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import type { StorePlace } from './suite/scene.ts'
import { set, version } from './suite/scene.ts'

/** Replaces an unsent write in each of two runs of a store, and lists the paths that its log has in the second. */
export async function overwritesAcrossRestart(place: StorePlace): Promise<string[]> {
  const env = new VirtualEnv(1)
  let paths: string[] = []
  for (const ms of [10, 20]) {
    const store = await place.open(env, { nodeId: 'here' })
    try {
      await set(store, 'a', '1')
      await store.merge([version('a', ms, '2')], { peer: 'there', hasSeen: () => false })
      paths = (await loadOverwrites(store)).map(({ path }) => path)
    } finally {
      await store.close()
    }
  }
  return paths
}
