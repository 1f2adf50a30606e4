import { expect, test } from 'vitest'
import { checkProgress } from '../../src/sim/checkers.ts'
import type { Build } from '../../src/sim/cluster.ts'
import { override } from '../../src/sim/override.ts'
import type { Scenario } from '../../src/sim/scenario.ts'
import { played } from '../../src/sim/scene.ts'
import { Script } from '../../src/sim/script.ts'
import type { Entry } from '../../src/core/entry.ts'
import type { MergeSource } from '../../src/store/store.ts'
import { anyFleet, everyKindOfLink, releasedCode } from './releases.ts'
import { expectFoundOut, failures, STORY_RUNS } from './seeds.ts'

const LONG = { timeout: 3_600_000 }

test('an office with compressed, plain, metered and released shops', LONG, async () => {
  expect(await failures(played(everyKindOfLink(await releasedCode())), STORY_RUNS)).toEqual([])
})

test('released nodes in any place of any topology', LONG, async () => {
  expect(await failures(played(anyFleet(await releasedCode())), STORY_RUNS)).toEqual([])
})

test('the checkers see a node of 0.9.0 that drops changes', LONG, async () => {
  const build = await releasedCode()
  const links: Build['links'] = (options) => {
    const store = override(options.store, {
      merge: (own, entries: readonly Entry[], source: MergeSource) =>
        own.merge(entries.slice(1), source),
    })
    return build.links({ ...options, store })
  }
  const run: Scenario['run'] = async (world) => {
    const script = new Script(world, {
      size: 2,
      build: (node) => [undefined, { ...build, links }][node],
    })
    await world.run(1000)
    await script.put(script.leader, 'users/ada', 1)
    await world.run(1000)
    await checkProgress(script.cluster)
  }
  await expectFoundOut({ name: 'dropping', summary: '', run }, 'checkpoints')
})
