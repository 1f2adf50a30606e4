import { expect, test } from 'vitest'
import { PeriodicTask } from '../../src/core/periodic-task.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('wakes during a step cause one more step at once, and a stop ends all steps', async () => {
  const env = new VirtualEnv()
  let steps = 0
  const task = new PeriodicTask(env, 1000, async () => void steps++)
  await Promise.all([task.wake(), task.wake(), task.wake()])
  expect(steps).toBe(2)
  env.advance(1000)
  expect(steps).toBe(3)
  await Promise.all([task.wake(), task.stop()])
  await task.wake()
  expect([steps, env.timers]).toEqual([3, 0])
})
