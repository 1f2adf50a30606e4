import { expect, onTestFinished, test, vi } from 'vitest'
import { Parts } from '../../../src/features/users/places.ts'
import { Receiver } from '../../../src/features/users/receiver.ts'
import { Handout } from '../../../src/features/users/handout.ts'
import { userScenario } from '../../../src/sim/users.ts'
import { failures, RUNS } from '../../sim/seeds.ts'

const LONG = { timeout: 900_000 }

test(
  'lists of users stay in their places, arrive, and never seem newer than they are',
  LONG,
  async () => {
    expect(await failures(userScenario, RUNS)).toEqual([])
  },
)

test.each([
  ['people-age', () => vi.spyOn(Receiver.prototype, 'ended').mockReturnValue()],
  ['people-late', () => vi.spyOn(Handout.prototype, 'receive').mockResolvedValue()],
  ['people-place', () => vi.spyOn(Parts.prototype, 'textOf').mockReturnValue('{"place":"south"}')],
])('a planted fault breaks the rule %s', LONG, async (rule, plant) => {
  const spy = plant()
  onTestFinished(() => spy.mockRestore())
  expect(JSON.stringify(await failures(userScenario, 2))).toContain(rule)
})
