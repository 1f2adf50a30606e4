import { expect, test } from 'vitest'
import { LeaseWatch } from '../../src/core/lease.ts'

const held = { holder: 'ada', term: 1, beat: 7 }

test('a lease is free once its record has stood still for a period, or has no holder', () => {
  const watch = new LeaseWatch(1000)
  const isFreeAt = (nowMs: number) => (watch.observe(held, nowMs), watch.isFree(held))
  expect([5000, 5999, 6000].map(isFreeAt)).toEqual([false, false, true])
  watch.forget()
  expect([watch.isFree(held), watch.isFree({ ...held, holder: '' })]).toEqual([false, true])
})

test.each([{ beat: 8 }, { beat: 0 }, { term: 2 }, { holder: 'bob' }])(
  'a change of the record to %o starts the period again',
  (change) => {
    const watch = new LeaseWatch(1000)
    const changed = { ...held, ...change }
    for (const nowMs of [0, 1000]) watch.observe(held, nowMs)
    expect(watch.isFree(changed)).toBe(false)
    for (const nowMs of [1100, 1400]) watch.observe(changed, nowMs)
    expect(watch.silentMs(changed)).toBe(300)
  },
)

test('a long gap between two looks counts only up to its limit', () => {
  const watch = new LeaseWatch(1000, 200)
  for (const nowMs of [0, 100, 60_000]) watch.observe(held, nowMs)
  expect(watch.silentMs(held)).toBe(300)
})
