import { LONGEST_METERED_SILENCE_MS } from '../../sync/link/wire.ts'
import { nodeZlib } from '../../sync/link/zlib.ts'
import type { SyncOptions } from '../../sync/options.ts'
import { COMPRESS_MODES } from '../../sync/protocol/settings.ts'
import type { ClusterPlan } from '../cluster.ts'
import { TOPOLOGIES } from '../layout.ts'
import { randomPlan } from '../plans.ts'
import type { Random } from '../random.ts'
import type { Scene } from '../scene.ts'

const FIRST = [[], ['settings'], ['users/*'], ['log/*', 'users/**', 'users/*']]

/** Scenario: each node has its own random settings for compression and bandwidth saving. */
export const thin: Scene = {
  name: 'thin',
  summary: 'compressed, plain and metered links side by side, with keys that overtake others',
  plan: (random) => {
    const plan = randomPlan(random, random.pick(TOPOLOGIES))
    const wishes = new Map(Array.from({ length: plan.size }, (_, i) => [`n${i}`, wishesOf(random)]))
    const isMetered = [...wishes.values()].some(({ metered }) => metered)
    return {
      ...plan,
      ...(isMetered && meteredPlan(plan)),
      sync: (options) => ({ ...options, ...wishes.get(options.store.nodeId) }),
    }
  },
}

/**
 * Returns longer simulation timeouts, for clusters with bandwidth-saving links. Those ping rarely, and so notice faults
 * late.
 */
export function meteredPlan({ collectIntervalMs }: ClusterPlan): Partial<ClusterPlan> {
  return {
    meteredMs: 2 * LONGEST_METERED_SILENCE_MS,
    // Frequent tombstone purges would make the long waits slow to simulate.
    collectIntervalMs: Math.max(collectIntervalMs!, 5000),
  }
}

function wishesOf(random: Random): Partial<SyncOptions> {
  if (random.chance(0.2)) return {}
  const compress = random.pick(COMPRESS_MODES)
  return { zlib: nodeZlib, compress, metered: random.chance(0.25), first: random.pick(FIRST) }
}
