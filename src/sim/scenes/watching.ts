import { Audience } from '../audience.ts'
import { TOPOLOGIES } from '../layout.ts'
import { randomPlan } from '../plans.ts'
import type { Scene } from '../scene.ts'
import { withIndexes } from '../indexes/indexes.ts'

/** Scenario: subscribers join and leave at all nodes during a random workload with faults. */
export const watching: Scene = {
  name: 'watching',
  summary: 'what subscribers hold, however they come and go, is what their node has at that moment',
  plan: (random) => ({
    ...randomPlan(random, random.pick(TOPOLOGIES)),
    state: withIndexes,
  }),
  begin: (cluster) => {
    const audience = new Audience(cluster)
    return {
      calm: () => Promise.resolve(audience.start()),
      mend: () => audience.gather(),
      check: () => audience.check(),
    }
  },
}
