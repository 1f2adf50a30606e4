import { expect, test, vi } from 'vitest'
import type * as warmup from '../../src/server/machine/warmup.ts'

/** The query loads a copy of the module, since another test file may have used up the shared warm-up. */
const OWN_COPY = '../../src/server/machine/warmup.ts?own'

test('the warm-up makes thousands of ticks, one at a time, and once a process', async () => {
  const { warmUp } = (await import(OWN_COPY)) as typeof warmup
  let pending = 0
  let most = 0
  const nextTick = vi.spyOn(process, 'nextTick').mockImplementation((callback) => {
    most = Math.max(most, ++pending)
    queueMicrotask(() => {
      pending--
      const tick = callback as () => void
      tick()
    })
  })
  await warmUp()
  const { length } = nextTick.mock.calls
  await warmUp()
  expect(nextTick).toHaveBeenCalledTimes(length)
  nextTick.mockRestore()
  expect(length).toBeGreaterThan(10_000)
  expect(most).toBe(1)
})
