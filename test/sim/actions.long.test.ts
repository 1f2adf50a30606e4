import { test } from 'vitest'
import { actionsScenario } from '../../src/sim/actions/scenario.ts'
import { override } from '../../src/sim/override.ts'
import type { Store, Write } from '../../src/store/store.ts'
import { expectFoundOut } from './seeds.ts'

/** The scenario, with a node that alters each write on its way to the store. */
function altering(alter: (write: Write) => Write) {
  const write = (store: Store, writes: readonly Write[]) => store.write(writes.map(alter))
  return actionsScenario({
    state: (options) => ({ ...options, store: override(options.store, { write }) }),
  })
}

test('the checker of actions notices commits that check no reads', async () => {
  const unchecked = altering((write) => ({ ...write, check: write.check && (() => undefined) }))
  await expectFoundOut(unchecked, 'serial')
})

test('it notices calls whose delivery is not recorded', async () => {
  await expectFoundOut(
    altering((write) => ({ ...write, delivery: undefined })),
    'once',
  )
})

test("it notices effects that don't name their device", async () => {
  const unnamed = altering((write) => (write.delivery ? write : { ...write, call: undefined }))
  await expectFoundOut(unnamed, 'later')
})
