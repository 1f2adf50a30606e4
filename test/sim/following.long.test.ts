import { test } from 'vitest'
import type { ClusterPlan } from '../../src/sim/cluster.ts'
import { override, type Overrides } from '../../src/sim/override.ts'
import { played } from '../../src/sim/scene.ts'
import { following } from '../../src/sim/scenes/following.ts'
import type { Store } from '../../src/store/store.ts'
import { expectFoundOut, shareOfSeeds } from './seeds.ts'

shareOfSeeds([following])

const feedOn = (broken: (store: Store) => Store): Partial<ClusterPlan> => ({
  state: (options) => ({ ...options, store: broken(options.store) }),
})

const forgetsPurges = (store: Store) =>
  new Proxy(override(store, {}), {
    get: (target, name): unknown => (name === 'purgedSeq' ? 0 : Reflect.get(target, name)),
  })

const trustsAnyCursor: Overrides = { knows: () => true }

test('the rule `feed` finds a node that purges deletes without a word', () =>
  expectFoundOut(played(following, feedOn(forgetsPurges)), 'feed', 8))

test('the rule `feed` finds a node that takes cursors from before a loss of its disk', () =>
  expectFoundOut(
    played(
      { ...following, faults: ['rewind', 'wipe'] },
      feedOn((store) => override(store, trustsAnyCursor)),
    ),
    'feed',
    2,
  ))
