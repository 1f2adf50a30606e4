import { expect, test } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { simulate } from '../../../src/sim/scenario.ts'
import { expectFoundOut } from '../../sim/seeds.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { GLOB, textScenario } from './model.ts'

const seeds = Array.from({ length: runCount(1, { long: 3, soak: 100 }) }, (_, n) => firstSeed() + n)

test.each(seeds)(
  'every saved character survives cuts, kills and compactions, seed %i',
  async (seed) => {
    expect((await simulate(textScenario(), seed)).violation).toBeUndefined()
  },
)

/** Makes each compaction also delete the unsealed entries that it has merged. */
function deleteUnsealed(client: Client): void {
  const [watch, batch] = [client.watch<{ sealed: boolean }>(GLOB), client.batch.bind(client)]
  client.batch = (writes) => {
    if (writes.length === 1) return batch(writes)
    const unsealed = watch.value!.filter(({ data, pending }) => !data.sealed && !pending)
    return batch([...writes, ...unsealed.map(({ path }) => ({ op: 'delete' as const, path }))])
  }
}

test('the model fails for a compactor that deletes unsealed entries', async () => {
  await expectFoundOut(textScenario(deleteUnsealed), 'text', 2)
})
