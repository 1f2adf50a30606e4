import { expect, test } from 'vitest'
import {
  type AckTimes,
  lowered,
  sampled,
  settledUpTo,
} from '../../../../src/sync/retention/eviction/ack-times.ts'

const DAY = 86_400_000
const AGE = 90 * DAY

/** Ten changes are acknowledged each day, after 5 from before. */
function daily(days: number): AckTimes {
  let times: AckTimes = { first: { seq: 5, timeMs: 0 }, samples: [] }
  for (let day = 1; day <= days; day++)
    times = sampled(times, { seq: 10 * day, timeMs: day * DAY }, AGE)
  return times
}

test('changes become evictable once their acknowledgement reaches the eviction age, and older ones after two days', () => {
  const at = (day: number) => settledUpTo(daily(day), day * DAY, AGE)
  expect([1, 2, 90, 91, 1000].map(at)).toEqual([0, 5, 5, 10, 9100])
  expect(daily(1000).samples).toHaveLength(91)
})

test('acknowledgement times are sampled only for new changes, at most 100 times per eviction age', () => {
  const times = daily(2)
  expect(sampled(times, { seq: 20, timeMs: 50 * DAY }, AGE)).toBe(times)
  expect(sampled(times, { seq: 21, timeMs: 2.5 * DAY }, AGE)).toBe(times)
})

test('the eviction age restarts for changes that are sent again', () => {
  const times = lowered(daily(100), 42)
  expect(settledUpTo(times, 500 * DAY, AGE)).toBe(42)
  expect(lowered(times, 42)).toBe(times)
  const again = sampled(times, { seq: 1000, timeMs: 101 * DAY }, AGE)
  expect([190, 191].map((day) => settledUpTo(again, day * DAY, AGE))).toEqual([42, 1000])
})

test('a clock that was far ahead does not block eviction after it is corrected', () => {
  const times = sampled(daily(1000), { seq: 10_000, timeMs: 100 * DAY }, AGE)
  expect([189, 190].map((day) => settledUpTo(times, day * DAY, AGE))).toEqual([5, 10_000])
})
