import { expect, test, vi } from 'vitest'
import { NS_PER_MS } from '../../src/core/env.ts'
import { HybridClock } from '../../src/core/hlc.ts'
import { WriteTimes } from '../../src/store/clock/write-times.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const HOUR_MS = 3_600_000
const ns = (ms: number) => BigInt(ms) * NS_PER_MS

function scene(knowsUptime = true) {
  const plain = new VirtualEnv()
  const uptime = () => ({ boot: 'boot', ms: plain.monotonicMs() })
  const env = knowsUptime ? Object.assign(plain, { uptime }) : plain
  const times = new WriteTimes(env, new HybridClock(() => env.now(), 0n), [])
  const saved = new Set<string>()
  const savedCount = (): number => {
    for (const { key, value } of times.takeUnsaved()) {
      if (value === undefined) saved.delete(key)
      else saved.add(key)
    }
    return saved.size
  }
  return { env, times, savedCount, start: env.now() }
}

test.each([
  [999, 0, 1],
  [1000, 0, 2],
  [10, 999, 1],
  [10, 1000, 2],
  [10, -1000, 2],
])('writes %d ms apart, over a clock step of %d ms, leave %d samples', (ms, stepMs, count) => {
  const { env, times, savedCount } = scene()
  times.note(1)
  env.advance(ms)
  env.stepClock(stepMs)
  times.note(2)
  expect([savedCount(), times.takeUnsaved()]).toEqual([count, []])
})

test.each([true, false])(
  'a timestamp of a wrong clock gets the time of its write (uptime known: %s)',
  (knowsUptime) => {
    const { env, times, savedCount, start } = scene(knowsUptime)
    times.note(2)
    env.advance(5000)
    env.stepClock(HOUR_MS)
    const wrong = env.now()
    times.note(5)
    env.advance(5000)
    env.stepClock(-HOUR_MS)
    const right = start + ns(5000)
    expect([times.anyWrong, savedCount()]).toEqual([true, knowsUptime ? 2 : 0])
    // The first write has no sample, and the fourth had the right clock.
    expect([1, 4, 5].map((seq) => times.correctedTimestamp(seq, wrong))).toEqual([
      undefined,
      undefined,
      right,
    ])
    // Timestamps from outside the sample's second keep only their order.
    const offsets = [-1n, 0n, ns(1000), ns(1000) + 1n]
    expect(offsets.map((by) => times.correctedTimestamp(8, wrong + by)! - right)).toEqual([
      3n,
      0n,
      ns(1000),
      3n,
    ])
    times.clear()
    expect([times.anyWrong, savedCount()]).toEqual([false, 0])
  },
)

test('beyond 4,096 samples, every other one is dropped and they are taken half as often', () => {
  const { env, times, savedCount, start } = scene()
  const write = (seq: number): number => {
    times.note(seq)
    env.advance(1000)
    return savedCount()
  }
  for (let seq = 1; seq < 4096; seq++) write(seq)
  expect([4096, 4097, 4098, 4099].map(write)).toEqual([4096, 2049, 2049, 2050])
  env.stepClock(HOUR_MS)
  expect(times.correctedTimestamp(2, start + ns(1500))).toBe(start + ns(HOUR_MS + 1500))
  times.clear()
  expect(savedCount()).toBe(0)
})

test.each([HOUR_MS, -HOUR_MS])(
  'one write under a clock that was %d ms off is found among many, without reading the clock for each',
  (offMs) => {
    const { env, times } = scene()
    const write = (from: number) => {
      for (let seq = from; seq < from + 100; seq++) {
        env.advance(1000)
        times.note(seq)
      }
    }
    write(1)
    const now = vi.spyOn(env, 'now')
    expect(times.anyWrong).toBe(false)
    expect(now.mock.calls.length).toBeLessThanOrEqual(2)
    env.stepClock(offMs)
    times.note(101)
    env.stepClock(-offMs)
    write(102)
    expect(times.anyWrong).toBe(true)
    times.clear()
    expect(times.anyWrong).toBe(false)
  },
)
