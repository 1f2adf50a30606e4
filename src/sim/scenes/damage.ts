import { randomPlan } from '../plans.ts'
import type { Scene } from '../scene.ts'

/** Scenario: disks corrupt and lose data, while nodes crash and are partitioned. */
export const damage: Scene = {
  name: 'damage',
  summary:
    'disks that flip bits, fail during writes and lose what is newest: nothing wrong is served, and peers give it back',
  plan: (random) => randomPlan(random, 'star'),
  faults: ['flip', 'flip', 'partial', 'tail', 'kill', 'part'],
}
