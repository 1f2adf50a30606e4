import { test } from 'vitest'
import { expectFoundOut } from '../../sim/seeds.ts'
import { firesScenario } from './fires.ts'

test('the checker of fires notices a node that does not wait for its bucket', async () => {
  const scenario = firesScenario('actions', { alter: (store) => delete store.gate })
  await expectFoundOut(scenario, 'stands')
})

test('it notices a call that runs before the lost writes of its device', async () => {
  const scenario = firesScenario('actions', { skipsCopies: true })
  await expectFoundOut(scenario, 'order')
})
