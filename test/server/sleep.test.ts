import { expect, test } from 'vitest'
import { sleepMeter } from '../../src/server/machine/env.ts'

test("the machine's sleep is measured, and a manual clock change does not count as sleep", () => {
  const [clock, asked] = [{ monotonic: 1000, wall: 5_000_000, uptime: 70_000 }, { times: 0 }]
  const sleptMs = sleepMeter({
    monotonicMs: () => clock.monotonic,
    wallMs: () => clock.wall,
    uptimeMs: () => {
      asked.times++
      return clock.uptime
    },
  })
  const pass = (ms: number, isAwake = true): void => {
    clock.wall += ms
    clock.uptime += ms
    if (isAwake) clock.monotonic += ms
  }
  pass(60_000)
  expect([sleptMs(), asked.times]).toEqual([0, 1])
  clock.wall += 3_600_000
  expect(sleptMs()).toBe(0)
  pass(30_000, false)
  expect(sleptMs()).toBe(30_000)
  pass(500)
  pass(10_000, false)
  expect(sleptMs()).toBe(40_000)
})
