import { onTestFinished } from 'vitest'
import { VirtualEnv } from '../../src/testing/env.ts'
import type { StorePlace } from './suite/scene.ts'
import { version } from './suite/scene.ts'

/** Purges the tombstone of `deleted`, and lists the old writes of a till that a copy of the store then withholds. */
export async function withheldByCopyOf(place: StorePlace): Promise<readonly string[]> {
  const env = new VirtualEnv()
  const original = await place.open(env, { nodeId: 'office' })
  await original.merge([version('deleted', 20, null)], { peer: 'other' })
  await original.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: true })
  const { stamp } = original.horizons()[0]!
  await original.raiseHorizons([{ key: '**', stamp: stamp + 1n, hadDeletes: true }])
  await original.close()
  const store = await (await place.copy()).open(env, { nodeId: 'office' })
  onTestFinished(() => store.close())
  const paths = ['deleted', 'new']
  const entries = paths.map((path) => ({ ...version(path, 1, '1', 'client.till'), via: 'shop' }))
  return (await store.merge(entries, { peer: 'shop', doubted: new Set(paths) })).aside
}
