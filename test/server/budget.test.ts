import { expect, test } from 'vitest'
import { TimeBudget } from '../../src/server/http/budget.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('hanging steps together stay within the time budget, and finished steps use none of it', async () => {
  const env = new VirtualEnv(1)
  const budget = new TimeBudget(env, 9000)
  const hanging = new Promise<void>(() => undefined)
  for (const limitMs of [2000, 5000, 2000, 2000, 2000]) {
    await budget.within(60_000, Promise.resolve())
    const step = budget.within(limitMs, hanging)
    env.advance(Math.min(limitMs, 9000 - env.monotonicMs()))
    await step
  }
  expect(env.monotonicMs()).toBe(9000)
  expect(env.timers).toBe(0)
  await expect(budget.within(1000, Promise.reject(new Error('a defect')))).rejects.toThrow(
    'a defect',
  )
})
