import { expect, test } from 'vitest'
import { EventsScenario } from './scenario.ts'

test('one seed, one course of events', async () => {
  const report = await new EventsScenario(7).run()
  expect(await new EventsScenario(7).run()).toEqual(report)
})
