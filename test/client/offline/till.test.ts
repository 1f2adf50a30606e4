import { expect, test } from 'vitest'
import { tillsScenario } from '../../../src/sim/tills/season.ts'
import { failures } from '../../sim/seeds.ts'

test('in one simulated season, each sale that a page showed as kept reaches the office once', async () => {
  expect(await failures(tillsScenario(), 1)).toEqual([])
})
